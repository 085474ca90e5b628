"""The flags of kube-ovn-controller that decide what it writes to OVN.

Names and defaults are those of Kube-OVN 1.10 to 1.16 (pkg/controller/config.go). No default has changed since its flag
was added.
"""

from collections.abc import Iterator, Mapping, Sequence

import msgspec
from msgspec import Struct

from ko_tui.backend.access.kinds.base import DEFAULT_VPC
from ko_tui.backend.access.kinds.containers import Container
from ko_tui.texts.i18n import N_
from ko_tui.util.regex import regex

# The spellings of Go's strconv.ParseBool.
_BOOLEANS = {
    **dict.fromkeys(("1", "t", "T", "true", "True", "TRUE"), True),
    **dict.fromkeys(("0", "f", "F", "false", "False", "FALSE"), False),
}
_NAME = regex(r"[a-z0-9][a-z0-9.-]*")  # of a Kubernetes object
_SHELL_SCRIPT = regex(r"-[a-z]*c[a-z]*")  # the option of sh, as in -ec
_UNREAD_VALUE = "$(UNKNOWN)"


class ControllerFlags(Struct, frozen=True, rename="kebab"):
    """Each field is a flag: ``enable_lb`` is ``--enable-lb``. The defaults are the controller's own.

    None means unknown, so test for a feature that is off with ``is False``. A name that is unknown has its default.
    """

    enable_lb: bool | None = True
    enable_np: bool | None = True
    enable_anp: bool | None = False
    enable_eip_snat: bool | None = True
    enable_ecmp: bool | None = False
    enable_lb_svc: bool | None = False
    enable_ovn_lb_prefer_local: bool | None = False
    enable_external_vpc: bool | None = False
    enable_dns_name_resolver: bool | None = False
    enable_live_migration_optimize: bool | None = True
    enable_ovn_ipsec: bool | None = False
    default_exchange_link_name: bool | None = False
    keep_vm_ip: bool | None = True
    non_primary_cni_mode: bool | None = False
    np_enforcement: str | None = "standard"
    node_local_dns_ip: str | None = ""
    service_cluster_ip_range: str | None = "10.96.0.0/12"
    network_type: str = "geneve"
    cluster_router: str = DEFAULT_VPC
    default_ls: str = "ovn-default"
    node_switch: str = "join"
    external_gateway_switch: str = "external"


_FIELDS = {field.encode_name: field for field in msgspec.structs.fields(ControllerFlags)}
_UNKNOWN = {field.name: None for field in _FIELDS.values() if field.type is not str}
UNKNOWN_FLAGS = msgspec.structs.replace(ControllerFlags(), **_UNKNOWN)


class Feature(Struct, frozen=True):
    """A ``kind``, or one ``annotation`` of it, that the controller ignores unless a ``flag`` is true."""

    flag: str
    kind: str
    annotation: str = ""

    def is_off(self, flags: ControllerFlags) -> bool:
        return getattr(flags, _FIELDS[self.flag].name) is False


FEATURES = (
    Feature("enable-lb", "VpcDns"),
    Feature("enable-lb", "SwitchLBRule"),
    Feature("enable-lb", "RouterLBRule"),
    Feature("enable-lb", "Service", "ovn.kubernetes.io/attachmentprovider"),
    Feature("enable-lb-svc", "Service", "ovn.kubernetes.io/attachmentprovider"),
    Feature("enable-np", "NetworkPolicy"),
    Feature("enable-anp", "AdminNetworkPolicy"),
    Feature("enable-anp", "BaselineAdminNetworkPolicy"),
    Feature("enable-anp", "ClusterNetworkPolicy"),
    Feature("enable-eip-snat", "Pod", "ovn.kubernetes.io/eip"),
    Feature("enable-eip-snat", "Pod", "ovn.kubernetes.io/snat"),
)
SET_FLAG = N_(
    "Set --{flag}=true in Kube-OVN's chart, or directly: kubectl edit -n {namespace} deployment kube-ovn-controller"
)


def disabling_flag(flags: ControllerFlags, kind: str) -> str:
    """Return the flag, such as ``enable-lb``, for whose lack the controller ignores a whole kind; otherwise ""."""
    of_kind = (feature for feature in FEATURES if feature.kind == kind and not feature.annotation)
    return next((feature.flag for feature in of_kind if feature.is_off(flags)), "")


def parse_flags(container: Container) -> ControllerFlags:
    """Return the flags in the spec of the controller's container. A value from a variable is unknown."""
    words = _command_line(container)
    if words is None:
        return UNKNOWN_FLAGS
    values: dict[str, object] = {}
    for flag, text in _flag_values(words).items():
        field = _FIELDS[flag]
        if "$" in text or (field.type is str and not _NAME.fullmatch(text)):
            values[field.name] = getattr(UNKNOWN_FLAGS, field.name)
        else:
            values[field.name] = _BOOLEANS.get(text) if _is_boolean(flag) else text
    return msgspec.structs.replace(ControllerFlags(), **values)


def arguments_to_save(container: Container) -> list[str] | None:
    """Return only the arguments that ``parse_flags`` reads, since others may be secret; None if they are unknown."""
    words = _command_line(container)
    if words is None:
        return None
    values = _flag_values(words)
    return [f"--{flag}={_UNREAD_VALUE if '$' in text else text}" for flag, text in values.items()]


def tproxy_flag(container: Container) -> bool | None:
    """Return ``--enable-tproxy`` of kube-ovn-cni, which is off by default; None if it is unknown."""
    words = _command_line(container)
    parts = (word.strip("\"'").partition("=") for word in words or ())
    values = [text if equals else "true" for flag, equals, text in parts if flag == "--enable-tproxy"]
    return None if words is None else _BOOLEANS.get(values[-1] if values else "false")


def _command_line(container: Container) -> list[str] | None:
    """Return the words of a container's command; None if it is missing or a variable may add flags to it."""
    if container.command is None and container.args is None:
        return None
    # The image's start-controller.sh splits arguments at spaces.
    words = " ".join([*(container.command or ()), *(container.args or ())]).split()
    return None if any(word.lstrip("\"'").startswith("$") for word in words) else words


def _flag_values(words: Sequence[str]) -> Mapping[str, str]:
    """Return the last value of each known flag.

    Only a shell removes quotes. The chart kube-ovn-v2 passes ``"lax"`` with them, which the controller ignores.
    """
    quotes = "\"'" if any(map(_SHELL_SCRIPT.fullmatch, words)) else ""
    values = {}
    remaining: Iterator[str] = iter(words)
    for word in remaining:
        flag, equals, text = word.removeprefix("--").partition("=")
        if word.startswith("--") and flag in _FIELDS:
            if not equals:
                text = "true" if _is_boolean(flag) else next(remaining, "")
            values[flag] = text.strip(quotes)
    return values


def _is_boolean(flag: str) -> bool:
    return isinstance(_FIELDS[flag].default, bool)
