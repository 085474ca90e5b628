"""What the searches for harm share: the flows, the ends, and the policies of each end."""

from collections.abc import Iterator, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.harm.connections import Connection
from ko_tui.backend.network.harm.ends import Ends
from ko_tui.backend.network.harm.simulation import Flows, Passage
from ko_tui.backend.network.policies.acls import EGRESS, INGRESS, TrafficDirection
from ko_tui.backend.network.policies.expected_acls import ExpectedAcl, PortFilter
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.ovn.simulate.southbound import parse_mac

_STAGES = {EGRESS: (False, True), INGRESS: (False,)}  # whether each comes after the load balancers


class Search:
    """One state of the objects and of the flows. The methods raise KoError."""

    def __init__(self, model: Model, simulator: Simulator) -> None:
        self.model = model
        self.flows = Flows(simulator, self._mac_of)
        self.ends = Ends(model, self.flows.is_working)
        self.considered = 0
        self._filters: dict[Endpoint, PortFilter] = {}
        self._verdicts: dict[Connection, Sequence[tuple[Endpoint, ExpectedAcl]] | None] = {}

    @property
    def work(self) -> int:
        """The number of packets that were evaluated so far. One that was only ``considered`` costs a tenth."""
        return self.flows.sent + len(self._verdicts) + self.considered // 10

    def _mac_of(self, vpc: str, address: str) -> str:
        return next((end.mac for end in self.ends.within(vpc, address) if parse_mac(end.mac)), "")

    def filter_of(self, end: Endpoint) -> PortFilter:
        if end not in self._filters:
            self._filters[end] = PortFilter(self.model.cluster, end)
        return self._filters[end]

    def deciding_acls(self, connection: Connection) -> Sequence[tuple[Endpoint, ExpectedAcl]] | None:
        """Return the ACLs that should decide about a connection, each with its port; None if they are not certain."""
        if connection not in self._verdicts:
            self._verdicts[connection] = self._deciding_acls(connection)
        return self._verdicts[connection]

    def _deciding_acls(self, connection: Connection) -> list[tuple[Endpoint, ExpectedAcl]] | None:
        packet = connection.packet
        acls: list[tuple[Endpoint, ExpectedAcl]] = []
        for end, direction, peer in _filtering_ports(connection):
            port_filter = self.filter_of(end)
            for after_lb in _STAGES[direction]:
                acls += (
                    (end, acl) for acl in port_filter.deciding(direction, peer, packet, after_lb=after_lb)[:1]
                )
                if not port_filter.is_certain:
                    return None
        return acls

    def unfiltered(self, connection: Connection, next_mac: str = "") -> list[Passage]:
        """Return the known ways of a packet on which no ACL drops it. That would hide what other rows do."""
        passages = self.flows.send(connection, next_mac)
        return [each for each in passages if not each.is_unknown and not each.filtered_on]


def _filtering_ports(connection: Connection) -> Iterator[tuple[Endpoint, TrafficDirection, Endpoint]]:
    """Yield each port at which ACLs apply, with the other end. Those of a Subnet also apply at its router."""
    sender = connection.sender
    receiver = connection.receiver
    is_routed = sender.switch != receiver.switch or sender.kind == "address"
    if sender.kind != "address":
        yield _as_filtered(sender), EGRESS, receiver
        if is_routed:
            yield _router_side(sender), INGRESS, receiver
    if receiver.kind != "address":
        if is_routed:
            yield _router_side(receiver), EGRESS, sender
        yield _as_filtered(receiver), INGRESS, sender


def _as_filtered(end: Endpoint) -> Endpoint:
    return _router_side(end) if end.kind == "node" else end


def _router_side(end: Endpoint) -> Endpoint:
    """Return a port of an end's switch that belongs to no pod."""
    return Endpoint("address", "", switch=end.switch, phase="Running", lsp=end.switch)
