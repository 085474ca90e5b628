"""The second packet of a balanced connection has the backend's address already in the ACLs before the load balancer."""

from collections.abc import Callable, Iterable
from itertools import takewhile

from ko_tui.ovn.sets.classifier import Classifier
from ko_tui.ovn.sets.fields import DST_PORT, Fields
from ko_tui.ovn.sets.matcher import Matcher
from ko_tui.ovn.sets.pipelines import Visit
from ko_tui.ovn.sets.space import PacketSet
from ko_tui.ovn.sets.traffic import Traffic


def note_second_packets(
    traffic: Traffic,
    visits: Iterable[Visit],
    arrived: Fields,
    balanced: PacketSet,
    checkpoint: Callable[[], None],
) -> list[Visit]:
    """Record in ``arrived`` which ACL drops the second packets of some requests, and return their visits."""
    repeated = []
    for visit in takewhile(lambda visit: balanced and not visit.table.is_egress, visits):
        levels = traffic.network.levels(visit.table)
        acls = takewhile(
            lambda flow: flow.is_acl and "after_lb" not in flow.stage,
            (flow for level in levels for flow in level.flows),
        )
        names_destination = [".dst" in flow.match.replace("eth.dst", "") for flow in acls]
        if not names_destination or not (packets := visit.packets & balanced):
            continue
        fields = visit.fields.copy()
        fields.take(arrived, [(bits, bits) for bits in (traffic.destination, DST_PORT)], packets)
        repeated.append(visit._replace(fields=fields, packets=packets))  # a new rule may match only these
        if any(names_destination):
            for batch in Classifier(Matcher(traffic.network, fields, packets), checkpoint).batches(levels):
                traffic.note_denials(batch, arrived)
    return repeated
