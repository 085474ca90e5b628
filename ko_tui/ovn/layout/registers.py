"""The meaning of a register, by OVN release, kind of datapath and stage (``registers.toml``)."""

import re
from collections import defaultdict
from functools import cache, lru_cache
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.ovn.layout.register_layout import register_data
from ko_tui.ovn.versions import OvnVersion, is_within

RegisterScope = Literal["switch", "router", "both"]

# From 25.03 on, the affinity check leaves the remembered backend in the registers of the Service. The next stage reads
# it there, and then sets them to the Service (flows of priority 150 from ovn-northd 25.03).
_AFTER_AFFINITY_CHECK = ("ls_in_lb", "lr_in_dnat")
_AFFINITY_FIELDS = {
    "REG_LB_IPV4": "REG_LB_AFF_BACKEND_IP4",
    "REG_LB_IPV6": "REG_LB_AFF_BACKEND_IP4",  # its texts fit both families
    "REG_LB_PORT": "REG_LB_AFF_MATCH_PORT",
}


class RegisterField(Struct, frozen=True):
    """A value that ovn-northd keeps in a register, in a range of releases."""

    key: str  # northd's name, such as REGBIT_ACL_VERDICT_ALLOW
    location: str  # such as reg8[16]
    scope: RegisterScope
    kind: str  # how its values are shown: see values.describe_value
    releases: str  # see versions.is_within
    stages: tuple[str, ...] = ()  # prefixes of the stages in which it has this meaning; empty for all
    read_in: tuple[str, ...] = ()  # the actions that read it without naming it
    set_in: tuple[str, ...] = ()
    replaced_in: tuple[str, ...] = ()  # the stages that read it, and then put another value in its bits
    becomes: str = ""  # the key of the field that has its value in later releases
    of_controller: bool = False  # the flows of ovn-controller itself set it

    def holds_in(self, version: OvnVersion) -> bool:
        """Return whether a release keeps the value at this location."""
        return is_within(version, self.releases)


def scope_of_stage(stage: str) -> RegisterScope:
    """Return ``switch`` for ``ls_*``, ``router`` for ``lr_*``, and ``both`` for other names."""
    if stage.startswith("ls_"):
        return "switch"
    return "router" if stage.startswith("lr_") else "both"


@lru_cache(4096)
def find_register(
    name: str, *, version: OvnVersion, scope: RegisterScope = "both", stage: str = ""
) -> RegisterField | None:
    """Return the field at a location such as ``reg0[7]``, ``xxreg1`` or ``reg9[16..31]``, or None.

    A field that is limited to certain stages takes precedence in those stages.
    """
    if scope == "both":
        scope = scope_of_stage(stage)
    general: RegisterField | None = None
    for field in _fields_by_location().get(canonical_location(name), ()):
        in_scope = scope == "both" or field.scope in ("both", scope)
        if not in_scope or not field.holds_in(version):
            continue
        if stage.startswith(field.stages):
            return field
        if not field.stages:
            general = general or field
    return general


def as_read(field: RegisterField, stage: str) -> RegisterField:
    """Return the field that a stage reads at the location where it sets ``field``. Mostly it is the same."""
    if stage in _AFTER_AFFINITY_CHECK and field.key in _AFFINITY_FIELDS:
        return replace(field, key=_AFFINITY_FIELDS[field.key])
    return replaced_field(field, stage) or field


def replaced_field(field: RegisterField, stage: str) -> RegisterField | None:
    """Return the field that a stage reads and then overwrites with ``field``, or None."""
    others = _fields_by_location()[canonical_location(field.location)]
    return next((other for other in others if stage in other.replaced_in), None)


def canonical_location(name: str) -> str:
    """Return one spelling of a location: ``flags[4]`` for ``reg10[4]``, ``reg2[0..15]`` for ``reg2[0 .. 15]``."""
    name = re.sub(r"\s+", "", name)
    name = re.sub(r"^reg10\[", "flags[", name)
    return re.sub(r"\[(\d+)\.\.\1\]", r"[\1]", name)


@cache
def all_fields() -> tuple[RegisterField, ...]:
    """Return every field at each of its locations, in the order of the data file."""
    fields = []
    for key, entry in register_data().items():
        for position in entry["at"]:
            location, _, releases = position.partition("@")
            field = RegisterField(
                key,
                location,
                entry["scope"],
                entry["kind"],
                releases,
                stages=tuple(entry.get("stages", ())),
                read_in=tuple(entry.get("read_in", ())),
                set_in=tuple(entry.get("set_in", ())),
                replaced_in=tuple(entry.get("replaced_in", ())),
                becomes=entry.get("becomes", ""),
                of_controller=entry.get("of_controller", False),
            )
            fields.append(field)
    return tuple(fields)


@cache
def _fields_by_location() -> dict[str, list[RegisterField]]:
    fields = defaultdict(list)
    for field in all_fields():
        fields[canonical_location(field.location)].append(field)
    return dict(fields)
