"""Dropped packets: are they named and how soon, and what does a look cost on a large node and on many nodes."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.backend.access.kube.kubeconfig import load_kubeconfig
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.drops.counters import DropReport, read_drop_counters
from ko_tui.backend.model.facts.drop_counters import read_node
from tests.support.drop_traffic import KINDS, PACKETS, Kind, named, rules, send
from tests.support.lab.places import LabFailed, until
from tests.support.lab.running import RunningLab
from tests.support.lab.scale import ScaleLab

SECONDS = 2.0
NODE = "kube-ovn-worker"
FLOWS = 100_000
NODES = 100
ALL_SECONDS = 5.0
TABLES = range(120, 130)  # of br-int, that OVN does not use


def figure(name: str, value: float, unit: str, goal: float) -> None:
    print(f"drops.{name} {value:.2f}{unit} <={goal:g}{unit} {'ok' if value <= goal else 'short'}")


def names(session: Cluster, lab: RunningLab) -> None:
    """Send packets of each kind; how many are named correctly within SECONDS of the last one?"""
    count, slowest = 0, 0.0
    for kind in KINDS:
        before = read_drop_counters(session)
        send(lab.cluster, kind)
        began = time.perf_counter()
        found = 0

        def seen(kind: Kind = kind, before: DropReport = before) -> bool:
            nonlocal found
            found = min(PACKETS, named(read_drop_counters(session, before), kind))
            return found == PACKETS

        with contextlib.suppress(LabFailed):
            until(seen, kind.name, SECONDS)
        slowest = max(slowest, time.perf_counter() - began)
        count += found
    whole = PACKETS * len(KINDS)
    print(f"drops.named {count} =={whole} {'ok' if count == whole else 'short'}")
    figure("named_after", slowest, "s", SECONDS)


def large_node(session: Cluster, lab: RunningLab) -> None:
    """One refresh against ``ovs-ofctl dump-flows`` of the same node, through the same exec."""
    flow = "cookie={},table={},priority={},tcp,metadata=0x1,nw_dst=10.0.0.1 actions=mod_nw_ttl:9,resubmit(,8)"
    drop = "cookie={},table={},priority={},ip,reg0=0x200/0x200,metadata=0x1 actions=drop"
    lines = [
        (drop if number % 100 == 0 else flow).format(
            number, TABLES[number % len(TABLES)], number // len(TABLES) + 1
        )
        for number in range(1, FLOWS)
    ]
    place = lab.cluster.node_place(NODE)
    file = place.own("/tmp") / "flows"
    file.write_text("\n".join(lines) + "\n")
    place.run("ovs-ofctl", "add-flows", "br-int", "/tmp/flows", timeout=300)
    received = 0
    run = session.runner.run

    def counted(*arguments: Any, **options: Any) -> Any:
        nonlocal received
        done = run(*arguments, **options)
        received += len(done.stdout)
        return done

    session.runner.run = counted  # type: ignore[method-assign]
    dump = ("ovs-ofctl", "--timeout=60", "--no-names", "dump-flows", "br-int")

    def cost(ask: Callable[[], object]) -> tuple[float, int]:
        nonlocal received
        received, began = 0, time.perf_counter()
        ask()
        return time.perf_counter() - began, received

    known = read_node(session, NODE, None, Cancel())
    pairs = []
    for _ in range(5):
        whole = cost(lambda: session.run(session.ovs(NODE), dump, timeout=90))
        pairs.append((whole, cost(lambda: read_node(session, NODE, known, Cancel()))))
    times = sorted(one[0] / whole[0] for whole, one in pairs)
    sizes = sorted(one[1] / whole[1] for whole, one in pairs)
    figure("refresh_time_vs_dump_flows", times[2], "x", 0.25)
    figure("refresh_bytes_vs_dump_flows", sizes[2], "x", 0.25)


def many_nodes(recorded: str) -> None:
    """All nodes answer what a real one did; their own work would be done on a hundred machines."""
    with ScaleLab(0, NODES) as lab:
        (lab.bin / "recorded").write_text(recorded)
        shell = lab.bin / "sh"
        shell.write_text(f"#!/bin/bash\nexec cat {lab.bin / 'recorded'}\n")
        shell.chmod(0o755)
        session = Cluster(
            LiveSource(load_kubeconfig(str(lab.kubeconfig), {}).target("admin", None)),
            SessionOptions(),
        )
        known = read_drop_counters(session)
        began = time.perf_counter()
        drops = read_drop_counters(session, known)
        took = time.perf_counter() - began
        session.close()
    read = drops.nodes - len(drops.failed)
    print(f"drops.nodes_read {read} >={NODES} {'ok' if read >= NODES else 'short'}")
    figure("refresh_of_100_nodes", took, "s", ALL_SECONDS)


def main() -> None:
    from ko_tui.backend.access.guard.tables import ALL_FLOWS, DROPPING

    with RunningLab() as lab:
        session = open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin"))
        with rules(lab.cluster):
            names(session, lab)
        recorded = session.run(session.ovs(NODE), (*DROPPING, ALL_FLOWS)).stdout
        large_node(session, lab)
        session.close()
    many_nodes(recorded)


if __name__ == "__main__":
    main()
