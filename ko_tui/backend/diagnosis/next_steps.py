"""What to check next, by where a trace ends."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.diagnosis.endpoints import meant_for_node
from ko_tui.backend.trace.model import TracePlan
from ko_tui.catalog import text_for
from ko_tui.i18n import join, tr
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.verdict import acl_use, egress_port, main_outcome, next_hop, port_group
from ko_tui.ovn.output.trace_model import Outcome, Verdict
from ko_tui.ovn.packet import Protocol

Steps = Iterator[tuple[str, dict[str, object]]]  # key of the text, and what it names beside the common facts


def next_steps(
    plan: TracePlan,
    explained: ExplainedTrace,
    names: ObjectNames,
    masquerades: Callable[[str], bool | None] = lambda subnet: None,
) -> list[str]:
    """Return what to do next, as sentences in the catalogue's language, the most useful first.

    ``masquerades`` returns whether a subnet has natOutgoing, None when unknown; it is called only where that matters.
    """
    outcome = main_outcome(explained.trace)
    packet = plan.packet
    if outcome is None:
        return []
    facts = {
        "source": packet.ip_src,
        "target": packet.ip_dst,
        "subnet": plan.source.switch,
        "switch": outcome.datapath,
        "router": outcome.datapath,
        "port": outcome.port,
    }
    if outcome.verdict is Verdict.DELIVERED:
        steps = _delivered(plan, explained, outcome, names, masquerades)
    elif outcome.verdict is Verdict.DROPPED:
        steps = _dropped(plan, explained, outcome, names)
    else:
        steps = _resolve(plan, explained, outcome) if outcome.reason == "resolve" else iter(())
    return [text_for(f"next.{key}", **{**facts, **own}) for key, own in steps]


def _delivered(
    plan: TracePlan,
    explained: ExplainedTrace,
    outcome: Outcome,
    names: ObjectNames,
    masquerades: Callable[[str], bool | None],
) -> Steps:
    outputs = list(dict.fromkeys(explained.trace.outputs))
    source = plan.source
    destination = plan.destination
    port = outputs[0] if len(outputs) == 1 else ""
    receiver = names.port(port) if port else None
    if port.startswith("localnet.") or outcome.port_type == "localnet":
        yield "physical", {"node": gateway_node(plan, explained)}
    elif len(outputs) > 1 and plan.packet.protocol in (Protocol.ARP_REQUEST, Protocol.ND_NS):
        yield "nobody", {}
    elif receiver is not None and receiver.kind == "Node":
        named = (destination.kind == "node" or destination.host_network) and destination.node == receiver.name
        if named or meant_for_node(explained):
            yield "node_itself", {}
            return
        masqueraded = masquerades(source.switch) if source.kind != "node" else None
        key = {None: "node_decides", True: "node_masquerades", False: "node_routes"}[masqueraded]
        tool = "iptables" if plan.packet.family == 4 else "ip6tables"
        yield key, {"node": receiver.name, "iptables": tool}
    elif receiver is not None and receiver.kind in ("Pod", "VirtualMachine"):
        nic = f"@{receiver.detail}" if receiver.detail else ""
        pod = f"{receiver.namespace}/{receiver.name}{nic}"
        key = "answered" if "rpl" in "".join(plan.packet.ct[:1]) else "delivered"
        yield key, {"pod": pod, "ovs": tr("check the OpenFlow path (--ovs), ")}


def gateway_node(plan: TracePlan, explained: ExplainedTrace) -> str:
    """Return the node where a packet leaves OVN, or the request for the MAC address of its next hop."""
    return next(reversed(explained.nodes), plan.source.node or "NODE")


def _resolve(plan: TracePlan, explained: ExplainedTrace, outcome: Outcome) -> Steps:
    hop = next_hop(outcome, explained.stages)
    lines = (line for _, stage in explained.trace.stages() for line in stage.lines)
    if hop and not any(line.output is not None and line.output.type == "localnet" for line in lines):
        yield "nobody", {"target": hop}  # all that could answer is within OVN
    elif hop:
        yield "resolve", {"ip": hop, "node": gateway_node(plan, explained)}


def _dropped(plan: TracePlan, explained: ExplainedTrace, outcome: Outcome, names: ObjectNames) -> Steps:
    end = plan.source if outcome.pipeline != "egress" else plan.destination
    match outcome.reason:
        case "unbound":
            yield from _unbound(outcome, names)
        case "port_security" if end.ips:
            own = text_for("join.list").join((*end.ips, end.mac) if end.mac else end.ips)
            last = explained.last_packet
            side = "src" if end is plan.source else "dst"
            if end is plan.destination and end.lsp and end.lsp != egress_port(outcome, explained.stages):
                yield "route", {}
                return
            if last.get(f"ip{plan.packet.family}.{side}") in end.ips and last.get(f"eth.{side}") == end.mac:
                yield "port_differs", {"end": end.key, "own": own, "port": end.lsp}
                return
            yield f"port_security{'' if end is plan.source else '_out'}", {"port": end.key, "own": own}
            if end.kind in ("pod", "vm", "attachment"):
                yield "port_vips", {"annotation": f"{end.provider}.kubernetes.io/port_vips"}
        case "acl" | "acl_default" | "reject":
            yield from _acl(end, outcome, names)
        case "no_route" | "route" | "policy" | "unknown_mac":
            yield outcome.reason.removeprefix("no_"), {}
        case "no_backend" if plan.destination.kind == "service":
            yield "no_backend", {"namespace": plan.destination.namespace, "service": plan.destination.name}


def _unbound(outcome: Outcome, names: ObjectNames) -> Steps:
    """Yield the next step for a port that no node hosts."""
    port = outcome.port
    owner = names.port(outcome.port)
    if outcome.port_type in ("chassisredirect", "l3gateway"):
        yield "unbound_gateway", {"port": port.removeprefix("cr-")}
    elif owner is not None and owner.kind in ("Pod", "VirtualMachine"):
        yield "unbound_pod", {"pod": owner.path + (f"@{owner.detail}" if owner.detail else "")}
    elif owner is not None and owner.kind == "Node":
        yield "unbound_interface", {"node": owner.name}
    else:
        yield "unbound_port", {}


def _acl(end: Endpoint, outcome: Outcome, names: ObjectNames) -> Steps:
    """Yield the next steps for an ACL, by what Kube-OVN uses its priority for (kube-ovn pkg/util/const.go)."""
    stage = outcome.decided
    purpose, match = (acl_use(stage), stage.match) if stage is not None else (None, "")
    if purpose == "acl_np_drop" and end.namespace:
        side, name = port_group(match) or ("", "")
        policy = names.port_group(name) if name else None
        if policy is None or policy.kind != "NetworkPolicy" or policy.namespace != end.namespace:
            yield "network_policy", {"namespace": end.namespace}
        else:
            direction = "ingress" if side == "out" else "egress"
            yield "policy_named", {"namespace": policy.namespace, "name": policy.name, "direction": direction}
    elif purpose in ("acl_sg_deny_all", "acl_sg_rule") and "@ovn.sg." in match:
        if end.security_groups:
            listed = text_for("join.list").join(end.security_groups)
            typed = join(" ", map(shlex.quote, end.security_groups))
            yield "security_groups_named", {"end": end.key, "groups": listed, "typed": typed}
        else:
            yield "security_group", {}
    elif purpose == "acl_private_subnet":
        yield "private_subnet", {"subnet": outcome.datapath}
    else:
        yield "acl", {}
    yield "why_not", {}
