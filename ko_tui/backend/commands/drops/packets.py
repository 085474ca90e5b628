"""Resolve the sample of a dropped packet: who sent it to whom, and which rule dropped it."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, ClassVar

from msgspec import Struct, field

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.inventory import Inventory
from ko_tui.backend.commands.drops.node_counters import LOG_TO_PHY, NO_COOKIE
from ko_tui.backend.commands.drops.rules import (
    ENFORCING_STAGE,
    ROUTINE_REASONS,
    SECURITY_GROUP_DENY_ALL,
    DropRule,
    RuleResolver,
    stand_in_flow,
)
from ko_tui.backend.model.names.trace_names import object_of
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.run import run_trace
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.objects import object_json, owner_label
from ko_tui.ovn.explain.verdict import main_outcome
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.dump_flows import OpenFlow
from ko_tui.ovn.packet import IP_PROTOCOLS, Protocol
from ko_tui.util.escaping import utc_time

TRACE_SECONDS = 1.5  # the budget for tracing one batch of samples
_IP_PROTOCOL_NAMES = {1: "icmp", 2: "igmp", 6: "tcp", 17: "udp", 58: "icmp6", 132: "sctp"}
_ETHERTYPE_NAMES = {0x0806: "arp", 0x88CC: "lldp", 0x86DD: "ipv6", 0x0800: "ip"}
_OPENFLOW_TABLES = 256


class DropSample(Struct, frozen=True):
    """One IPFIX record of a dropped packet. The names of its ``fields`` are in ``ovn.output.ipfix``."""

    node: str
    time: float  # seconds since the epoch
    datapath: int  # its tunnel key
    fields: Mapping[str, Any]

    @property
    def observation_point(self) -> int:
        """The cookie of the flow that dropped it, or its table if ovn-controller made the flow by itself."""
        return int(self.fields.get("observation_point_id") or 0)

    @property
    def flow(self) -> OpenFlow:
        """The flow that dropped it, as far as the record shows."""
        point = self.observation_point
        if point >= _OPENFLOW_TABLES:
            return stand_in_flow(f"{point:08x}", self.datapath)
        # Inside the pipeline, the only sampled flow of this kind drops the copies that would return to the sender.
        match = "reg14=0x0,reg15=0x0" if 0 < point < LOG_TO_PHY else ""
        return OpenFlow("", NO_COOKIE, point, 0, match, "drop")

    @property
    def source(self) -> str:
        return str(self.fields.get("src_addr", ""))

    @property
    def destination(self) -> str:
        return str(self.fields.get("dst_addr", ""))

    @property
    def source_mac(self) -> str:
        return str(self.fields.get("src_mac") or "")

    @property
    def destination_mac(self) -> str:
        return str(self.fields.get("dst_mac") or "")

    @property
    def destination_port(self) -> int:
        return int(self.fields.get("dst_port") or 0)

    @property
    def protocol(self) -> str:
        """The name of the IP protocol, or else of the EtherType."""
        if (number := self.fields.get("proto")) is not None:
            return _IP_PROTOCOL_NAMES.get(number, f"ip proto {number}")
        ethertype = int(self.fields.get("ethertype") or 0)
        return _ETHERTYPE_NAMES.get(ethertype, f"{ethertype:#06x}")

    @property
    def trace_protocol(self) -> str:
        """The protocol as a trace names it; "" if it cannot be traced."""
        protocol = self.protocol.replace("icmp6", "icmp")
        return protocol if protocol in IP_PROTOCOLS else ""


class DroppedPacket(Struct, frozen=True):
    """A dropped packet. Each end is a pod, VM, node or Service, or else an address; the destination has its port."""

    timestamp: float  # seconds since the epoch
    node: str
    source: str = field(name="from")
    destination: str = field(name="to")
    protocol: str
    where: str
    stage: str
    reason: str
    rule: str
    owner: ObjectRef | None
    cookie: str = field(name="uuid")
    datapath: int = 0  # its tunnel key
    source_address: str = ""
    destination_address: str = ""
    trace_form_line: str = ""  # such as "edit default/client 10.16.0.5 tcp 80"

    not_in_json: ClassVar = ("timestamp", "owner", "datapath", "trace_form_line")
    also_in_json: ClassVar = ("time", "object")

    @property
    def routine(self) -> bool:
        """Whether every network drops such packets."""
        return self.reason in ROUTINE_REASONS

    @property
    def dropped_by(self) -> str:
        """The rule, with its object unless the rule's text names that."""
        owner = self.owner and (self.owner.owner or self.owner)
        label = owner_label(self.owner)
        if owner is None or not label or owner.path in self.rule:
            return self.rule
        return tr("{rule} ({object})", rule=self.rule, object=label)

    @property
    def time(self) -> str | None:
        """The time in RFC 3339 form."""
        return utc_time(self.timestamp)

    @property
    def object(self) -> Mapping[str, str] | None:
        """The kind, namespace and name of the object behind the rule."""
        return object_json(self.owner)


class _EndpointIndex:
    """Finds the sender and the receiver of a sample."""

    def __init__(self, endpoints: Iterable[Endpoint] = ()) -> None:
        self._by_mac: dict[str, Endpoint] = {}
        self._by_ip: dict[str, list[Endpoint]] = defaultdict(list)
        for endpoint in endpoints:
            if endpoint.mac:
                self._by_mac[endpoint.mac] = endpoint
            for ip in endpoint.ips:
                self._by_ip[ip].append(endpoint)

    def sender(self, sample: DropSample, datapath: str) -> Endpoint | None:
        return self._by_mac.get(sample.source_mac) or self._with_address(sample.source, datapath)

    def receiver(self, sample: DropSample, datapath: str) -> Endpoint | None:
        return self._with_address(sample.destination, datapath) or self._by_mac.get(sample.destination_mac)

    def _with_address(self, address: str, datapath: str) -> Endpoint | None:
        """Return the owner of an address. Where VPCs share it, that is the one in the dropping switch or router."""
        owners = self._by_ip.get(address, [])
        if len(owners) == 1:
            return owners[0]
        return next((endpoint for endpoint in owners if datapath in (endpoint.switch, endpoint.vpc)), None)


class SampleResolver:
    """Turns samples into packets with the names of their ends, and with the same rules as the drop counters."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._resolver = RuleResolver(cluster)
        self._rules: dict[tuple[str, int, int], DropRule] = {}
        self._traced_acls: dict[Hashable, DropRule | None] = {}
        self._trace_deadline = 0.0
        self._inventory: Inventory | None = None
        self._endpoints = _EndpointIndex()

    def resolve(self, samples: Sequence[DropSample]) -> list[DroppedPacket]:
        """Return the packet of each sample. Raises ClusterError if the databases cannot be read."""
        if not samples:
            return []
        if not self._rules:
            # Turning sampling on replaces every logical flow that drops, so an earlier copy lacks their cookies.
            self._cluster.database("sb", max_age=0.0)
        new = {_rule_key(sample): sample for sample in samples if _rule_key(sample) not in self._rules}
        if new:
            self._resolver.load(sample.flow for sample in new.values())
            self._rules |= {
                key: self._resolver.rule_of(sample.flow, sample.node) for key, sample in new.items()
            }
        with suppress(KoError):  # addresses are then shown instead of names
            self._index_endpoints(self._cluster.inventory())
        self._trace_deadline = time.monotonic() + TRACE_SECONDS
        return [self._packet(sample) for sample in samples]

    def _index_endpoints(self, inventory: Inventory) -> None:
        if inventory is not self._inventory:
            self._inventory = inventory
            self._endpoints = _EndpointIndex(inventory.endpoints)

    def _packet(self, sample: DropSample) -> DroppedPacket:
        rule = self._rules[_rule_key(sample)]
        datapath = rule.where.partition(" ")[0]
        sender = self._endpoints.sender(sample, datapath)
        receiver = self._endpoints.receiver(sample, datapath)
        if "_acl" in rule.stage and ENFORCING_STAGE.search(rule.stage):
            rule = self._deciding_acl(sample, rule.stage, sender, receiver) or rule
        return DroppedPacket(
            sample.time,
            sample.node,
            _end_label(sender, sample.source, sample.source_mac),
            _end_label(receiver, sample.destination, sample.destination_mac, sample.destination_port),
            sample.protocol,
            rule.where,
            rule.stage,
            rule.reason,
            rule.text,
            _owner(rule, sender, receiver),
            cookie=sample.flow.cookie,
            datapath=sample.datapath,
            source_address=sample.source,
            destination_address=sample.destination,
            trace_form_line=_trace_form_line(sample, sender),
        )

    def _deciding_acl(
        self, sample: DropSample, stage: str, sender: Endpoint | None, receiver: Endpoint | None
    ) -> DropRule | None:
        """Trace a packet to find its ACL, since from OVN 23.06 one flow drops for all ACLs.

        Returns None if the trace ends elsewhere, or if the time for traces is used up.
        """
        if not sample.trace_protocol:
            return None
        request = _trace_request(sample, sender, receiver)
        key = (sample.datapath, sample.observation_point, request.source, sample.source, sample.destination)
        key_with_port = (*key, request.protocol, request.dst_port)
        if key_with_port not in self._traced_acls and time.monotonic() <= self._trace_deadline:
            self._traced_acls[key_with_port] = None
            with suppress(KoError), background_work():  # the flow that is shared by all ACLs is named instead
                self._traced_acls[key_with_port] = self._trace(request, sample, stage)
        return self._traced_acls.get(key_with_port)

    def _trace(self, request: TraceRequest, sample: DropSample, dropping_stage: str) -> DropRule | None:
        outcome = main_outcome(run_trace(self._cluster, make_plan(self._cluster, request)).explained.trace)
        if outcome is None or outcome.stage is None or outcome.stage.name != dropping_stage:
            return None
        if outcome.decided is None or outcome.decided is outcome.stage:
            return None
        flow = stand_in_flow(outcome.decided.uuid[:8], sample.datapath)
        self._resolver.load([flow])
        return self._resolver.rule_of(flow, sample.node)


def _rule_key(sample: DropSample) -> tuple[str, int, int]:
    return sample.node, sample.datapath, sample.observation_point


def _owner(rule: DropRule, sender: Endpoint | None, receiver: Endpoint | None) -> ObjectRef | None:
    """Return the object behind a rule. Of a rule that all ports share, it is the pod at that port."""
    if rule.reason != "port_security" and SECURITY_GROUP_DENY_ALL not in rule.match:
        return rule.owner
    endpoint = receiver if rule.stage.startswith("ls_out") else sender
    return object_of(endpoint) if endpoint and endpoint.lsp else rule.owner


def _trace_request(sample: DropSample, sender: Endpoint | None, receiver: Endpoint | None) -> TraceRequest:
    """Return the request to simulate a sampled packet. One from outside of the cluster starts at the node."""
    return TraceRequest(
        sender.key if sender else f"node//{sample.node}",
        receiver.key if receiver else sample.destination,
        Protocol(sample.trace_protocol),
        dst_port=sample.destination_port,
        family=6 if ":" in sample.destination else 4,
        src_ip="" if sender and sample.source in sender.ips else sample.source,
        engine="local",
    )


def _end_label(endpoint: Endpoint | None, address: str, mac: str, port: int = 0) -> str:
    if endpoint is None:
        label = f"[{address}]" if port and ":" in address else address or mac
    elif address and address not in endpoint.ips:
        label = f"{endpoint.short_key} ({address})"
    else:
        label = endpoint.short_key
    return f"{label}:{port}" if port else label


def _trace_form_line(sample: DropSample, sender: Endpoint | None) -> str:
    line = f"edit {sender.key} {sample.destination}" if sender else f"only to {sample.destination}"
    if not sample.trace_protocol:
        return line
    return f"{line} {sample.trace_protocol} {sample.destination_port or ''}".rstrip()
