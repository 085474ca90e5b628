"""Prepare the shown path of a connection for the renderers."""

from collections.abc import Iterable
from functools import reduce
from itertools import groupby

from msgspec.structs import replace

from ko_tui.backend.paths.connection.data import ConnectionData
from ko_tui.backend.paths.connection.judge import deciding_hop
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.diagnosis.wording import worded
from ko_tui.backend.paths.hops import Hop
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.ovn.explain.model import ExplainedTrace, PathStep, Symptom
from ko_tui.texts.i18n import join


def shown_trace(connection: ConnectionData, diagnosis: Diagnosis) -> ExplainedTrace:
    """Return the stages of the shown path, between the rows of the hops before and after them."""
    path = connection.path
    end = path.end if diagnosis.summary else diagnosis.hop
    if path.reply_leg and path.ends_in_reply and path.end.is_loss and diagnosis.hop.is_loss:
        end = path.legs[-1].end
    flows = worded(reduce(_joined, (leg.flows for leg in path.legs)), diagnosis, end)
    if path.skips_ovn or path.end.part is Part.BYPASS:
        flows = replace(flows, hops=flows.hops[:1], nodes=flows.nodes[:1], skips_stages=True)
    unusual = (hop for hop in path.reply if not (hop.is_routine or hop.effect is Effect.REWRITES))
    wires = (
        hop
        for other in connection.paths
        for hop in other.hops
        if hop.part is Part.WIRE and hop.basis is Basis.ASSUMED
    )
    before = _rows(connection, (*connection.shared, *path.request[: path.entry]))
    after = _rows(connection, (*path.request[path.entry :], *unusual, *wires, *connection.observed))
    client = connection.plan.client
    return replace(
        flows,
        cause=join("\n", filter(None, (flows.cause, *(setting.title for setting in connection.settings)))),
        steps_before=before,
        steps_after=[row for row in after if row not in before],
        client=client.display_key if before and client.key != connection.plan.source.key else "",
    )


def _rows(connection: ConnectionData, hops: Iterable[Hop]) -> list[PathStep]:
    """Return each row once. Real packets replace the assumptions, and cast doubt on a loss that they refute."""
    is_tried = any(hop.basis is Basis.OBSERVED for hop in connection.attempts)
    is_tried |= bool(
        connection.traffic and connection.traffic.passes
    )  # failed attempts may be lost on the wire
    deciding = deciding_hop(connection)
    is_decided = deciding.basis is Basis.OBSERVED and (deciding.passes or deciding.is_loss)
    rows = []
    for hop in hops:
        is_replaced = (
            hop.basis is Basis.ASSUMED
            and hop.passes
            and (is_tried if hop.part is Part.WIRE else is_decided and hop.part is Part.SOCKET)
        )
        is_refuted = hop.stops and (hop.doubt or (is_decided and hop.basis is not Basis.OBSERVED))
        if hop.text and not is_replaced:
            effect = Effect.MAY_STOP if is_refuted else hop.effect
            is_symptom = (
                hop is connection.traffic and hop.is_loss and deciding.is_loss and hop is not deciding
            )
            rows.append(
                (Symptom if is_symptom else PathStep)(hop.part, hop.place, hop.text, effect, hop.basis)
            )
    return list(dict.fromkeys(rows))


def _joined(first: ExplainedTrace, second: ExplainedTrace) -> ExplainedTrace:
    """Return two legs as one. The second begins at the last port of the first."""
    return replace(
        second,
        stages=[*first.stages, *second.stages],
        hops=[*first.hops, *second.hops[1:]],
        nodes=tuple(node for node, _ in groupby((*first.nodes, *second.nodes))),
        version=first.version,
    )
