"""Prove that no request of some sources arrives at some pods: on any port, and by any address."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.network.services.endpoints import backend_pods
from ko_tui.backend.network.services.proxy import service_proxy
from ko_tui.backend.paths.reach.all_ports import AllPorts, each_family, undecided
from ko_tui.backend.paths.reach.result import Reach
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.i18n import tr
from ko_tui.ovn.sets.endings import Fate
from ko_tui.ovn.sets.evaluation import Extent
from ko_tui.ovn.sets.space import PacketSet, Variable

_Leak = tuple[Reach, TraceRequest]


class Isolation(Struct, frozen=True):
    """``leaks`` has a packet for each source that is not proven to be isolated. ``left`` others can send out of OVN."""

    leaks: Sequence[_Leak]
    left: int


def check_isolation(cluster: Cluster, roster: Roster, sources: int, receivers: int, family: int) -> Isolation:
    """Check masks of a roster in one IP family, or in both for 0. Raises KoError."""
    leaks: list[_Leak] = []
    left = 0
    for ports in each_family(cluster, roster, receivers, family):
        with ports.space.bounded():
            leaks += [*_leaks(ports, sources, receivers), *_without_ports(ports, sources, receivers)]
            left |= ports.senders(
                ports.leaving(ports.evaluate(ports.sent_by(sources), Extent.REQUESTS)) & ports.usual
            )
    worst: dict[str, _Leak] = {}
    for reach, request in sorted(leaks, key=lambda leak: not leak[0].reached):
        worst.setdefault(reach.source.key, (reach, request))
    isolated = sources & ~roster.mask(reach.source for reach, _ in leaks)
    return Isolation(list(worst.values()), (left & isolated).bit_count())


def _leaks(ports: AllPorts, sources: int, receivers: int) -> Iterator[_Leak]:
    roster = ports.roster
    sent = ports.sent_by(sources)
    evaluation = ports.evaluate(sent, Extent.REQUESTS)
    if sources & receivers:
        sent -= ports.sets.returning(sent, Extent.REQUESTS)
    sent &= ports.usual
    arrived = ports.reaching(receivers, sent, Extent.REQUESTS)
    unenforced = ports.sent_by(ports.unenforced(sources, "egress"))
    unenforced |= ports.reaching(ports.unenforced(receivers, "ingress"), sent, Extent.REQUESTS)
    certain = arrived - unenforced - undecided(evaluation)
    direct = ports.addressed_to(roster.members(receivers))
    for source, request in (*_packets(ports, certain & direct), *_packets(ports, certain - direct)):
        yield Reach(source, True), request
    elsewhere = ports.addressed_to(roster.senders) - direct - arrived
    returns = ports.routed_to(receivers) | ports.addressed_to(_proxied_services(ports, receivers))
    for key, connections, why in (
        ("unenforced", arrived & unenforced, tr("A NetworkPolicy applies that OVN does not enforce.")),
        ("contested", evaluation.contested - elsewhere, tr("Rules of equal priority disagree.")),
        ("undecided", evaluation.with_fate(Fate.UNKNOWN), tr("Some connections could not be evaluated.")),
        ("leaves", ports.leaving(evaluation) & returns, tr("The path continues outside OVN.")),
    ):
        for source, request in _packets(ports, connections & sent):
            yield Reach.undecided(source, key, why), request


def _without_ports(ports: AllPorts, sources: int, receivers: int) -> Iterator[_Leak]:
    missing = receivers & ports.portless
    receiver = next(ports.roster.members(missing or receivers))
    why = tr("A logical port is missing, or not bound to a node.")
    for source in ports.roster.members(sources if missing else sources & ports.portless):
        yield Reach.undecided(source, "unbound", why), TraceRequest(source.key, receiver.key)


def _proxied_services(ports: AllPorts, receivers: int) -> list[Endpoint]:
    """Return the Services of some pods if a proxy translates their addresses outside OVN."""
    if not service_proxy(ports.cluster):
        return []
    pods = {each.key for each in ports.roster.members(receivers)}
    services = (each for each in ports.roster.endpoints.values() if each.kind == "service")
    return [each for each in services if not pods.isdisjoint(backend_pods(ports.cluster, each).values())]


def _packets(ports: AllPorts, connections: PacketSet) -> Iterator[tuple[Endpoint, TraceRequest]]:
    """Yield each sender of some connections with one of them."""
    while connections and (example := ports.example(connections, Extent.REQUESTS)):
        check_cancelled()
        packet: dict[Variable, int] = {
            variable: value for variable, value in example.values.items() if variable is not Variable.SENDER
        }
        senders = ports.space.given(connections, packet)
        request = ports.request(example)
        yield ports.roster.senders[example.sender], request
        for source in ports.roster.members(ports.senders(senders) & ~(1 << example.sender)):
            yield source, replace(request, source=source.key)
        connections -= senders
