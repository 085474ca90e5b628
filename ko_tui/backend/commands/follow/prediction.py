"""What the logical trace predicts for the packets of a path, and why the real packets may differ."""

from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.follow.evidence import nodes_with
from ko_tui.backend.commands.follow.faults import FromTrace
from ko_tui.backend.commands.follow.model import PLACEHOLDER_MAC, PathCapture, cause
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem
from ko_tui.backend.network.nodes.daemons import Disconnected, Stuck
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.reply import walk_reply
from ko_tui.backend.paths.connection.tracing import trace_one_path
from ko_tui.backend.paths.diagnosis.exit_rules import BehindNodes
from ko_tui.backend.paths.faults import PathUnread, PhysicalRoute
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError
from ko_tui.backend.paths.trace.ofproto import NoDatapathTrace, trace_datapath
from ko_tui.backend.paths.trace.outdated import why_outdated
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.run import trace_leg
from ko_tui.ovn.effects import STOPPING, UNCERTAIN, Effect, Part
from ko_tui.ovn.reason import NOT_IN_TEXT
from ko_tui.texts.i18n import N_, join

_OFPROTO_SECONDS = 5  # after which ovs-vswitchd counts as unresponsive
_DOUBTS = (
    BehindNodes.key,
    PathUnread.key,
    PhysicalRoute.key,
    Disconnected.key,
    Stuck.key,
)  # they make a trace unknown, but lose no packet themselves


class NoDestinationMac(Fault, frozen=True):
    """No port has the destination address."""

    key = "follow.no_destination_mac"
    advice = N_("If a pod has that address besides its own, reserve it as a virtual IP (Vip) for that pod.")
    title: str


def predict_drop(cluster: Cluster, path: PathCapture, cancel: Cancel) -> Finding | None:
    """Return why OVN does not deliver the requests, according to their trace.

    If the trace leads to another endpoint of a Service, ``path.result`` is replaced by one to the path's endpoint.
    """
    plan = path.result.plan
    if path.is_stale_endpoint:
        return cause("kept", node=plan.source.node, endpoint=path.endpoint, service=plan.request.destination)
    if finding := _check_destination_mac(cluster, plan):
        return finding
    if _needs_own_trace(path):
        plan = make_plan(cluster, replace(plan.request, backend=path.endpoint))
        path.result = trace_one_path(cluster, plan, cancel=cancel)
    explained = path.result.explained
    deciding = path.result.diagnosis.of_packet
    if explained.arrives or path.result.works or path.result.failed_reply or _is_only_unchecked(path.result):
        return None
    if _is_by_kernel(path.result):
        return deciding
    if is_of_problem(deciding):
        return replace(
            deciding, title=join(" ", filter(None, (deciding.title, deciding.evidence))), evidence=""
        )
    title = join(" ", filter(None, (explained.headline, explained.cause)))
    next_step = next(iter(explained.next_steps), "")
    return Finding.of(FromTrace(title, next_step, explained.effect))


def _is_by_kernel(result: Connection) -> bool:
    hop = result.diagnosis.hop
    return bool(hop.text) and hop.part is not Part.OPENFLOW


def _is_only_unchecked(result: Connection) -> bool:
    """Return whether a trace lacks a verdict for a reason that does not explain a loss."""
    key = result.diagnosis.of_packet.key
    is_unread = result.diagnosis.is_by_flows or _is_by_kernel(result)
    return key in _DOUBTS or (
        is_unread and result.explained.effect in UNCERTAIN and not result.explained.waits
    )


def predict_reply_loss(cluster: Cluster, path: PathCapture, cancel: Cancel) -> Finding | None:
    """Return why OVN sends the replies elsewhere, for example by a route."""
    traced = Path.of(path.result.leg)
    with path.recording_unread("ovn-trace"):
        traced = walk_reply(
            replace(traced, legs=path.result.path.legs), partial(trace_leg, cluster, cancel=cancel)
        )
    if traced.reply_leg is None or not (traced.ends_in_reply and traced.end.is_loss):
        return None
    if path.result.plan.source.lsp in traced.reply_leg.traced.outputs:  # a node is at fault, not OVN
        return None
    outcome = traced.reply_leg.traced.outcome
    # A flow that drops the replies counts them, and its counter is better evidence than a trace.
    if outcome is None or (outcome.verdict.effect is Effect.STOPS and outcome.reason not in NOT_IN_TEXT):
        return None
    return cause("lost_reply", why=traced.end.statement.facts["reason"])


def explain_unexpected_delivery(cluster: Cluster, path: PathCapture, cancel: Cancel) -> Finding | None:
    """Return why packets arrive although OVN should drop them; None if they do not arrive, or should."""
    if len(path.points) < 2 or not path.requests or not path.requests[-1] or path.is_stale_endpoint:
        return None
    with path.recording_unread("ovn-trace"):
        predicted = predict_drop(cluster, path, cancel)
        if predicted is None or path.result.explained.effect not in STOPPING:
            return None
        if unresponsive := nodes_with(cluster, Disconnected, (point.node for point in path.points)):
            return cause("old_flows", why=predicted.title, node=unresponsive[0])
        if difference := find_openflow_difference(cluster, path, cancel):
            return cause(
                "other_flows", why=predicted.title, finding=difference.title, step=difference.next_step
            )
        return cause("known_connection", why=predicted.title)
    return None


def find_openflow_difference(cluster: Cluster, path: PathCapture, cancel: Cancel) -> Finding | None:
    """Return the first difference between the nodes' OpenFlow and the logical trace. Raises ClusterError."""
    trace = trace_datapath(cluster, path.result.leg, cancel=cancel, seconds=_OFPROTO_SECONDS)
    if not trace.findings:
        return None
    if why := why_outdated(path.result.leg, trace):
        raise NoDatapathTrace(why, "")
    return replace(trace.findings[0], title=trace.findings[0].evidence, evidence="")


def unresolved_next_hop(result: Connection) -> str:
    """Return the next hop whose MAC address a gateway has yet to resolve; "" if there is none."""
    leg = result.path.legs[-1]
    return leg.traced.unresolved_hop if result.explained.waits else leg.observed.assumed_hop


def _check_destination_mac(cluster: Cluster, plan: TracePlan) -> Finding | None:
    """Return why no MAC address exists for the destination, if the trace had to use a placeholder in an overlay."""
    if plan.request.dst_mac != PLACEHOLDER_MAC or plan.source.vlan:
        return None
    try:
        make_plan(cluster, replace(plan.request, dst_mac=""))
    except NoDestinationMacError as error:
        return Finding.of(NoDestinationMac(error.what))
    return None


def _needs_own_trace(path: PathCapture) -> bool:
    """Return whether the trace does not show what happens to packets to the path's endpoint."""
    explained = path.result.explained
    is_for_other = path.result.plan.lb_dst != path.endpoint or explained.effect is Effect.STOPS_SOME
    is_known_to_work = (
        path.endpoint in path.result.endpoints and path.result.endpoints[path.endpoint].responds
    )
    return bool(path.endpoint) and is_for_other and not is_known_to_work
