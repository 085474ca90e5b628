"""Packets."""

from __future__ import annotations

import time
from collections.abc import Hashable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from msgspec import Struct

from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.inventory import Inventory
from ko_tui.backend.drops.counters import (
    CARRIED_OUT,
    DENY_ALL,
    LOG_TO_PHY,
    OWN,
    ROUTINE,
    Rule,
    Rules,
)
from ko_tui.backend.trace.plan import make_plan
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.trace.run import run_trace
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.objects import object_json, owner_label, port_object
from ko_tui.ovn.explain.to_json import fields_of
from ko_tui.ovn.explain.verdict import main_outcome
from ko_tui.ovn.output.dump_flows import OpenFlow
from ko_tui.ovn.packet import IP_PROTOCOLS, Protocol
from ko_tui.util.escaping import utc_time

TRACE_SECONDS = 1.5  # for the traces of packets that arrived together
_PROTOCOLS = {1: "icmp", 2: "igmp", 6: "tcp", 17: "udp", 58: "icmp6", 132: "sctp"}
_ETHERTYPES = {0x0806: "arp", 0x88CC: "lldp", 0x86DD: "ipv6", 0x0800: "ip"}
_MOST_TABLES = 256  # an observation point below is a table's number


class Sample(Struct, frozen=True):
    """One record. ``fields`` are named in ``ovn.output.ipfix``; ``time`` in seconds since the epoch."""

    node: str
    time: float
    datapath: int
    fields: Mapping[str, Any]

    @property
    def rule(self) -> int:
        """The cookie of the flow that dropped it."""
        return int(self.fields.get("observation_point_id") or 0)


class DroppedPacket(Struct, frozen=True):
    """``source`` and ``destination``: a pod, VM, node or Service with its port where there is one, else an address."""

    time: float
    node: str
    source: str
    destination: str
    protocol: str
    where: str
    stage: str
    reason: str
    rule: str
    owner: ObjectRef | None
    cookie: str
    datapath: int = 0  # its tunnel key
    addresses: tuple[str, str] = ("", "")
    question: str = ""  # the packet for the trace form: ``edit default/client 10.16.0.5 tcp 80``

    @property
    def routine(self) -> bool:
        """Whether every network drops such packets."""
        return self.reason in ROUTINE

    @property
    def dropped_by(self) -> str:
        """Return the rule, with its object when the rule does not name it."""
        behind = owner_label(self.owner)
        if not behind or behind.rpartition(" ")[2] in self.rule:
            return self.rule
        return tr("{rule} ({object})", rule=self.rule, object=behind)

    def to_json(self) -> dict[str, Any]:
        return {
            "time": utc_time(self.time),
            "node": self.node,
            "from": self.source,
            "to": self.destination,
            "protocol": self.protocol,
            "source_address": self.addresses[0],
            "destination_address": self.addresses[1],
            **fields_of(self, "where stage reason rule"),
            "object": object_json(self.owner),
            "uuid": self.cookie,
        }


class PacketNames:
    """Gives samples their names: the ends from the inventory, the rules as the drop counters have them."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._rules = Rules(cluster)
        self._known: dict[tuple[str, int, int], Rule] = {}
        self._traced: dict[Hashable, Rule | None] = {}
        self._until = 0.0  # no trace begins after this
        self._inventory: Inventory | None = None
        self._by_mac: dict[str, Endpoint] = {}
        self._by_ip: dict[str, list[Endpoint]] = {}

    def name(self, samples: Sequence[Sample]) -> list[DroppedPacket]:
        """Return the packets of these samples. Raises the errors of the source."""
        if not samples:
            return []
        new = {
            (s.node, s.datapath, s.rule): s
            for s in samples
            if (s.node, s.datapath, s.rule) not in self._known
        }
        if new:
            flows = {key: _flow_of(sample) for key, sample in new.items()}
            self._rules.learn(flows.values())
            self._known |= {key: self._rules.of(flow, key[0]) for key, flow in flows.items()}
        self._read_inventory()
        self._until = time.monotonic() + TRACE_SECONDS
        return [self._packet(sample) for sample in samples]

    def _read_inventory(self) -> None:
        try:
            inventory = self._cluster.inventory()
        except KoError:
            return  # addresses will do
        if inventory is self._inventory:
            return
        self._inventory = inventory
        self._by_mac = {}
        self._by_ip = {}
        for end in inventory.endpoints:
            if end.mac:
                self._by_mac[end.mac] = end
            for ip in end.ips:
                self._by_ip.setdefault(ip, []).append(end)

    def _packet(self, sample: Sample) -> DroppedPacket:
        record = sample.fields
        rule = self._known[sample.node, sample.datapath, sample.rule]
        addresses = (str(record.get("src_addr", "")), str(record.get("dst_addr", "")))
        sender = self._by_mac.get(str(record.get("src_mac"))) or self._at(addresses[0], rule.where)
        receiver = self._at(addresses[1], rule.where) or self._by_mac.get(str(record.get("dst_mac")))
        if "_acl" in rule.stage and CARRIED_OUT.search(rule.stage):
            rule = self._decided(sample, rule.stage, sender, receiver) or rule
        owner = rule.owner
        if rule.reason == "port_security" or DENY_ALL in rule.match:  # one rule for all ports
            port = receiver if rule.stage.startswith("ls_out") else sender
            owner = port_object(port.lsp) if port is not None and port.lsp else owner
        return DroppedPacket(
            sample.time,
            sample.node,
            _end(sender, addresses[0], record.get("src_mac"), 0),
            _end(receiver, addresses[1], record.get("dst_mac"), int(record.get("dst_port") or 0)),
            _protocol(record),
            rule.where,
            rule.stage,
            rule.reason,
            rule.text,
            owner,
            _flow_of(sample).cookie,
            sample.datapath,
            addresses,
            _question(sender, addresses[1], record),
        )

    def _decided(
        self, sample: Sample, stage: str, sender: Endpoint | None, receiver: Endpoint | None
    ) -> Rule | None:
        """Return the ACL behind a drop: since OVN 23.06 one flow drops for all of them. A trace of the packet tells.

        A packet from outside is traced from the node. None when the trace ends elsewhere, or there was no time for it.
        """
        record = sample.fields
        source = str(record.get("src_addr", ""))
        address = str(record.get("dst_addr", ""))
        protocol = _protocol(record).replace("icmp6", "icmp")
        port = int(record.get("dst_port") or 0)
        start = sender.key if sender is not None else f"node//{sample.node}"
        key = (sample.datapath, sample.rule, start, source, address, protocol, port)
        if key not in self._traced:
            if protocol not in IP_PROTOCOLS or time.monotonic() > self._until:
                return None
            request = TraceRequest(
                start,
                receiver.key if receiver is not None else address,
                Protocol(protocol),
                dst_port=port,
                family=6 if ":" in address else 4,
                src_ip=source if sender is None or source not in sender.ips else "",
                engine="local",
            )
            self._traced[key] = None
            with suppress(KoError), background_work():
                self._traced[key] = self._trace(request, sample, stage)
        return self._traced[key]

    def _trace(self, request: TraceRequest, sample: Sample, dropped_in: str) -> Rule | None:
        explained = run_trace(self._cluster, make_plan(self._cluster, request)).explained
        outcome = main_outcome(explained.trace)
        if outcome is None or outcome.stage is None or outcome.stage.name != dropped_in:
            return None
        stage = outcome.decided
        if stage is None or stage is outcome.stage:
            return None
        flow = OpenFlow("", stage.uuid[:8], 0, 0, f"metadata={sample.datapath:#x}", "drop")
        self._rules.learn([flow])
        return self._rules.of(flow, sample.node)

    def _at(self, address: str, where: str) -> Endpoint | None:
        """Return who has an address in the switch or router that dropped the packet; VPCs may use the same ones."""
        found = self._by_ip.get(address, [])
        place = where.partition(" ")[0]
        near = [end for end in found if place in (end.switch, end.vpc)]
        return near[0] if near else found[0] if len(found) == 1 else None


def _flow_of(sample: Sample) -> OpenFlow:
    """Return the flow that dropped a packet, as far as its sample tells."""
    if sample.rule < _MOST_TABLES:
        # Within the pipeline, and with the last flow behind the tunnels kept out, only copies to the sender are left.
        match = "reg14=0x0,reg15=0x0" if 0 < sample.rule < LOG_TO_PHY else ""
        return OpenFlow("", OWN, sample.rule, 0, match, "drop")
    return OpenFlow("", f"{sample.rule:08x}", 0, 0, f"metadata={sample.datapath:#x}", "drop")


def _end(end: Endpoint | None, address: str, mac: object, port: int) -> str:
    name = end.short_key if end is not None else address or str(mac or "")
    if end is not None and address and address not in end.ips:
        name = f"{name} ({address})"
    if not port:
        return name
    return f"[{name}]:{port}" if end is None and ":" in address else f"{name}:{port}"


def _question(sender: Endpoint | None, address: str, record: Mapping[str, Any]) -> str:
    protocol = _protocol(record).removesuffix("6")
    port = int(record.get("dst_port") or 0)
    served = f" {protocol} {port or ''}".rstrip() if protocol in IP_PROTOCOLS else ""
    return f"edit {sender.key} {address}{served}" if sender is not None else f"only to {address}{served}"


def _protocol(record: Mapping[str, Any]) -> str:
    if (number := record.get("proto")) is not None:
        return _PROTOCOLS.get(number, f"ip proto {number}")
    kind = int(record.get("ethertype") or 0)
    return _ETHERTYPES.get(kind, f"{kind:#06x}")
