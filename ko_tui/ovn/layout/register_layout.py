"""The registers that ko-tui decides on, by name and OVN release (``registers.toml``)."""

import re
from functools import cache, cached_property
from pathlib import Path
from typing import Any

from msgspec import Struct, field

from ko_tui.ovn.versions import OvnVersion, value_in
from ko_tui.util.data_files import load_toml


class RegisterLayout(Struct, frozen=True, dict=True):
    """The locations of registers in one release, such as ``reg8[17]``. Each ``name`` is a key of the data file."""

    commit: str = field(name="REGBIT_CONNTRACK_COMMIT")
    dhcp_result: str = field(name="REGBIT_DHCP_OPTS_RESULT")
    hairpin: str = field(name="REGBIT_HAIRPIN")
    port_security_drop: str = field(name="REGBIT_PORT_SEC_DROP")
    hint_allow_new: str = field(name="REGBIT_ACL_HINT_ALLOW_NEW")
    hint_allow: str = field(name="REGBIT_ACL_HINT_ALLOW")
    hint_drop: str = field(name="REGBIT_ACL_HINT_DROP")
    hint_block: str = field(name="REGBIT_ACL_HINT_BLOCK")
    acl_stateless: str = field(name="REGBIT_ACL_STATELESS")
    acl_allow: str = field(name="REGBIT_ACL_VERDICT_ALLOW")
    acl_drop: str = field(name="REGBIT_ACL_VERDICT_DROP")
    acl_reject: str = field(name="REGBIT_ACL_VERDICT_REJECT")
    acl_tier: str = field(name="REG_ACL_TIER")
    vip4: str = field(name="REG_LB_IPV4")
    old_vip4: str = field(name="REG_ORIG_DIP_IPV4")
    vip6: str = field(name="REG_LB_IPV6")
    vip_port: str = field(name="REG_LB_PORT")
    inport_mac: str = field(name="REG_INPORT_ETH_ADDR")
    next_hop4: str = field(name="REG_NEXT_HOP_IPV4")
    next_hop6: str = field(name="REG_NEXT_HOP_IPV6")
    ecmp_group: str = field(name="REG_ECMP_GROUP_ID")
    ecmp_member: str = field(name="REG_ECMP_MEMBER_ID")

    @property
    def next_hops(self) -> tuple[str, str]:
        return self.next_hop4, self.next_hop6

    @cached_property
    def drop_bits(self) -> tuple[str, ...]:
        """What a flow sets for a later one to drop or reject the packet."""
        return self.acl_drop, self.acl_reject, self.port_security_drop

    @cached_property
    def sets_denial(self) -> re.Pattern[str]:
        """The action by which an ACL drops or rejects, since OVN 23.06."""
        return _pattern("{} = 1;", self.acl_drop, self.acl_reject)

    @cached_property
    def sets_next_hop(self) -> re.Pattern[str]:
        """The action that sets the next hop to an address, which is its group."""
        return _pattern(r"\b{} = ([\da-fA-F]*[.:][\da-fA-F.:]+);", *self.next_hops)

    @cached_property
    def tests_tier(self) -> re.Pattern[str]:
        """The test of the tier of an ACL, which is its group."""
        return _pattern(r"{} == (\d)", self.acl_tier)

    @cached_property
    def tests_hint(self) -> re.Pattern[str]:
        """The start of the match of an ACL's flow: the test of its ``tier``, if any, and of a ``hint``."""
        start = rf"^(?P<tier>{re.escape(self.acl_tier)} == \d+ && )?(?P<hint>{{}}) == 1 && "
        return _pattern(start, self.hint_allow_new, self.hint_allow, self.hint_drop, self.hint_block)


def _pattern(template: str, *locations: str) -> re.Pattern[str]:
    return re.compile(template.format(f"(?:{'|'.join(map(re.escape, locations))})"))


@cache
def register_data() -> dict[str, Any]:
    """Return the content of the data file."""
    return load_toml(Path(__file__).with_name("registers.toml"))


@cache
def register_layout(version: OvnVersion) -> RegisterLayout:
    """Return the registers of a release."""
    return RegisterLayout(*(location_of(key, version) for key in RegisterLayout.__struct_encode_fields__))


def location_of(key: str, version: OvnVersion) -> str:
    """Return where a release keeps a register, or its first location if the release lacks it.

    An unknown release counts as the one before it, but may have the register already.
    """
    positions: list[str] = register_data()[key]["at"]
    return value_in(version, positions) or positions[0].partition("@")[0]


def openflow_bit(location: str) -> tuple[str, int]:
    """Return the field and bit by which OpenFlow sets one bit: ``("OXM_OF_PKT_REG4", 49)`` for ``reg8[17]``."""
    number, bit = map(int, location[3:-1].split("["))
    prefix, words = ("NXM_NX_XXREG", 4) if number < 8 else ("OXM_OF_PKT_REG", 2)
    return f"{prefix}{number // words}", 32 * (words - 1 - number % words) + bit
