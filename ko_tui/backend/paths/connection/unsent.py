"""The faults of a connection for which no packet can be planned."""

from ko_tui.backend.model.names.lookup import NotResolvedError, NotTraceableError
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.ports.rows import Missing
from ko_tui.backend.paths.faults import Composed
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError, UnlistedAddressError
from ko_tui.backend.paths.trace.sender_port import (
    LostAtGatewayError,
    NoCommonFamilyError,
    NoLocalEndpointError,
    NoSenderPortError,
)
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Effect


class Unsent(Composed, frozen=True):
    """Has the texts of an error."""

    title: str
    advice: str = ""
    packet_effect: Effect = Effect.MAY_STOP


class NotTraced(Unsent, frozen=True):
    """The error is not a verdict on the connection."""

    key = "not_traced"


class PlanUnread(Unsent, frozen=True):
    """A read that the plan needs has failed, or is not in the snapshot."""

    key = "not_traced"


class NoPort(Unsent, frozen=True):
    """No packet can start at an endpoint, or go there."""

    key = "no_port"


class NoSenderPort(Unsent, frozen=True):
    """A running pod has no logical port."""

    key = Missing.key  # type: ignore[for-output]


class DnsLookup(Unsent, frozen=True):
    """The result of the DNS lookup that comes before the first packet."""

    key = "dns_lookup"


class NoMac(Unsent, frozen=True):
    """The destination's MAC address cannot be found."""

    key = "no_mac"


class UnlistedAddress(Unsent, frozen=True):
    """OVN does not list the address, but a host may have it."""

    key = "unowned_address"


class NoEndpointOnNode(Unsent, frozen=True):
    """A node drops the packet because of ``externalTrafficPolicy: Local``."""

    key = "no_local_endpoint"


class LostAtGateway(Unsent, frozen=True):
    """A gateway has no address or no rule for a packet from outside."""

    key = "gateway_no_rule"


class NoCommonFamily(Unsent, frozen=True):
    """One end has only IPv4, and the other only IPv6."""

    key = "no_common_family"


_FAULTS: dict[type, type[Unsent]] = {
    NotTraceableError: NoPort,
    NoSenderPortError: NoSenderPort,
    NotResolvedError: DnsLookup,
    NoDestinationMacError: NoMac,
    UnlistedAddressError: UnlistedAddress,
    NoLocalEndpointError: NoEndpointOnNode,
    LostAtGatewayError: LostAtGateway,
    NoCommonFamilyError: NoCommonFamily,
}


def unsent_fault(error: KoError) -> Unsent:
    """Return the fault for an error of a plan or a trace."""
    effect = Effect.STOPS if error.exit_code == 1 else Effect.MAY_STOP
    if isinstance(error, UnreadError) and error.reason:
        return PlanUnread(error.what, error.next_step, effect)
    kind = next((_FAULTS[each] for each in type(error).__mro__ if each in _FAULTS), NotTraced)
    return kind(error.what, error.next_step, effect)
