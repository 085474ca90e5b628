"""``python -m tests.lab.differential.history [COUNT] [SEED]``: does ``ko-tui when`` find each change of a connection?

Random histories of a copy of the model: a real ovn-northd computes the flows of changes as Kube-OVN makes them, among
pods that come and go. Each has 200 to 2,000 transactions, of which one to three break or repair a connection; the seed
chooses one of ten kinds. What the connection does after each change is known by a trace at that time.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Sequence
from itertools import cycle
from random import Random
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.what_if.ovn_copy import OvnCopy
from ko_tui.backend.commands.what_if.writers import WRITERS
from ko_tui.backend.commands.when.connection_history import connection_history
from ko_tui.backend.model.database_log.log import DatabaseLog
from ko_tui.backend.model.database_log.past_state import cluster_with_databases
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_request
from ko_tui.backend.paths.trace.request import TraceRequest, parse_words
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.history import read_history
from tests.lab.differential.what_if import Change, Changes
from tests.support.lab.topology import Pod, mac, pod
from tests.support.saved import open_model

RELEASE = (1, 12)
PEERS = "np1.prod.ingress.allow.IPv4.0"


class Known(NamedTuple):
    """A change that turned a connection, and the time in which it was made."""

    began: float
    written: float  # to the northbound database
    ended: float
    works: bool
    text: str


def works(session: Cluster, copy: OvnCopy, request: TraceRequest) -> bool:
    """Whether a connection works now, with its reply."""
    now = cluster_with_databases(session, copy.databases())
    try:
        result = trace_request(now, request)
        return result.explained.arrives and not trace_reply(now, result).failed_reply
    except KoError:
        return False
    finally:
        now.close()


class Traffic:
    """Pods that come and go on the subnet of the others; each second one is a peer of the policy prod/np1."""

    def __init__(self, random: Random) -> None:
        self.random = random
        self.running: list[int] = []
        self.last = 0

    def step(self, to: NorthboundTransaction) -> None:
        if len(self.running) > 5 or (self.running and self.random.random() < 0.4):
            number, how = self.running.pop(self.random.randrange(len(self.running))), "delete"
        else:
            self.last += 1
            self.running.append(self.last)
            number, how = self.last, "insert"
        high, low = divmod(number, 250)
        uuid, ip = f"{number:08x}-0000-4000-8000-000000000000", f"10.16.{1 + high}.{1 + low}"
        if how == "insert":
            address = f"00:00:00:aa:{high:02x}:{low:02x} {ip}"
            ids = [["pod", f"default/job-{number}"], ["ls", "ovn-default"], ["vendor", "kube-ovn"]]
            row = {"name": f"job-{number}.default", "addresses": address, "port_security": address}
            port = {"table": "Logical_Switch_Port", "uuid": uuid, "row": row | {"external_ids": ["map", ids]}}
            to.operations.append({"op": "insert", **port})
        mutate(to, "Logical_Switch", "ovn-default", ["ports", how, ["uuid", uuid]])
        if number % 2:
            mutate(to, "Address_Set", PEERS, ["addresses", how, ip])


def mutate(to: NorthboundTransaction, table: str, name: str, *mutations: list[object]) -> None:
    to.operations.append(
        {"op": "mutate", "table": table, "where": [["name", "==", name]], "mutations": list(mutations)}
    )


class Aimed(NamedTuple):
    """A connection that works, a change that breaks it, and the one that repairs it."""

    words: str
    breaks: Change
    repairs: Change


def aimed(changes: Changes) -> list[Aimed]:
    """Return a change of each of ten kinds."""
    random = changes.random
    names = ("client", "server", "web-0", "web-1")
    source, target = random.sample([pod(f"default/{name}") for name in names], 2)
    pair, routed = f"{source.key} {target.key} tcp 8080", "default/dhcp-pod default/server tcp 80"
    end = random.choice([source, target])

    def port(**row: object) -> Change:
        return Change(f"{end.lsp} {row}", lambda to: to.change("Logical_Switch_Port", {"name": end.lsp}, row))

    def mutated(table: str, name: str, *mutations: list[object]) -> Change:
        return Change(f"{name} {mutations}", lambda to: mutate(to, table, name, *mutations))

    def policy(pod: Pod, direction: str) -> tuple[Change, Change]:
        spec = {"podSelector": {"matchLabels": pod.labels}, "policyTypes": [direction], direction.lower(): []}
        manifest, remove = (
            ObjectManifest("NetworkPolicy", "aimed", "default", spec),
            WRITERS["NetworkPolicy"].delete,
        )
        assert remove is not None
        made = changes._object("NetworkPolicy", manifest.name, manifest.namespace, spec)
        return made, Change(f"delete {manifest.name}", lambda to: remove(changes.session, manifest, to))

    def subnet(**spec: object) -> Change:
        return changes._object("Subnet", "ovn-default", "", {"private": False, "acls": [], **spec})

    def group(port: int) -> Change:
        rule = {"ipVersion": "ipv4", "policy": "allow", "remoteType": "address", "remoteAddress": "0.0.0.0/0"}
        rule |= {"protocol": "tcp", "priority": 1, "portRangeMin": port, "portRangeMax": port}  # type: ignore[dict-item]
        return changes._object("SecurityGroup", "sg1", "", {"ingressRules": [rule]})

    def endpoints(text: str) -> Change:
        vip = "10.96.0.102:80"
        both = ["vips", "delete", vip], ["vips", "insert", ["map", [[vip, text]]]]
        return mutated("Load_Balancer", "cluster-tcp-loadbalancer", *both)

    acl = {
        "direction": "to-lport",
        "priority": 2100,
        "action": "drop",
        "match": f"ip4.dst == {target.ips[0]}",
    }
    route = {"priority": 31500, "match": "ip4.src == 10.17.0.5", "action": "drop"}
    peer = [mutated("Address_Set", PEERS, ["addresses", how, "10.16.0.10"]) for how in ("delete", "insert")]
    own = f"{mac(end.lsp)} {' '.join(end.ips)}"
    return [
        Aimed(pair, *policy(target, "Ingress")),
        Aimed(pair, *policy(source, "Egress")),
        Aimed(pair, subnet(acls=[acl]), subnet()),
        Aimed(pair, port(enabled=False), port(enabled=True)),
        Aimed(pair, port(port_security=["00:00:00:00:00:01 10.16.9.9"]), port(port_security=[own])),
        Aimed(routed, subnet(private=True), subnet()),
        Aimed(
            routed, changes._object("Vpc", "ovn-cluster", "", {"policyRoutes": [route]}), changes._vpc()[1]
        ),
        Aimed("default/client prod/db-0 tcp 5432", group(22), group(5432)),
        Aimed("default/client prod/api-6b9f7 tcp 80", *peer),
        # The saved model's Service has no endpoint, so that the first change repairs it.
        Aimed("default/client svc/default/empty tcp 80", endpoints("10.16.0.11:8080"), endpoints("")),
    ]


def one_history(seed: int, steps: int) -> list[str]:
    """Make a history and ask for it; return what was found wrong."""
    random = Random(seed)
    session = open_model()
    changes, traffic, known = Changes(session, random), Traffic(random), list[Known]()
    kinds = aimed(changes)
    words, *both = kinds[seed % len(kinds)]
    request = parse_words(words.split(), namespace="default")
    places = sorted(random.sample(range(steps), random.randint(1, 3)))
    planned = dict(zip(places, cycle(both), strict=False))
    with OvnCopy(session) as copy:
        did, north = works(session, copy, request), copy.databases()["nb"]
        for number in range(steps):
            change, began = planned.get(number), time.time()
            transaction = NorthboundTransaction(copy.databases()["nb"] if change else north, RELEASE)
            (change.make if change else traffic.step)(transaction)
            copy.transact(transaction.operations)
            ended = time.time()
            if change or random.random() < 0.1:
                copy.settle()
            if change:
                did, did_before = works(session, copy, request), did
                assert did is not did_before, f"seed {seed}: no effect of {change.text}"
                known.append(Known(began - 0.001, ended, time.time(), did, change.text))
        copy.settle()
        count = 0
        for name in ("nb", "sb"):
            with (copy._directory / f"{name}.db").open("rb") as stream:
                history = read_history(stream, name)
            count = count or len(history.transactions)
            session.cache.get(("history", name), lambda known=history: DatabaseLog(known))
    began = time.process_time()
    turns = connection_history(session, request).states[-2::-1]
    seconds = time.process_time() - began
    session.close()
    wrong = []
    if len(turns) != len(known):
        wrong.append(f"{len(turns)} changes found, {len(known)} made")
    for turn, one in zip(turns, known, strict=False):
        if turn.works is not one.works or not one.began <= turn.time <= one.ended:
            wrong.append(f"{turn.text} at {turn.time:.3f}, but {one}")
        elif not any(one.began <= cause.time <= one.written for cause in turn.causes):
            wrong.append(f"no cause of {one}: {turn}")
    print(
        f"seed {seed}: {request.line()}: {count} transactions, {len(known)} changes, {seconds:.1f} s",
        flush=True,
    )
    return [f"seed {seed}: {text}" for text in wrong]


def main(words: Sequence[str]) -> int:
    count, seed = (int(word) for word in (*words, *("50", "1")[len(words) :]))
    wrong = []
    for number in range(seed, seed + count):
        found = one_history(number, Random(number).randint(160, 1380))
        wrong += found
        print(*found, sep="\n", end="\n" if found else "", flush=True)
    print(f"{count} histories, {len(wrong)} wrong")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
