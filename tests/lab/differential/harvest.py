"""Packets that a database's own flows ask for: the constants of their matches, mixed with the ports' addresses.

No knowledge of the cluster is needed, so that each feature which northd writes flows for gets packets that hit them.
"""

import ipaddress
import re
from random import Random
from typing import Any

from ko_tui.ovn.ovsdb.database import Database
from tests.lab.differential.packets import CT, Request

_TERM = re.compile(r'([a-z][a-z0-9_.]*(?:\[[0-9.]+\])?) == (\{[^}]*\}|"[^"]*"|[^\s(){}&|]+)')
_PACKET = ("inport", "arp.", "nd.", "ip", "tcp", "udp", "sctp", "icmp", "eth.", "vlan.", "pkt.mark")
_PROTOCOLS = ("tcp", "udp", "sctp")
_MAC = re.compile(r"(?:[0-9a-f]{2}:){5}[0-9a-f]{2}")


_NETWORK = {"arp": "arp", "ip4": "ip4", "icmp4": "ip4", "ip6": "ip6", "nd": "ip6", "icmp6": "ip6"}
_TRANSPORT = {
    "tcp": "tcp",
    "udp": "udp",
    "sctp": "sctp",
    "icmp4": "icmp",
    "icmp6": "icmp",
    "nd": "icmp",
    "arp": "none",
}


def _one_packet(fields: list[str]) -> bool:
    """Whether one packet can have all the headers that the fields belong to."""
    names = {f.partition(".")[0] for f in fields}
    return all(len({of[n] for n in names if n in of}) < 2 for of in (_NETWORK, _TRANSPORT))


class Harvester:
    """Chooses packets for ``database``, a southbound one."""

    def __init__(self, database: Database, random: Random) -> None:
        self.random = random
        self.names = {
            row["_uuid"]: row["external_ids"].get("name", row["_uuid"])
            for row in database.table("Datapath_Binding").rows()
        }
        self.ports = list(database.table("Port_Binding").rows())
        self.entries = [p for p in self.ports if p["type"] not in ("patch", "l3gateway", "chassisredirect")]
        self.macs = [m for p in self.ports for text in p["mac"] for m in _MAC.findall(text)]
        self.sets = {row["name"]: list(row["addresses"]) for row in database.table("Address_Set").rows()}
        self.stages: dict[str, list[list[tuple[str, str]]]] = {}  # of each flow: what its match compares
        self.seen: dict[str, list[str]] = {}  # the constants that a field is compared with
        for row in database.table("Logical_Flow").rows():
            if terms := self._terms(row["match"]):
                self.stages.setdefault(row["external_ids"].get("stage-name", ""), []).append(terms)
            for field, value in terms:
                known = self.seen.setdefault(field, [])
                if value not in known:
                    known.append(value)

    @staticmethod
    def _terms(match: str) -> list[tuple[str, str]]:
        return [(f, v) for f, v in _TERM.findall(match) if f.startswith(_PACKET) and v[:1] != "^"]

    def request(self) -> Request:
        pick = self.random
        port = pick.choice(self.entries if self.entries and pick.random() < 0.9 else self.ports)
        fields: dict[str, str] = {}
        for _ in range(pick.choice((1, 1, 2, 3))):
            terms = pick.choice(self.stages[pick.choice(list(self.stages))])
            if _one_packet([*fields, *(f for f, _ in terms)]) or pick.random() < 0.05:
                for field, value in terms:
                    fields.setdefault(field, self._one(value))
        asked = fields.pop("inport", "").strip('"')
        if pick.random() < 0.8:  # the port that a flow asks for
            port = next((p for p in self.ports if p["logical_port"] == asked), port)
        self._complete(fields, port)
        flow = " && ".join(
            [f'inport == "{port["logical_port"]}"', *(f"{f} == {v}" for f, v in fields.items())]
        )
        backends = [b for terms in ("ip4.dst", "ip6.dst") for b in self.seen.get(terms, [])]
        backend = self._one(pick.choice(backends)) if backends and pick.random() < 0.1 else ""
        states = tuple(pick.choice(CT) for _ in range(pick.choice((0, 1, 2, 4, 7))))
        if pick.random() < 0.4:
            states = ("new",) * 9  # a connection's first packet, which load balancers and NAT wait for
        named = self.names[port["datapath"]] if pick.random() < 0.9 else None
        return Request(named, flow, states, "" if "/" in backend or "$" in backend else backend,
                       pick.choice((0, 0, 0, 1, 2)))  # fmt: skip

    def _one(self, value: str) -> str:
        """One value that a constant, a set or a network holds."""
        if value.startswith("{"):
            value = self.random.choice(value.strip("{}").split(",")).strip()
        if value.startswith("$"):
            value = self.random.choice(self.sets.get(value[1:]) or ["192.0.2.77"])
        address, slash, _ = value.partition("/")
        if slash and not _MAC.fullmatch(address):
            try:
                network = ipaddress.ip_network(value, strict=False)
            except ValueError:
                return address
            offset = self.random.choice((0, 1, 11, 12, 77))
            return str(network[offset % min(network.num_addresses, 256)])
        return address

    def _any(self, field: str, otherwise: str) -> str:
        known = self.seen.get(field)
        return self._one(self.random.choice(known)) if known and self.random.random() < 0.85 else otherwise

    def _routers(self, port: dict[str, Any]) -> list[str]:
        """The MACs behind the patch ports of a port's datapath."""
        peers = {p["options"].get("peer") for p in self.ports if p["datapath"] == port["datapath"]}
        return [
            m for p in self.ports if p["logical_port"] in peers for t in p["mac"] for m in _MAC.findall(t)
        ]

    def _complete(self, fields: dict[str, str], port: dict[str, Any]) -> None:
        """Add what makes a whole packet of the fields, mostly."""
        pick = self.random
        own = [word for text in port["mac"] for word in text.split()]
        mac = next((w for w in own if _MAC.fullmatch(w)), pick.choice(self.macs))
        v4 = next((w for w in own if "." in w), "10.10.0.99").partition("/")[0]
        v6 = next((w for w in own if ":" in w and not _MAC.fullmatch(w)), "fd10::99").partition("/")[0]
        fields.setdefault("eth.src", mac if pick.random() < 0.95 else pick.choice(self.macs))
        near = [
            m
            for p in self.ports
            if p["datapath"] == port["datapath"]
            for t in p["mac"]
            for m in _MAC.findall(t)
        ]
        routers = self._routers(port)
        ethers = pick.choice((routers or near, routers or near, near, self.macs, ["ff:ff:ff:ff:ff:ff"]))
        fields.setdefault("eth.dst", pick.choice(ethers or ["02:00:00:00:00:01"]))
        if any(f.startswith("arp.") for f in fields):
            for field, value in (("arp.op", pick.choice("12")), ("arp.sha", mac), ("arp.spa", v4),
                                 ("arp.tha", "00:00:00:00:00:00"), ("arp.tpa", self._any("arp.tpa", v4))):  # fmt: skip
                fields.setdefault(field, value)
            return
        if "eth.type" in fields:
            return
        if any(f.startswith("nd.") for f in fields) and pick.random() < 0.9:
            fields |= {
                "icmp6.type": "136" if "nd.tll" in fields else "135",
                "icmp6.code": "0",
                "ip.ttl": "255",
            }
        six = any(f.startswith(("ip6.", "nd.", "icmp6.")) for f in fields)
        if not six and not any(f.startswith(("ip4.", "icmp4.")) for f in fields):
            six = pick.random() < 0.25
        family, source = ("ip6", v6) if six else ("ip4", v4)
        fields.setdefault(
            f"{family}.src", source if pick.random() < 0.9 else self._any(f"{family}.src", source)
        )
        fields.setdefault(f"{family}.dst", self._any(f"{family}.dst", source))
        fields.setdefault("ip.ttl", pick.choice(("64", "64", "64", "64", "255", "1", "0")))
        if any(f.startswith(("tcp.", "udp.", "sctp.", "icmp", "nd.", "ip.proto")) for f in fields):
            return
        protocol = pick.choice((*_PROTOCOLS, "tcp", "icmp"))
        if protocol == "icmp":
            kinds = ("128", "1", "133", "135", "143") if six else ("8", "0", "3", "11")
            fields["icmp6.type" if six else "icmp4.type"] = pick.choice(kinds)
            if six and pick.random() < 0.5:
                fields["icmp6.code"] = "0"
            return
        fields[f"{protocol}.dst"] = self._any(f"{protocol}.dst", "80")
        if pick.random() < 0.5:
            fields[f"{protocol}.src"] = "40000"
