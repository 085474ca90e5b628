"""``python -m tests.lab.differential.repairs [N] [SEED]``.

N faults made by Kubernetes objects in the lab, and the repairs.

For each, a real connection that the fault breaks is chosen. The first repair that ``ko-tui fix`` offers is applied, and
must mend this connection; of the others exactly those may change that it names.
"""

from __future__ import annotations

import io
import json
import os
import shlex
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from copy import deepcopy
from functools import partial
from itertools import product
from random import Random
from typing import Any

import yaml

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kinds.registry import OVN_NAT_KINDS
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.fix.repairs import Repair, find_repairs
from ko_tui.backend.commands.what_if.database_copy import copy_database
from ko_tui.backend.commands.what_if.ovn_copy import OvnCopy
from ko_tui.backend.commands.what_if.trial import prepare_change
from ko_tui.backend.model.names.kinds import LAST_APPLIED
from ko_tui.backend.network.writers.manifests import ObjectManifest, read_manifests
from ko_tui.backend.paths.reach.network_state import LOST
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import loads
from tests.support.lab.places import LabFailed
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import EIP, EXTERNAL_GATEWAY, LISTENERS, NAT_POLICY_ROUTES, PODS, SERVICES
from tests.unit.made_faults import (
    HALF_PEERED,
    NO_SNAT,
    NO_WAY_OUT,
    OTHER_PORT,
    TO_BLUE,
    Fault,
    mistyped_fip,
    overlaid,
)

Pair = tuple[str, str, int]  # sender, receiver, port
SECONDS = 0.4  # within which a server of the lab responds
CHOSEN = [pod for pod in PODS if pod.real and pod.subnet in ("ovn-default", "dhcp-net") and pod.kind != "vm"]
SERVED = [(one.pod, one.port) for one in LISTENERS if one.protocol == "TCP"]
SERVICE = ("svc/default/web", 80)
FAR = "198.51.100.7"  # the gateway outside has it too
OUT = ("default/dhcp-pod", FAR, 0)  # a ping
ALWAYS = (
    OUT,
    (EXTERNAL_GATEWAY, EIP, 8080),
    ("default/client", "prod/api-6b9f7", 80),
    ("default/dhcp-pod", "default/client", 8080),
)
WORLD = ("0.0.0.0/0", f"{FAR}/32")
KINDS = ("NetworkPolicy", "Subnet", "SecurityGroup", "Vpc", "Service", "Pod", "OvnEip", *OVN_NAT_KINDS)


class LabDatabase(OvnCopy):
    """The lab's own northbound database, changed as a copy would be: the lab has no kube-ovn-controller."""

    def __init__(self, lab: RunningLab, session: Cluster) -> None:
        super().__init__(session)
        self.lab = lab

    def database(self, name: Any) -> Database:
        self._cluster.database(name, max_age=0)  # each transaction builds on the one before it
        content = io.BytesIO()
        copy_database(self._cluster, name, content)
        return loads(content.getvalue(), name)

    def settle(self) -> None:
        self.lab.cluster.sync(120)

    def _transact(self, parameters: list[Any]) -> list[Any]:
        place = self.lab.cluster.central_place(self.lab.cluster.leader("nb"))
        words = ("ovsdb-client", "transact", "unix:/var/run/ovn/ovnnb_db.sock", json.dumps(parameters))
        found: list[Any] = json.loads(place.run(*words).stdout)
        return found


def random_fault(random: Random) -> tuple[str, Fault]:
    """Return the name of a kind of fault, and one that breaks some connections."""
    pod, (served, port) = random.choice(CHOSEN), random.choice(SERVED)
    pod = random.choice([pod, next(one for one in PODS if one.key == served)])
    selector = {"matchLabels": dict([random.choice(list(pod.labels.items()))])} if pod.labels else {}
    other = {"podSelector": {"matchLabels": {"app": random.choice(["web", "server", "none"])}}}
    way, side = random.choice([("ingress", "from"), ("egress", "to")])
    rules: list[Any] = random.choice([[], [{side: [other]}], [{side: [other], "ports": [{"port": port}]}]])
    drop = {"priority": random.randrange(1100, 1900), "action": "drop", "match": f"tcp.dst == {port}"}
    acl = {"direction": random.choice(["to-lport", "from-lport"]), **drop}
    route = {**drop, "priority": random.randrange(31100, 31900), "match": f"ip4.dst == {pod.ips[0]}"}
    policy = {"podSelector": selector, "policyTypes": [way.title()], way: rules}
    labels = random.choice([{"app": "wbe"}, {"ap": "web"}, {"app": "web", "tier": "front"}])
    group = {"ovn.kubernetes.io/security_groups": "sg1", "ovn.kubernetes.io/port_security": "true"}
    faults = {
        "NetworkPolicy": applied("NetworkPolicy", {"name": "fault", "namespace": pod.namespace}, **policy),
        "private subnet": applied("Subnet", {"name": pod.subnet}, private=True),
        "subnet ACL": applied("Subnet", {"name": pod.subnet}, acls=[acl]),
        "SecurityGroup": applied("SecurityGroup", {"name": "sg1"}, ingressRules=[], egressRules=[]),
        "policy route": applied("Vpc", {"name": "ovn-cluster"}, policyRoutes=[*NAT_POLICY_ROUTES, route]),
        "selector": edited_service(selector=labels),
        "Service port": edited_service(ports=[{"port": 81, "targetPort": 8080}]),
        "label": applied("Pod", {"name": "client", "labels": {"role": "guest"}}),
        "annotation": applied("Pod", {"name": pod.name, "namespace": pod.namespace, "annotations": group}),
        "peering": random.choice([TO_BLUE, HALF_PEERED]),
        "route out": NO_WAY_OUT,
        "SNAT": NO_SNAT,
        "DNAT": OTHER_PORT,
        "FIP": mistyped_fip(random.choice(["ovnEip", "ipName"])),
    }
    return random.choice([*faults.items()])


def applied(kind: str, metadata: dict[str, Any], **spec: Any) -> Fault:
    """Return the fault that one object makes."""
    return Fault(json.dumps({"kind": kind, "metadata": metadata, "spec": spec}))


def edited_service(**spec: Any) -> Fault:
    """Return the fault that replaces fields of the Service web. ``kubectl apply`` removes only what it applied."""
    web = next(one for one in SERVICES if one.name == "web")
    old = {"selector": web.selector, "ports": [{"port": one.port} for one in web.ports]}
    last = json.dumps({"spec": {name: old[name] for name in spec}})
    metadata = {"name": web.name, "namespace": web.namespace}
    item = {"kind": "Service", "metadata": {**metadata, "annotations": {LAST_APPLIED: last}}}
    return applied("Service", metadata, **spec)._replace(objects=json.dumps([item]))


def _put_back(old: dict[str, Any], item: dict[str, Any]) -> None:
    version = item["metadata"]["resourceVersion"]
    item |= deepcopy(old)
    item["metadata"]["resourceVersion"] = version


class Trial:
    """One lab, and the faults that were made in it."""

    def __init__(self, lab: RunningLab, session: Cluster) -> None:
        self.lab, self.session = lab, session
        self.database = LabDatabase(lab, session)
        lab.cluster.run_outside("ip", "address", "replace", f"{FAR}/32", "dev", "lo")

    def connected(self, pairs: Sequence[Pair]) -> dict[Pair, bool]:
        """Return whether real connections are made; of a Service several, since each goes to one of its endpoints."""
        address = {pod.key: pod.ips[0] for pod in PODS if pod.ips}
        address |= {f"svc/{one.namespace}/{one.name}": one.ips[0] for one in SERVICES} | {EIP: EIP}

        def works(source: str, destination: str, port: int) -> bool:
            if not port:
                return self.lab.cluster.ping(source, destination, attempts=1)
            source = "gateway" if source == EXTERNAL_GATEWAY else source
            times = range(20 if (destination, port) == SERVICE else 1)
            return all(
                self.lab.cluster.ask(source, address[destination], port, seconds=SECONDS) for _ in times
            )

        with ThreadPoolExecutor(8) as pool:
            return dict(zip(pairs, pool.map(lambda pair: works(*pair), pairs), strict=True))

    def surely(self, expected: Mapping[Pair, bool]) -> dict[Pair, bool]:
        """Return whether real connections are made. A busy machine is late: unexpected failures are tried again."""
        found = self.connected([*expected])
        for _ in range(2):
            found |= self.connected([pair for pair in found if expected[pair] and not found[pair]])
        return found

    @contextmanager
    def restored(self) -> Iterator[None]:
        """Undo everything at the end."""
        before = self.database.databases()["nb"]
        store, kinds = self.lab.server.store, self.lab.server.catalogue
        present = {kind: store.all(kinds.of(kind))[0] for kind in KINDS}
        yield
        self.database.restore(before)
        for kind, entries in present.items():
            known = {(entry.namespace, entry.name): entry.object for entry in entries}
            for entry in store.all(kinds.of(kind))[0]:
                old, now = known.get((entry.namespace, entry.name)), entry.object
                if old is None:
                    store.delete(kinds.of(kind), entry.namespace, entry.name)
                elif old != now:
                    self.lab.patch(kind, entry.name, entry.namespace, partial(_put_back, old))
                known.pop((entry.namespace, entry.name), None)
            for old in known.values():
                store.create(kinds.of(kind), {**old, "metadata": {"name": old["metadata"]["name"]}})
                self.lab.patch(kind, old["metadata"]["name"], "", partial(_put_back, old))
        self.settle()

    def settle(self) -> None:
        self.database.settle()
        # An EIP has the MAC address of its pod with an OvnFip, and that of the router with other rules.
        self.lab.cluster.run_outside("ip", "neigh", "flush", "to", EIP)
        self.session.cache.forget()

    def save(self, item: dict[str, Any], merge: Callable[[Any, Any], dict[str, Any]]) -> None:
        """Create, change or delete an object of the API."""
        store, kind = self.lab.server.store, self.lab.server.catalogue.of(item["kind"])
        name, namespace = item["metadata"]["name"], item["metadata"].get("namespace", "")
        if item.get("deleted"):
            store.delete(kind, namespace, name)
        elif any((one.namespace, one.name) == (namespace, name) for one in store.all(kind)[0]):
            self.lab.patch(item["kind"], name, namespace, lambda old: old.update(merge(old, item)))
        else:
            store.create(kind, item)

    def apply(self, manifests: Sequence[ObjectManifest]) -> None:
        """Do as ``kubectl apply`` and kube-ovn-controller."""
        made = prepare_change(self.session, self.database, manifests)().objects.values()
        for each in filter(None, made):
            place = {"name": each.name, **({"namespace": each.namespace} if each.namespace else {})}
            metadata = {**place, "labels": each.labels, "annotations": each.annotations}
            item = {"kind": each.kind, "metadata": metadata, "spec": each.spec}
            self.save(item, lambda old, new: {**overlaid(old, new), "spec": {**old["spec"], **new["spec"]}})
        self.settle()

    def make(self, fault: Fault) -> None:
        """Make a fault."""
        for item in yaml.safe_load(fault.objects) or ():
            self.save(item, overlaid)
        if fault.commands:
            self.lab.cluster.nbctl(*shlex.split(fault.commands))
        self.settle()
        self.apply(read_manifests(fault.text, "fault.yaml", "default") if fault.text else [])


def is_meant(kind: str, pair: Pair) -> bool:
    """Return whether a fault is about a connection: a VPC of its own also loses the Services and the way outside."""
    if kind == "peering":
        return pair[1:] != SERVICE and pair != OUT
    return pair == OUT if kind == "route out" else True


def judge(trial: Trial, random: Random, sample: int) -> tuple[str, str]:
    """Make a fault and mend it; return its kind, and what is wrong: "" when all is right, "-" when nothing broke."""
    senders, served = random.sample(CHOSEN, sample), random.sample(SERVED, sample)
    pairs = [(one.key, key, port) for one in senders for key, port in [*served, SERVICE] if one.key != key]
    pairs = [*dict.fromkeys([*pairs, *ALWAYS])]
    kind, fault = random_fault(random)
    trial.lab.cluster.flush_conntrack()
    well = trial.surely(dict.fromkeys(pairs, True))
    with trial.restored():
        trial.make(fault)
        broken = trial.surely(well)
        lost = [pair for pair in pairs if well[pair] and not broken[pair] and is_meant(kind, pair)]
        if not lost:
            return kind, "-"
        source, destination, port = wanted = random.choice(lost)
        request = parse_line(f"{source} {destination} {f'tcp {port}' if port else 'icmp'}")
        result = find_repairs(trial.session, OvnCopy(trial.session), request)
        repairs = result.repairs
        about = f"{fault.text or fault.objects}\n  {request.line()}: {result.cause}"
        if not repairs:
            return kind, f"no repair: {about}"
        trial.apply([ObjectManifest.of(edit.kind, edit.changed) for edit in repairs[0].edits])
        told = predicted(repairs[0]) | {wanted}
        expected = {pair: broken[pair] != (pair in told) for pair in pairs}
        mended = trial.surely(expected)
        wrong = [pair for pair in pairs if mended[pair] != expected[pair]]
        about += f"\n  {[edit.texts()[1] for edit in repairs[0].edits]}"
        if not mended[wanted]:
            return kind, f"not mended: {about}"
        return kind, f"other side effects: {about}\n  {wrong}" if wrong else ""


def predicted(repair: Repair) -> set[Pair]:
    """Return the connections that are told to change; those to a Service need each of its endpoints."""
    found = set()
    for effect in repair.effects:
        for one, other in product(effect.sources, effect.destinations):
            is_out = other.kind == "address" and one.kind != "address"
            ports = {0} if is_out else {port for _, port in (*SERVED, SERVICE)}
            served = [
                p for p in effect.traffic if p.family == 4 and p.protocol == ("icmp" if is_out else "tcp")
            ]
            if _is_well(effect.before, is_out) is not _is_well(effect.after, is_out):
                ends = [
                    far if end.key in WORLD else end.key
                    for end, far in ((one, EXTERNAL_GATEWAY), (other, FAR))
                ]
                found |= {(ends[0], ends[1], n) for n in ports if any(p.low <= n <= p.high for p in served)}
    return found


def _is_well(outcome: str, is_out: bool) -> bool:
    """Return whether an outcome is a connection. The gateway outside has no route to the pods."""
    return "SNAT" in outcome if is_out else outcome != "" and LOST not in outcome


def main(words: Sequence[str]) -> int:
    count, seed = (int(words[0]) if words else 20), (int(words[1]) if len(words) > 1 else int(time.time()))
    print(f"seed {seed}", flush=True)
    right = tried = number = 0
    while tried < count:
        lab = RunningLab()
        with tempfile.TemporaryDirectory() as state, lab:
            os.environ["XDG_STATE_HOME"] = state
            session = open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin"))
            trial = Trial(lab, session)
            while tried < count:
                number += 1
                try:
                    kind, problem = judge(trial, Random(f"{seed} {number}"), 4)
                except LabFailed as error:
                    print(
                        f"{number} is not counted; the lab failed, and is started again: {error}", flush=True
                    )
                    break
                if problem != "-":
                    tried += 1
                    right += not problem
                    print(f"{number} {kind}: {problem or 'ok'}", flush=True)
            session.close()
    print(f"{right} of {tried} right")
    return 0 if right >= 0.95 * tried else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
