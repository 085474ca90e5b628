"""Details."""

from __future__ import annotations

import math
from itertools import chain

from msgspec import Struct

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.diagnosis.network_policies import describe_rules
from ko_tui.backend.drops.counters import (
    ADDRESS_MATCH,
    KNOWN,
    RuleDrops,
    _Known,
    _stage,
)
from ko_tui.backend.flows.logical import datapaths
from ko_tui.backend.flows.openflow import port_names
from ko_tui.backend.inventory.policies import selected_pods
from ko_tui.backend.source import NETWORK_POLICIES
from ko_tui.ovn.explain.flow import explain_flow
from ko_tui.ovn.explain.model import ExplainedFlow, ObjectRef
from ko_tui.ovn.output.dump_flows import logical_keys
from ko_tui.util.regex import regex


class DropDetails(Struct, frozen=True):
    """``flow``: the logical flow that drops, explained, and its match. ``allows``: what the NetworkPolicy behind it
    lets through. ``pods``: those that it selects. ``addresses``: what port security allows, as in ovn-nb(5)."""

    flow: ExplainedFlow | None = None
    match: str = ""
    allows: tuple[str, ...] = ()
    pods: tuple[str, ...] = ()
    addresses: tuple[str, ...] = ()


def drop_details(cluster: Cluster, cookie: str, owner: ObjectRef | None) -> DropDetails:
    """Return the rule behind a drop, given the flow's cookie and its object. Raises the errors of the source."""
    known: _Known = cluster.cache.get(KNOWN, _Known, max_age=math.inf).value
    row = known.flows.get(cookie)
    flow = None
    stage = ""
    match = ""
    if row is not None:
        stage = _stage(row)
        match = str(row["match"])
        flow = explain_flow(stage, match, str(row["actions"]), priority=int(row["priority"]))
    if port := known.ports.get(cookie):
        rows = cluster.rows("nb", "Logical_Switch_Port", ("port_security",), where=(f"name={port}",)).value
        allowed = [row["port_security"] or () for row in rows]  # one alone is no list
        return DropDetails(addresses=tuple(chain(*([a] if isinstance(a, str) else a for a in allowed))))
    policy = (owner.owner or owner) if owner is not None else None
    if policy is None or policy.kind != "NetworkPolicy":
        return DropDetails(flow, match)
    found = cluster.source.get(NETWORK_POLICIES, policy.namespace, policy.name)
    direction = "ingress" if stage.startswith("ls_out") else "egress"
    rules = describe_rules(found.spec.get(direction) or [], policy.namespace, direction)
    return DropDetails(flow, match, tuple(rules), tuple(selected_pods(cluster, policy)))


_SERVED = regex(r"\b(tcp|udp|sctp)\.dst == (\d+)")


def trace_form_line(cluster: Cluster, drop: RuleDrops) -> str:
    """Return what the match of a drop tells of a packet, for the trace form: ``only to prod/api tcp 80``, or "".

    Raises the errors of the source.
    """
    ports = port_names(cluster, datapaths(cluster).value)
    asked = logical_keys(drop.flow.match)
    keys = {end.lsp: end.key for end in cluster.inventory().endpoints if end.lsp}
    source, destination = (
        keys.get(ports.get((asked.get("metadata", -1), asked.get(side, 0)), ""), "")
        for side in ("reg14", "reg15")
    )
    if address := ADDRESS_MATCH.search(drop.logical):
        destination = address[1]
    served = _SERVED.search(drop.logical)
    rest = f" {served[1]} {served[2]}" if served else ""
    if source and destination and source != destination:
        return f"edit {source} {destination}{rest}"
    if destination and not source:
        return f"only to {destination}{rest}"
    return f"only from {source}{rest}" if source else ""
