"""Check that the physical network has followed a change of a VLAN ID."""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Self

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.subnets import Vlan
from ko_tui.backend.model.ages import is_within, last_writes
from ko_tui.backend.model.dependencies import RECENT_SECONDS
from ko_tui.backend.model.facts.clock import unix_time
from ko_tui.backend.model.facts.nodes import TIMEOUT, chassis_table, node_fact
from ko_tui.backend.model.facts.ports import networks_needed
from ko_tui.backend.model.flows.openflow import DUMP_FLOWS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Cost, Problem, Subject
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.dump_flows import OpenFlow, parse_dump
from ko_tui.texts.i18n import N_
from ko_tui.util.escaping import utc_time

MAX_NODES = 3  # that stand for all on the physical network
ACTIVE_IDLE = 10  # seconds since the last dropped frame
# Frames per second. A trunk may always have carried foreign frames, so the counter must fit a quiet past.
QUIET_RATE = 0.1
MAX_RATE = 5.0  # since the change; these are mostly ARP requests


class EditedVlan(Subject, frozen=True):
    """A Vlan that was edited recently, on a node of its physical ``network``. Any other Vlan costs no command."""

    tag: int
    network: str

    cost = Cost.PATH
    object_kinds = (Vlan.kind,)

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        return [
            cls(vlan.name, node, vlan.spec.id, vlan.spec.provider)
            for vlan in model.objects(Vlan)
            if _is_edited(model, vlan)
            for node in _nodes_on(model, vlan.spec.provider)[:MAX_NODES]
        ]

    @property
    def owner(self) -> ObjectRef:
        return ObjectRef(Vlan.kind, self.name)


class OtherVlanArrives(Problem, frozen=True):
    key = "vlan.other_tag"
    packet_effect = Effect.MAY_STOP
    title = N_("Since Vlan {name} got the ID {tag}, nodes drop frames from physical network {network}")
    evidence = N_("{node} receives frames with a tag that no subnet has")
    impact = N_(
        "The physical network probably still uses the former ID, which cuts off the subnets of the Vlan."
    )
    advice = N_(
        "Configure VLAN {tag} on the physical switches, or restore spec.id. To see the former ID: ko-tui changes"
    )
    tag: int
    network: str

    @property
    def group(self) -> Hashable:
        return type(self), self.subject.name

    def affects(self, path: PacketPath) -> bool:
        return path.exit is not None and path.exit[1] == self.network


def _is_edited(model: Model, vlan: Vlan) -> bool:
    if not model.cluster.live:  # a snapshot has no times of edits, and the age of the flows is checked anyway
        return vlan.metadata.generation > 1
    edited_at = max(last_writes(vlan.raw), default=(0.0, ""))[0]
    is_later = edited_at > unix_time(vlan.metadata.creation_timestamp)
    return is_later and is_within(model, utc_time(edited_at), RECENT_SECONDS)


def _nodes_on(model: Model, network: str) -> list[str]:
    needed = networks_needed(model)
    by_node = chassis_table(model).by_node
    return [
        node
        for node in sorted(by_node)
        if network in needed.get(by_node[node].uuid, ()) and model.may_query(node)
    ]


@node_fact
def _first_table(cluster: Cluster, node: str) -> Sequence[OpenFlow]:
    run = cluster.run(cluster.ovs(node), (*DUMP_FLOWS, "table=0"), timeout=TIMEOUT)
    return list(parse_dump(require_success(run).stdout))


@EditedVlan.check
def check_tag(model: Model, vlan: EditedVlan) -> Iterator[Problem]:
    """Check that a node has not begun to drop frames when it got the flows for a new ID.

    Those flows prove nothing: they still get the frames of the other nodes.
    """
    flows = _first_table(model, vlan.node)
    term = f"dl_vlan={vlan.tag}" if vlan.tag else "vlan_tci=0x0000/0x1000"
    ages = (flow.duration or 0.0 for flow in flows if term in flow.match.split(","))
    since = max(ages, default=RECENT_SECONDS)
    for drop in (flow for flow in flows if not flow.priority and flow.packets and flow.idle is not None):
        before = (drop.duration or 0.0) - since
        is_new = before > ACTIVE_IDLE and (drop.packets or 0) <= QUIET_RATE * before + MAX_RATE * since
        if is_new and since < RECENT_SECONDS and (drop.idle or 0) < min(ACTIVE_IDLE, since):
            yield OtherVlanArrives(vlan, vlan.tag, vlan.network)
