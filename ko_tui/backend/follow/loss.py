"""Where the packets of a connection are lost, why, and what to do."""

from __future__ import annotations

import re
import time
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from itertools import takewhile

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.chassis import tunnel_address
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.node_state import unresponsive_controllers, vswitchd_problem
from ko_tui.backend.cluster.services import host_of
from ko_tui.backend.cluster.switch_ports import BRIDGE, switch_ports
from ko_tui.backend.diagnosis.kube_ovn_policies import acl_match
from ko_tui.backend.diagnosis.next_steps import gateway_node
from ko_tui.backend.drops.counters import OWN, DropReport, RuleDrops, read_drop_counters
from ko_tui.backend.follow.counts import addresses_of, server_ports
from ko_tui.backend.follow.kernel import Kernel, KernelDrops, stale_mac, wrong_inside, wrong_settings
from ko_tui.backend.follow.model import ANY_MAC, CapturePoint, Cause, Loss, PacketId, PathCapture, cause
from ko_tui.backend.follow.segments import is_stalled, missing_packets
from ko_tui.backend.status.collect import collect_health
from ko_tui.backend.status.model import Health, UnreadyObject
from ko_tui.backend.trace.model import TraceResult
from ko_tui.backend.trace.next_hop import NoDestinationMacError
from ko_tui.backend.trace.ofproto import trace_datapath
from ko_tui.backend.trace.plan import make_plan
from ko_tui.backend.trace.return_path import trace_return_path
from ko_tui.backend.trace.run import run_trace
from ko_tui.errors import KoError
from ko_tui.i18n import join, tr
from ko_tui.ovn.explain.verdict import main_outcome, next_hop
from ko_tui.ovn.output.trace_model import NOT_IN_TEXT, Verdict
from ko_tui.ovn.packet import Protocol
from ko_tui.util.regex import regex

LOOKS = 2  # seconds after which a switch has counted a packet
COUNTED_AFTER = 0.4
STATUS = "status of packets"  # what it is cached as
SWITCH_SECONDS = 5  # after which an ovs-vswitchd counts as silent
ENOUGH = 30  # packets from which a cause may be told;
ENOUGH_OF_ONE = 10  # of these, those to one endpoint of a Service
LEAST_MTU = 576  # bytes that every network carries (RFC 791)
ANSWERED = {53, 123}  # UDP ports whose protocols answer each request: DNS, NTP
# Checks of Status on what loses packets: of a node, and of a pod or its subnet.
_OF_NODES = regex(r"(chassis|bfd|mtu)\.|node\.(address|interface)")
_OF_ENDS = regex(r"(port|object)\.|subnet\.(tag|gateway)")
_METER = regex(r"\bset_meter\((\d+)")
_LIMIT = regex(r"^zone=(\d+),limit=(\d+),count=(\d+)", re.MULTILINE)


def predicted(cluster: Cluster, way: PathCapture) -> Cause | None:
    """Return why OVN does not deliver the packets, by their trace; None when it does."""
    plan = way.result.plan
    known = way.result.explained.endpoints
    if way.kept:
        return cause("kept", node=plan.source.node, endpoint=way.endpoint, service=plan.request.destination)
    if plan.request.dst_mac == ANY_MAC and not plan.source.vlan:
        try:
            make_plan(cluster, replace(plan.request, dst_mac=""))
        except NoDestinationMacError as error:
            return error.what, tr(
                "If a pod has that address besides its own, reserve it as a virtual IP (Vip) for that pod."
            )
    other = plan.lb_dst != way.endpoint or way.result.explained.verdict is Verdict.PARTLY
    if way.endpoint and other and known.get(way.endpoint, "?"):
        request = replace(plan.request, backend=way.endpoint)
        way.result = run_trace(cluster, make_plan(cluster, request))
    explained = way.result.explained
    untraced = explained.verdict is Verdict.UNKNOWN and way.result.diagnosis.is_by_flows
    if explained.arrives or explained.verdict is Verdict.REPLIED or untraced:
        return None
    why = join(" ", filter(None, (explained.headline, explained.cause)))
    return why, next(iter(explained.next_steps), "")


def explain_difference(cluster: Cluster, way: PathCapture) -> Cause | None:
    """Return why packets arrive that OVN should drop; None when it should not."""
    if len(way.places) < 2 or not way.requests or not way.requests[-1] or way.kept:
        return None
    with suppress(KoError):
        why = predicted(cluster, way)
        if why is None or way.result.explained.verdict is not Verdict.DROPPED:
            return None
        nodes = dict.fromkeys(place.node for place in way.places)
        if silent := unresponsive_controllers(cluster, nodes):
            return cause("old_flows", why=why[0], node=silent[0])
        if findings := trace_datapath(cluster, way.result, seconds=SWITCH_SECONDS).findings:
            return cause("other_flows", why=why[0], finding=findings[0].what, step=findings[0].next_step)
        return cause("known_connection", why=why[0])
    return None


def unknown_hop(result: TraceResult) -> str:
    """Return the next hop that a gateway asks for its MAC address; "" where it is known."""
    outcome = main_outcome(result.explained.trace)
    waits = result.explained.verdict is Verdict.CONTROLLER and outcome is not None
    return next_hop(outcome, result.explained.stages) if waits and outcome else ""


def status_of(cluster: Cluster, nodes: Collection[str]) -> Health:
    """Return Status of these nodes, an empty one when it cannot be read. It is read while packets are counted."""
    with suppress(KoError):
        return cluster.cache.get(STATUS, lambda: collect_health(cluster, nodes=nodes, packets=True)).value
    return Health(time.time())


def from_status(cluster: Cluster, way: PathCapture, *nodes: str) -> Cause | None:
    """Return the first finding of Status on these nodes, or on the ends of the packets, that loses packets."""
    passed = {*nodes, *(place.node for place in way.places), *way.sent_to.values()}
    both = (way.result.plan.source, way.result.plan.destination)
    ends = {name for end in both for name in (end.key, end.lsp, end.switch) if name}
    by_ovn0 = any(place.kind == "node" for place in way.places)
    for check in (one for one in status_of(cluster, passed).findings if by_ovn0 or one.key != "node.address"):
        text = join(". ", (check.title, check.evidence))
        names = nodes if _OF_NODES.match(check.key) else ends if _OF_ENDS.match(check.key) else ()
        if any(re.search(rf"(?<![\w/.-]){re.escape(name)}(?![\w/-])", text) for name in names):
            return text, check.next_step
    return None


def few(cluster: Cluster, way: PathCapture) -> Cause | None:
    """Return a finding on the ends of too few packets, else that they tell no cause; None when they are ENOUGH."""
    count = len(way.sent)
    if (way.probed and not way.others) or (count + way.others >= ENOUGH and count >= ENOUGH_OF_ONE):
        return None
    return from_status(cluster, way) or cause("few", count=count, enough=ENOUGH, line=way.line)


def may_be_missed(count: int) -> int:
    """Return how many of ``count`` packets a capture may have missed."""
    return max(count // ENOUGH, count >= ENOUGH_OF_ONE)


def find_loss(
    cluster: Cluster, way: PathCapture, before: DropReport, kernels: KernelDrops | None = None
) -> Loss | None:
    """Return where packets are lost first, and why; None when none is missing or none was seen."""
    kernels = kernels or KernelDrops(cluster)
    watched = way.watched
    if not watched or way.fast:
        return None
    last = watched[-1]
    for answer, seen, order in ((False, way.requests, watched), (True, way.answers, watched[::-1])):
        for number, at in enumerate(order[:-1], 1):
            later = {mark: size for index in order[number:] for mark, size in seen[index].items()}
            missing = missing_packets(way, seen[at], later)
            # A network card may have split a large one.
            arrived = [min(size, later[mark]) for mark, size in seen[at].items() if mark in later]
            if arrived and way.places[order[number]].kind == "outside":
                # A gateway drops some while it asks for the MAC address of the next hop.
                for mark in [*takewhile(missing.__contains__, seen[at])]:
                    del missing[mark]
            # Most have replies: they take another way, to an endpoint that OVN keeps for this client.
            if not (answer or arrived or way.refusal) and len(way.answers[at]) * 2 > len(missing):
                continue
            if len(missing) > may_be_missed(len(seen[at])):
                leg = _Leg(cluster, way, before, kernels, at, order[number], answer, missing, arrived)
                return leg.explain()
        count = len(way.requests[last])
        if answer or not count or way.answers[last]:
            continue
        if last < len(way.places) - 1:  # they go on to a node that could not be watched
            node = way.places[last + 1].node
            why = cause("not_watched", node=node, reason=way.failed[node])
            return Loss(last, True, count, count, *why, sent=False)
        if not last:  # OVN itself should reply
            missing = way.requests[0]
            return _Leg(cluster, way, before, kernels, 0, 0, False, missing, []).explain()
        found = few(cluster, way) or _no_answer(cluster, way, kernels, count)
        return Loss(last, True, count, count, *found, sent=False) if found else None
    if watched[0] or not way.answers[0]:
        return None
    # The receiver's kernel may drop a part, or reject them.
    lost = len(way.answers[last]) if way.refusal else len(way.requests[last]) - len(way.answers[last])
    partial = way.refusal or (lost >= ENOUGH_OF_ONE and not few(cluster, way))
    if partial and (found := kernels.cause(way.places[last].owner, lost, way=way)):
        return Loss(last, False, count if way.refusal else lost, count, *found)
    # Answers arrive at the source: its kernel may drop them.
    lost = len(way.answers[0])
    packet = way.result.plan.packet
    first = way.places[0]
    name = first.name
    sender = way.places[-1].name
    found = kernels.cause(name, lost, source=packet.ip_dst, sender=sender, way=way if way.is_stuck else None)
    if way.is_stuck or first.kind == "node":  # it may drop them for their MAC address
        found = found or wrong_inside(kernels, first.owner, packet.ip_src, "", first.interface)
    found = found or (cause("not_accepted", name=name) if way.is_stuck else None)
    return Loss(0, True, lost, lost, *found) if found else None


def shared_port(cluster: Cluster, place: CapturePoint) -> Cause | None:
    """Return that several interfaces of a node have the logical port of a place; None when only one has it."""
    with suppress(KoError):
        ports = switch_ports(cluster, place.node).ports
        lsp = next((port.lsp for port in ports if port.name == place.interface), "")
        names = [port.name for port in ports if lsp and port.lsp == lsp]
        if len(names) > 1:
            return cause("same_port", names=", ".join(names), node=place.node, lsp=lsp, name=place.name)
    return None


class _Leg(Struct, frozen=True):
    """The way between two places, with the packets that did not pass it, and the sizes of those that did."""

    cluster: Cluster
    way: PathCapture
    before: DropReport
    kernels: KernelDrops
    at: int
    following: int
    answer: bool
    missing: Mapping[PacketId, int]
    arrived: Sequence[int]

    def explain(self) -> Loss:
        places = self.way.places
        here = places[self.at]
        there = places[self.following]
        sent_to = Counter(filter(None, (self.way.sent_to.get((here.node, mark)) for mark in self.missing)))
        if here.kind == "tunnel" and sent_to:
            there = CapturePoint("tunnel", sent_to.most_common(1)[0][0], "tunnel")
        sent = self.way.answers[self.way.watched[-1]] if self.answer else self.way.sent
        count = max(len(sent), len(self.missing) + len(self.arrived))
        return Loss(self.at, self.answer, len(self.missing), count, *self._cause(here, there))

    def _cause(self, here: CapturePoint, there: CapturePoint) -> Cause:
        """Return what is known of the way and its nodes, else what their counters show, else the place alone."""
        if known := self._known():
            return known
        for node in dict.fromkeys((here.node, there.node)):
            if vswitchd_problem(self.cluster, node):
                return cause("ovs_silent", node=node)
        if not is_stalled(self.way) and (too_few := few(self.cluster, self.way)):
            return too_few
        if here.kind in ("tunnel", "outside") and here.node != there.node:
            nodes = () if self.arrived else (here.node, there.node)
            return from_status(self.cluster, self.way, *nodes) or self._wire(here.node, there.node)
        if found := self._stale_mac(here) or self._full_table(here.node):
            return found
        if {here.kind, there.kind} == {"node", "outside"}:
            return self._kernel(here)
        if here.netns or there.netns:
            return self._kernel(here if here.netns else there)
        return self._switch(here, there)

    def _known(self) -> Cause | None:
        """Return why OVN drops all these packets, or takes all replies elsewhere; None when it does not."""
        if self.arrived and (self.answer or self.way.result.diagnosis.of_packet.key != "next_hops"):
            return None
        if not self.answer and unknown_hop(self.way.result):
            gateway = self.way.asking or gateway_node(self.way.result.traced)
            key = "next_hop" if self.way.asking or ":" in self._ends[0] else "no_arp"
            return from_status(self.cluster, self.way, gateway) or cause(key, node=gateway)
        return self._lost_reply() if self.answer else predicted(self.cluster, self.way)

    @property
    def _ends(self) -> tuple[str, str]:
        """Return the addresses between which the missing packets go."""
        packet = self.way.result.plan.packet
        return (packet.ip_dst, packet.ip_src) if self.answer else (packet.ip_src, packet.ip_dst)

    def _stale_mac(self, here: CapturePoint) -> Cause | None:
        """Return that replies from outside go to an old MAC address; None for others. A probe has no more packets."""
        if here.kind != "outside" or not self.answer or self.way.probed:
            return None
        interface = here.interface or self.way.entry
        target = self.way.result.plan.packet.ip_dst
        return stale_mac(self.cluster, here, interface, self.way.outside, target)

    def _lost_reply(self) -> Cause | None:
        """Return why OVN takes replies elsewhere, such as a route; None when it does not."""
        with suppress(KoError):
            one = replace(self.way.result, flows=replace(self.way.result.flows, endpoints={}))
            back = trace_return_path(self.cluster, one)
            end = main_outcome(back.result.explained.trace) if back is not None and back.why else None
            if back and end and (end.verdict is not Verdict.DROPPED or end.reason in NOT_IN_TEXT):
                return cause("lost_reply", why=back.why)
        return None

    def _wire(self, here: str, there: str) -> Cause:
        """Return why packets are lost between two nodes."""
        if self.arrived and min(self.missing.values()) > max(*self.arrived, LEAST_MTU):
            sizes = {"small": max(self.arrived), "large": min(self.missing.values())}
            return cause("mtu", here=here, there=there, **sizes)
        if self.arrived:
            return cause("wire_some", here=here, there=there)
        source, target = (tunnel_address(self.cluster, node) for node in (here, there))
        return cause("tunnel", here=here, there=there, source=source, target=target)

    def _kernel(self, here: CapturePoint) -> Cause:
        """Return why the kernel of a node, or that of the gateway pod of a VPC, does not forward packets."""
        source, target = self._ends
        setting = "net.ipv6.conf.all.forwarding" if ":" in source else "net.ipv4.ip_forward"
        if not here.netns and self._read("cat", f"/proc/sys/{setting.replace('.', '/')}") == "0":
            return cause("no_forwarding", node=here.node, setting=setting)
        pod = self.cluster.cni(here.node) if here.netns else self.cluster.ovs(here.node)
        name, interface = (here.name, "") if here.netns else (here.node, here.interface)
        lost = len(self.missing)
        kernel = Kernel(name, here.node, pod, here.netns)
        found = self.kernels.cause(name, lost, source=source, interface=interface, way=self.way)
        if found := found or kernel.no_way_to(self.cluster, target):
            return found
        # Answers that come from the physical network have no interface.
        key = "gateway" if here.netns else "kernel_interface" if here.name else "kernel"
        return cause(key, name=name, interface=here.name)

    def _switch(self, here: CapturePoint, there: CapturePoint) -> Cause:
        """Return why a node's Open vSwitch does not pass packets on."""
        node = here.node
        if here.kind == "tunnel" and (origin := self.way.strangers.get(node)):
            return cause("tunnel_source", node=node, source=origin)
        shared = shared_port(self.cluster, there) or shared_port(self.cluster, here)
        if found := shared or self._full_zone():
            return found
        if new := self._drops(node, there):
            hottest = min(new, key=self._distance)
            kernel = self.kernels.kernels.get(here.name) if hottest.reason == "unknown_mac" else None
            known = {end.mac for end in self.cluster.inventory().endpoints}
            stale = kernel.old_neighbour(self.cluster, self._ends[1], known) if kernel else None
            match = hottest.flow.match if hottest.flow.cookie == OWN else ""
            match = acl_match(hottest.logical) if hottest.reason == "acl" else match
            if hottest.reason == "implicit" or (hottest.reason == "no_interface" and there.interface):
                return cause("no_flow", node=node, table=hottest.flow.table)
            key = "old_rule" if unresponsive_controllers(self.cluster, [node]) else "rule"
            return stale or cause(key, node=node, rule=hottest.rule + (f" ({match})" if match else ""))
        if found := self._dropped_by_node(here):
            return found
        if limit := next(filter(None, map(_METER.search, self.way.result.explained.trace.actions)), None):
            return cause("qos", node=node, rate=limit[1])
        if found := from_status(self.cluster, self.way, here.node, there.node):
            return found
        with suppress(KoError):
            traced = trace_datapath(self.cluster, self.way.result, seconds=SWITCH_SECONDS)
            if not self.answer and traced.findings:
                return traced.findings[0].what, traced.findings[0].next_step
        return cause("switch", node=node)

    def _dropped_by_node(self, here: CapturePoint) -> Cause | None:
        """Return why the kernel of a node drops the packets of its tunnel; None when no counter shows that."""
        if here.node not in self.kernels.before:
            return None
        source = ""
        if here.kind == "tunnel":
            sender = self.way.places[self.at + 1 if self.answer else self.at - 1]
            source = tunnel_address(self.cluster, sender.node)
        return self.kernels.cause(here.node, len(self.missing), source=source, passed=self.way.places)

    def _drops(self, node: str, there: CapturePoint) -> list[RuleDrops]:
        """Return the rules that may have dropped the missing packets; a switch counts them with a delay."""
        for _look in range(LOOKS):
            with suppress(KoError):
                rows = read_drop_counters(self.cluster, self.before, only={node}).rows
                if own := [drop for drop in rows if self._may_be_ours(drop, there)]:
                    return own
            time.sleep(COUNTED_AFTER)
        return []

    def _distance(self, drop: RuleDrops) -> tuple[bool, bool, int]:
        """Return how far a rule is from the missing packets: one that names their addresses is the nearest.

        Where only large packets are missing, it is the one against those.
        """
        by_size = bool(self.arrived) and min(self.missing.values()) > max(self.arrived)
        own = set[str]().union(*addresses_of(self.way))
        names = own & {*re.split("[,=/]", drop.flow.match)}
        return by_size and drop.reason != "too_big", not names, abs((drop.new or 0) - len(self.missing))

    def _may_be_ours(self, drop: RuleDrops, there: CapturePoint) -> bool:
        """Return whether a rule may have dropped the missing packets: on their way, and about as many."""
        lost = len(self.missing)
        passed = lost + len(self.arrived) * (drop.reason == "too_big")  # one datapath flow is for all sizes
        if drop.routine or not lost <= (drop.new or 0) <= self.kernels.repeated * passed:
            return False  # a rule that drops fewer or many more is of other connections
        port = re.search(rf"\btp_{'src' if self.answer else 'dst'}=(\d+)(?:,|$)", drop.flow.match)
        if port and int(port[1]) not in server_ports(self.way):
            return False  # of another port
        packet = self.way.result.plan.packet
        own = {"ip" if packet.family == 4 else "ipv6", packet.openflow(0).partition(",")[0]}
        if not {word for word in drop.flow.match.split(",") if word and "=" not in word} <= own:
            return False  # of another protocol
        datapaths = {stage.datapath for stage in self.way.result.explained.stages}
        return drop.where.partition(" ")[0] in datapaths or drop.where in (
            "Open vSwitch",
            BRIDGE,
            there.interface,
        )

    def _full_table(self, node: str) -> Cause | None:
        """Return why a node's kernel takes no new connections; None while its conntrack table has room."""
        files = (f"/proc/sys/net/netfilter/nf_conntrack_{name}" for name in ("count", "max"))
        used, limit = (int(text) if (text := self._read("cat", file)).isdigit() else 0 for file in files)
        return cause("conntrack_full", node=node, used=used, limit=limit) if limit and used >= limit else None

    def _full_zone(self) -> Cause | None:
        """Return the port whose conntrack zone on the node is full (ovs-dpctl(8)); None without one."""
        for zone, limit, used in _LIMIT.findall(
            self._read("ovs-appctl", "--timeout=5", "dpctl/ct-get-limits")
        ):
            if 0 < int(limit) <= int(used):
                names = self._read("ovn-appctl", "--timeout=5", "-t", "ovn-controller", "ct-zone-list")
                port = next(
                    (line.split()[0] for line in names.splitlines() if line.endswith(f" {zone}")), zone
                )
                ends = {self.way.result.plan.source.lsp, *self.way.result.explained.trace.outputs}
                if port in {endpoint.lsp for endpoint in self.cluster.inventory().endpoints} - ends:
                    continue  # of connections to another pod
                node = self.way.places[self.at].node
                return cause("zone_full", node=node, port=port, used=used, limit=limit)
        return None

    def _read(self, *argv: str) -> str:
        """Return what a command prints on the node of the place; "" when it cannot run."""
        return _node(self.cluster, self.way.places[self.at].node).read(self.cluster, *argv).strip()


def _node(cluster: Cluster, name: str) -> Kernel:
    return Kernel(name, name, cluster.ovs(name))


def _no_answer(cluster: Cluster, way: PathCapture, kernels: KernelDrops, lost: int) -> Cause | None:
    """Return why packets arrive and are not answered; None when they may need no answer."""
    last = way.places[-1]
    packet = way.result.plan.packet
    if last.kind == "outside":
        return _no_answer_from_outside(cluster, way, last)
    name = last.owner
    interface = "" if last.kind == "pod" else last.interface
    sender = way.places[0].name
    targets = addresses_of(way)[1]
    ports = server_ports(way)
    found = kernels.cause(name, lost, source=packet.ip_src, interface=interface, sender=sender, way=way)
    if found := found or wrong_settings(kernels, name, packet):
        return found
    if packet.protocol is Protocol.UDP and not ports & ANSWERED:
        return None
    client = packet.ip_dst if packet.ip_src in targets else packet.ip_src
    own = way.result.explained.last_packet.get(f"ip{packet.family}.dst") or packet.ip_dst
    if found := wrong_inside(kernels, name, host_of(way.endpoint) or own, client, interface):
        return found
    if route := way.result.diagnosis.kernel_route:
        return route.title, route.next_step
    endpoint = next((e for e in cluster.inventory().endpoints if e.key == last.name), None)
    passes_on = endpoint is not None and not targets & {*endpoint.ips}  # to an address behind it
    return cause("gateway_answer" if passes_on else "no_answer", name=name)


def _no_answer_from_outside(cluster: Cluster, way: PathCapture, last: CapturePoint) -> Cause:
    """Return why nothing answers packets that left the cluster."""
    plan = way.result.plan
    stages = way.result.explained.stages
    node = last.name or last.node
    if (why := predicted(cluster, way)) and way.result.explained.verdict is Verdict.DROPPED:
        return why
    mac = stages[-1].packet.get("eth.dst", "") if stages else ""
    if mac not in ("", ANY_MAC) and not last.name and not _is_known_outside(cluster, node, mac):
        return cause("unknown_mac", node=node, mac=mac)
    if rule := _unready_rule(cluster, plan.source, plan.packet.ip_src):
        reason = rule.reason or tr("its status gives no reason")
        kinds = {"kind": rule.kind, "resource": rule.kind.lower()}
        return cause("not_ready", node=node, name=rule.name, reason=reason, **kinds)
    if plan.packet.ip_src in way.outside and not plan.source.vlan:
        return cause("own_address", node=node, source=plan.packet.ip_src)
    found = from_status(cluster, way, last.node)
    return found or cause("outside", node=node, source=", ".join(sorted(way.outside)))


def _unready_rule(cluster: Cluster, source: Endpoint, address: str) -> UnreadyObject | None:
    """Return the NAT rule of an endpoint that is not ready; None when there is none or it cannot be read."""
    own = {address, source.switch, source.lsp, source.cidr}
    for one in status_of(cluster, [source.node]).unready:
        if one.serves in own or ("/" in one.serves and in_networks(address, one.serves)):
            return one
    return None


def _is_known_outside(cluster: Cluster, node: str, mac: str) -> bool:
    """Return whether a bridge of the node to the physical network has learned a MAC address; True when unknown."""
    kernel = _node(cluster, node)
    bridges = {*kernel.read(cluster, "ovs-vsctl", "--timeout=10", "list-br").split()} - {BRIDGE}
    tables = [kernel.read(cluster, "ovs-appctl", "fdb/show", bridge) for bridge in bridges]
    return not any(tables) or mac in "".join(tables)
