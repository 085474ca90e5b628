"""Make a path of a walk through the hosts. Where that ends early, the databases give the rest."""

from msgspec.structs import replace

from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.connection.service import notes_for_any_endpoint
from ko_tui.backend.paths.connection.walk import Walk
from ko_tui.backend.paths.diagnosis.next_steps import next_step
from ko_tui.backend.paths.faults import Delivered, PathUnread, PhysicalRoute
from ko_tui.backend.paths.hops import Hop, NextStep, obstacle, with_texts
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.effects import Part
from ko_tui.texts.i18n import N_

_SYMPTOMS = (
    Part.ROUTE,
    Part.DEVICE,
    Part.NEIGHBOUR,
    Part.NAT,
)  # the parts of a kernel that Kube-OVN and kube-proxy set up


class NoFaultFound(Delivered, frozen=True):
    title = N_("No fault was found on the path to {name} and back.")
    name: str


def path_of_walk(walk: Walk, logical: Path, predicted: Leg) -> Path:
    """Return the path of a walk. ``logical`` is the same from the databases alone, and ``predicted`` the shown leg."""
    record = walk.record
    sent = walk.legs.last_request
    end = obstacle(record.request)
    path = Path(
        (_shown_leg(walk, predicted),),
        tuple(record.request),
        tuple(record.reply),
        walk.entry if sent else len(record.request),
        reply_leg=walk.legs.lost_reply,
        endpoint=logical.endpoint,
        skips_ovn=sent is None
        and (
            end is None
            or not isinstance(end.statement.fault, PathUnread)
            or any(hop.part is Part.WIRE for hop in record.request)
        ),
    )
    if path.is_read and not obstacle(path.hops):
        return _without_fault(
            walk, replace(path, reply_leg=logical.reply_leg if logical.end.passes else None)
        )
    if not (path.is_read or _sends_other_packet(walk, logical.legs[0])):
        path = _completed(path, logical, has_entered=sent is not None)
    if walk.exit and walk.exit.is_node:
        return replace(path, next_steps=(next_step("beyond_node", node=walk.exit.nics[0].node),))
    return path


def _without_fault(walk: Walk, path: Path) -> Path:
    difference = path.legs[0].difference
    steps = (NextStep.of(difference),) if difference else ()
    finding = Finding.of(NoFaultFound(walk.server))
    request = with_texts(path.request, path.request[-1], finding=finding, next_steps=steps, causes=())
    return replace(path, request=request)


def _completed(path: Path, logical: Path, *, has_entered: bool) -> Path:
    """Return a path with what the databases show beyond the last hop that was read."""
    expected = logical.end
    end = obstacle(path.request)
    if end and end.statement == expected.statement:
        return replace(path, brief=logical.brief)
    if end and end.is_loss and end.stops:
        if not _explains(expected, end) or logical.ends_in_reply:
            return path
        explained = path.explaining_end(
            finding=expected.finding, causes=expected.causes, next_steps=expected.next_steps
        )
        return replace(explained, skips_ovn=False)
    if logical.ends_in_reply:
        # The databases name the route that sends it to the physical network.
        read = (hop for hop in path.reply if hop.passes or not isinstance(hop.statement.fault, PhysicalRoute))
        reply = logical.reply if expected.is_loss else (*read, expected)
        return replace(path, reply=reply, reply_leg=logical.reply_leg)
    if not has_entered:
        path = replace(path.followed_by(*logical.request), skips_ovn=path.skips_ovn and expected.passes)
    elif not expected.passes:
        path = path.followed_by(expected)
    return (
        replace(path, reply_leg=logical.reply_leg, next_steps=logical.next_steps) if path.end.passes else path
    )


def _explains(expected: Hop, loss: Hop) -> bool:
    """Return whether a fault of an object is why a kernel loses the packet, as a missing port is for a failed ARP."""
    is_fault = expected.is_loss and expected.stops and expected.part is not Part.TABLE
    return is_fault and (expected.part is Part.DESTINATION or loss.part in _SYMPTOMS)


def _sends_other_packet(walk: Walk, predicted: Leg) -> bool:
    """Return whether a kernel gives OVN a packet with another port or address than was predicted."""
    leg = walk.legs.last_request
    if leg is None or (predicted.plan.proxied and not walk.record.endpoints):  # it has not reached the proxy
        return False
    real = leg.plan.packet
    assumed = predicted.plan.packet
    return (real.inport, real.ip_src, real.ip_dst) != (assumed.inport, assumed.ip_src, assumed.ip_dst)


def _shown_leg(walk: Walk, predicted: Leg) -> Leg:
    """Return the last part of the request in OVN, with what the user has asked for in its plan."""
    leg = walk.legs.last_request
    if leg is None or (
        leg.end.statement == predicted.end.statement and not _sends_other_packet(walk, predicted)
    ):
        return predicted
    old = predicted.plan
    plan = replace(
        leg.plan,
        request=old.request,
        dialled=old.dialled,
        receiver=old.receiver,
        proxied=old.proxied,
        sender=old.client,
    )
    return replace(leg, plan=plan, notes=notes_for_any_endpoint(leg))
