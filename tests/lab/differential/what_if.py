"""Random changes predicted, then made in the lab and checked with real connections.

``python -m tests.lab.differential.what_if [CHANGES] [SEED]``. Needs root, as the lab does.
"""

from __future__ import annotations

import contextlib
import json
import selectors
import socket
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import Any, NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.replicas.replicator import backup_argv
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import NETWORK_POLICIES, SECURITY_GROUPS, VPCS
from ko_tui.backend.commands.what_if.ovn_copy import OvnCopy
from ko_tui.backend.commands.what_if.plan import as_applied
from ko_tui.backend.commands.what_if.trial import kube_ovn_release
from ko_tui.backend.commands.what_if.writers import WRITERS
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.backend.paths.reach.comparison import NetworkComparison, comparable_endpoints, compare
from ko_tui.backend.paths.reach.network_state import NetworkState
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import loads
from tests.support.lab import cluster as lab_cluster
from tests.support.lab import sockets
from tests.support.lab.cluster import Lab
from tests.support.lab.places import NETNS
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import LISTENERS, NODES, PODS, Listener

PORTS = (("TCP", 80), ("TCP", 443), ("TCP", 5432), ("TCP", 8080), ("UDP", 53), ("UDP", 8080))
PROBES = 45  # connections of each kind, concerned and not, that are tried for a change
ATTEMPTS = 4
SECONDS = 0.5


class Probe(NamedTuple):
    """A connection to try: keys of both ends, the address, and what it asks for."""

    source: str
    destination: str
    address: str
    protocol: str
    port: int


class Change(NamedTuple):
    """What is done, to the copy and to the lab: ``make`` gets the northbound contents and returns operations."""

    text: str
    make: Callable[[NorthboundTransaction], None]


@dataclass
class Tally:
    changes: int = 0
    effective: int = 0
    probes: int = 0
    altered: int = 0  # connections that the change broke or allowed
    stale: int = 0  # connections that were right once each node had forgotten what it had cached
    flows: int = 0  # logical flows that the lab's northd made otherwise than the copy's
    wrong: list[str] = field(default_factory=list)


def connected(lab: Lab, probes: Sequence[Probe], seconds: float = SECONDS) -> dict[Probe, bool]:
    """Try all connections at once, and give those that were answered."""
    found = dict.fromkeys(probes, False)
    with selectors.DefaultSelector() as selector, contextlib.ExitStack() as stack:
        for probe in probes:
            family = socket.AF_INET6 if ":" in probe.address else socket.AF_INET
            kind = socket.SOCK_STREAM if probe.protocol == "TCP" else socket.SOCK_DGRAM
            namespace = NETNS / lab.netns(probe.source.removeprefix("node/"))
            own = stack.enter_context(sockets.inside(namespace, lambda f=family, k=kind: socket.socket(f, k)))  # type: ignore[misc]
            own.setblocking(False)
            with contextlib.suppress(OSError):
                error = own.connect_ex((probe.address, probe.port))
                if probe.protocol == "UDP" and not error:
                    own.send(b"?")
                selector.register(
                    own, selectors.EVENT_WRITE if probe.protocol == "TCP" else selectors.EVENT_READ, probe
                )
        deadline = time.monotonic() + seconds
        while selector.get_map() and (left := deadline - time.monotonic()) > 0:
            for key, _ in selector.select(left):
                made: Any = key.fileobj
                error = made.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
                if not error and key.data.protocol == "UDP":
                    with contextlib.suppress(OSError):
                        error = not made.recv(100)
                found[key.data] = not error
                selector.unregister(made)
    return found


def settled(lab: Lab, probes: Sequence[Probe], expected: dict[Probe, bool]) -> dict[Probe, bool]:
    """Try connections, and those that are not as expected again: a busy machine is late, and tunnels learn."""
    found = connected(lab, probes)
    for attempt in range(1, ATTEMPTS):
        odd = [probe for probe in probes if found[probe] is not expected[probe]]
        if not odd:
            break
        found |= connected(lab, odd, SECONDS * 2**attempt)
    return found


def _flows(southbound: Database) -> set[tuple[object, ...]]:
    """Return the logical flows without their UUIDs and datapaths."""
    columns = ("pipeline", "table_id", "priority", "match", "actions")
    return {tuple(map(row.get, columns)) for row in southbound.table("Logical_Flow").rows(columns)}


class Changes:
    """Random changes, each followed by the one that takes it back."""

    def __init__(self, session: Cluster, random: Random) -> None:
        self.session = session
        self.random = random
        self.back: Change | None = None
        self._number = 0

    def next(self) -> Change:
        if self.back is not None:
            change, self.back = self.back, None
            return change
        self._number += 1
        makers = (
            self._policy,
            self._policy,
            self._policy,
            self._subnet,
            self._vpc,
            self._group,
            self._acl,
            self._port,
        )
        change, self.back = self.random.choice(makers)()
        return change

    def _object(self, kind: str, name: str, namespace: str, spec: dict[str, Any]) -> Change:
        manifest = as_applied(self.session, ObjectManifest(kind, name, namespace, spec))
        put = WRITERS[kind].put
        return Change(f"{kind} {name} {json.dumps(spec)}", lambda to: put(self.session, manifest, to))

    def _selector(self) -> dict[str, Any]:
        labels = [{}, {"app": "web"}, {"app": "server"}, {"role": "client"}, {"app": "api"}, {"app": "db"}]
        return {"matchLabels": self.random.choice(labels)}

    def _peer(self) -> dict[str, Any]:
        if self.random.random() < 0.3:
            cidr = self.random.choice(
                ["10.16.0.0/28", "10.16.0.0/16", "10.16.0.12/32", "fd00:10:16::/124", "0.0.0.0/0"]
            )
            return {
                "ipBlock": {"cidr": cidr, **({"except": ["10.16.0.8/30"]} if cidr == "10.16.0.0/28" else {})}
            }
        peer = {"podSelector": self._selector()}
        if self.random.random() < 0.6:
            names = self.random.choice([["default"], ["prod", "kube-system"], ["default", "prod", "vpc2"]])
            key = "kubernetes.io/metadata.name"
            peer["namespaceSelector"] = {
                "matchExpressions": [{"key": key, "operator": "In", "values": names}]
            }
        return peer

    def _rule(self, peers: str) -> dict[str, Any]:
        rule: dict[str, Any] = {peers: [self._peer() for _ in range(self.random.randint(0, 2))]}
        if self.random.random() < 0.6:
            protocol, port = self.random.choice(PORTS)
            rule["ports"] = [{"protocol": protocol, "port": port}]
            if self.random.random() < 0.3:
                rule["ports"][0]["endPort"] = port + 400
        return rule

    def _policy(self) -> tuple[Change, Change]:
        namespace = self.random.choice(["default", "default", "prod", "kube-system"])
        spec: dict[str, Any] = {"podSelector": self._selector(), "policyTypes": []}
        for way, peers in (("ingress", "from"), ("egress", "to")):
            if self.random.random() < 0.6 or (way == "egress" and not spec["policyTypes"]):
                spec["policyTypes"].append(way.capitalize())
                spec[way] = [self._rule(peers) for _ in range(self.random.randint(0, 2))]
        manifest = ObjectManifest("NetworkPolicy", f"random-{self._number}", namespace, spec)
        remove = WRITERS["NetworkPolicy"].delete
        assert remove is not None
        return (
            self._object("NetworkPolicy", manifest.name, namespace, spec),
            Change(f"delete {manifest.key}", lambda to: remove(self.session, manifest, to)),
        )

    def _subnet(self) -> tuple[Change, Change]:
        name = self.random.choice(["ovn-default", "dhcp-net", "vpc2-net"])
        spec: dict[str, Any] = {}
        if self.random.random() < 0.5:
            allowed = self.random.sample(
                ["10.16.0.0/16", "10.17.0.0/16", "10.20.0.0/16"], self.random.randint(0, 2)
            )
            spec = {"private": True, "allowSubnets": allowed}
        else:
            pod = self.random.choice([pod for pod in PODS if pod.real])
            match = self.random.choice(
                ["ip4.src == {}", "ip4.dst == {} && tcp", "ip4.dst == {} && tcp.dst == 8080"]
            )
            direction = self.random.choice(["to-lport", "from-lport"])
            acl = {
                "direction": direction,
                "priority": 2100,
                "match": match.format(pod.ips[0]),
                "action": "drop",
            }
            spec = {"acls": [acl], "allowEWTraffic": self.random.random() < 0.3}
        plain = {"private": False, "allowSubnets": [], "acls": [], "allowEWTraffic": False}
        return self._object("Subnet", name, "", spec), self._object("Subnet", name, "", plain)

    def _vpc(self) -> tuple[Change, Change]:
        """Routes, which are put into the router and taken out again."""
        one, other = self.random.sample([pod for pod in PODS if pod.real], 2)
        match = self.random.choice(
            [
                f"ip4.dst == {one.ips[0]}",
                f"ip4.src == {one.ips[0]} && ip4.dst == {other.ips[0]}",
                "ip4.dst == 10.17.0.0/16",
            ]
        )
        action = self.random.choice(["drop", "drop", "allow"])
        route = {"priority": 31500, "match": match, "action": action}

        def remove(to: NorthboundTransaction) -> None:
            (router,) = to.database.find("Logical_Router", ("_uuid", "policies"), record="ovn-cluster")
            kept = [
                ("uuid", str(row["_uuid"]))
                for row in to.database.table("Logical_Router_Policy").rows()
                if row["_uuid"] in router["policies"] and row["priority"] != 31500
            ]
            to.change("Logical_Router", {"_uuid": str(router["_uuid"])}, {"policies": kept})

        routes = self.session.source.get(VPCS, "", "ovn-cluster").spec.get("policyRoutes", ())
        return (
            self._object("Vpc", "ovn-cluster", "", {"policyRoutes": [*routes, route]}),
            Change("remove the policy route", remove),
        )

    def _group(self) -> tuple[Change, Change]:
        rule = {"ipVersion": "ipv4", "policy": "allow", "remoteType": "address", "priority": 1}
        remotes = ["0.0.0.0/0", "10.16.0.0/16", "10.16.0.8/29", "10.16.0.12"]

        def some() -> list[dict[str, Any]]:
            return [
                {**rule, "remoteAddress": self.random.choice(remotes), "protocol": "all"}
                if self.random.random() < 0.4
                else {
                    **rule, "remoteAddress": self.random.choice(remotes), "protocol": "tcp",
                    "portRangeMin": 80, "portRangeMax": self.random.choice([80, 443, 8080]),
                    "policy": self.random.choice(["allow", "drop"]), "priority": 2 + number,
                }
                for number in range(self.random.randint(0, 2))
            ]  # fmt: skip

        spec = {"ingressRules": some(), "egressRules": some()}
        before = dict(
            next(one.spec for one in self.session.source.list(SECURITY_GROUPS).items if one.name == "sg1")
        )
        return self._object("SecurityGroup", "sg1", "", spec), self._object(
            "SecurityGroup", "sg1", "", before
        )

    def _acl(self) -> tuple[Change, Change]:
        """ACLs of an existing policy's port group, taken off and put back."""

        def swap(to: NorthboundTransaction, *, empty: bool) -> None:
            if empty:
                to.change("Port_Group", {"name": "np1.prod"}, {"acls": []})
                return
            (policy,) = self.session.source.list(NETWORK_POLICIES).items
            manifest = ObjectManifest("NetworkPolicy", policy.name, policy.namespace, policy.spec)
            WRITERS["NetworkPolicy"].put(self.session, manifest, to)

        return (
            Change("np1 without rules", lambda to: swap(to, empty=True)),
            Change("np1 with its rules", lambda to: swap(to, empty=False)),
        )

    def _port(self) -> tuple[Change, Change]:
        pod = self.random.choice([pod for pod in PODS if pod.real])

        def enable(enabled: bool) -> Callable[[NorthboundTransaction], None]:
            return lambda to: to.change("Logical_Switch_Port", {"name": pod.lsp}, {"enabled": enabled})

        return Change(f"disable {pod.lsp}", enable(False)), Change(f"enable {pod.lsp}", enable(True))


class Judge:
    """Predicts changes of a lab, makes them, and compares."""

    def __init__(self, lab: RunningLab, session: Cluster, random: Random) -> None:
        self.lab, self.cluster, self.session, self.random = lab, lab.cluster, session, random
        self.tally = Tally()
        self.state: NetworkState | None = None
        real = {pod.key for pod in PODS if pod.real}
        ends = comparable_endpoints(session.inventory().endpoints)
        self.sources = [
            end for end in ends if end.kind == "node" or (end.key in real and end.kind != "attachment")
        ]
        self.everything = [
            Probe(source.key, end.key, ip, protocol, port)
            for source in self.sources
            for end in self.sources
            if end.kind != "node" and end is not source and end.vpc == source.vpc
            for ip in end.ips
            if source.ip(6 if ":" in ip else 4)
            for protocol, port in PORTS
        ]

    def one(self, change: Change) -> None:
        effects = self._effects(self._predict(change))
        concerned = [probe for probe in self.everything if probe in effects]
        others = [probe for probe in self.everything if probe not in effects]
        probes = [
            *self.random.sample(concerned, min(PROBES, len(concerned))),
            *self.random.sample(others, min(PROBES, len(others))),
        ]
        # What the prediction does not name stays as it is.
        before = settled(self.cluster, probes, {p: effects.get(p) == "lost" for p in probes})
        self._in_lab(change)
        after = settled(
            self.cluster, probes, {p: effects[p] == "gained" if p in effects else before[p] for p in probes}
        )
        seen = {(True, False): "lost", (False, True): "gained"}
        tally = self.tally
        tally.changes += 1
        tally.effective += bool(effects)
        tally.probes += len(probes)
        tally.altered += sum((before[probe], after[probe]) in seen for probe in probes)
        odd = [probe for probe in probes if seen.get((before[probe], after[probe])) != effects.get(probe)]
        if not odd:
            return
        tally.flows += self._count_flows()
        self._recompute()
        again = settled(self.cluster, odd, {probe: not after[probe] for probe in odd})
        for probe in odd:
            fate = seen.get((before[probe], again[probe]))
            if fate == effects.get(probe):
                tally.stale += 1
            else:
                tally.wrong.append(f"{change.text}: {probe}: predicted {effects.get(probe)}, in truth {fate}")

    def _recompute(self) -> None:
        """Make every node forget what it has cached: a userspace datapath sometimes keeps an old verdict."""
        for node in NODES:
            place = self.cluster.node_place(node.name)
            place.run("ovn-appctl", "-t", "ovn-controller", "inc-engine/recompute")
            place.run("ovs-appctl", "revalidator/purge")
            place.run("ovs-appctl", "dpctl/flush-conntrack")
        self.cluster.sync(120)

    def _count_flows(self) -> int:
        """Return how many flows of the lab are not as predicted."""
        assert self.state is not None
        place = self.cluster.central_place(self.cluster.leader("sb"))
        contents = loads(place.run(*backup_argv("sb")).stdout.encode(), "sb")
        return len(_flows(contents) ^ _flows(self.state.simulator.southbound.database))

    def _predict(self, change: Change) -> NetworkComparison:
        """Do as ``try_change`` does, but keep the last state: it is the next one's to begin with."""
        inventory = self.session.inventory()
        self.session.database("nb", max_age=0)  # the last change is newer than the cached copies
        self.session.database("sb", max_age=0)
        with OvnCopy(self.session) as copy:
            if self.state is None:
                self.state = NetworkState(self.session, inventory, copy.databases())
            self._in_copy(copy, change)
            after = NetworkState(self.session, inventory, copy.databases())
        before, self.state = self.state, after
        result = compare(before, after, comparable_endpoints(inventory.endpoints))
        before.close()
        return result

    def _effects(self, result: NetworkComparison) -> dict[Probe, str]:
        """Return what is predicted for each probe that changes."""
        found: dict[tuple[str, str], list[tuple[str, Any]]] = {}
        for effect in result.effects:
            for source in effect.sources:
                for end in effect.destinations:
                    found.setdefault((source.key, end.key), []).append((effect.kind, effect.traffic))

        def fate(probe: Probe) -> str:
            family, protocol = 6 if ":" in probe.address else 4, probe.protocol.lower()
            for kind, traffic in found.get((probe.source, probe.destination), ()):
                if any(
                    (r.family, r.protocol) == (family, protocol) and r.low <= probe.port <= r.high
                    for r in traffic
                ):
                    return kind
            return ""

        return {probe: kind for probe in self.everything if (kind := fate(probe))}

    def _in_copy(self, copy: OvnCopy, change: Change) -> None:
        transaction = NorthboundTransaction(copy.databases()["nb"], kube_ovn_release(self.session))
        change.make(transaction)
        copy.transact(transaction.operations)
        copy.settle()

    def _in_lab(self, change: Change) -> None:
        place = self.cluster.central_place(self.cluster.leader("nb"))
        contents = place.run(*backup_argv("nb")).stdout
        transaction = NorthboundTransaction(loads(contents.encode(), "nb"), kube_ovn_release(self.session))
        change.make(transaction)
        words = json.dumps(["OVN_Northbound", *transaction.operations])
        answer = place.run("ovsdb-client", "transact", "unix:/var/run/ovn/ovnnb_db.sock", words).stdout
        assert '"error"' not in answer, (change.text, answer)
        self.cluster.sync(120)


def main(words: Sequence[str]) -> int:
    count, seed = (int(word) for word in (*words, *("200", "1")[len(words) :]))
    random = Random(seed)
    served = {(each.pod, each.protocol, each.port) for each in LISTENERS}
    more = [Listener(p.key, protocol, port) for p in PODS if p.real for protocol, port in PORTS]  # type: ignore[arg-type]
    lab_cluster.LISTENERS = (
        *LISTENERS,
        *(each for each in more if (each.pod, each.protocol, each.port) not in served),
    )
    with RunningLab() as lab:
        session = open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin"))
        judge, changes = Judge(lab, session, random), Changes(session, random)
        for _ in range(count):
            change = changes.next()
            began = time.monotonic()
            judge.one(change)
            t = judge.tally
            print(
                f"{t.changes} changes ({t.effective} with effect), {t.probes} connections tried, {t.altered} altered, "
                f"{len(t.wrong)} wrong, {t.stale} stale, {t.flows} other flows, {time.monotonic() - began:.1f} s: "
                f"{change.text[:160]}",
                flush=True,
            )
            for line in t.wrong[-5:]:
                print(f"  {line}", flush=True)
        session.close()
    return 1 if judge.tally.wrong else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
