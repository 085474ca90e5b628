"""Pods that the flows treat alike share their traces, also on what a real controller and ovn-northd wrote."""

from __future__ import annotations

from contextlib import closing

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.paths.reach.classes import port_addresses
from ko_tui.backend.paths.trace.simulator_cache import load_simulator
from ko_tui.ovn.simulate.equivalence import EquivalenceClasses


def test_dual_stack_pods_of_a_daemon_set_are_equivalent() -> None:
    """OVN 25.03 has flows with the solicited-node address of each pod, which no other pod has."""
    with closing(open_session(SessionOptions(demo=True))) as cluster:
        pods = [pod for pod in cluster.inventory().endpoints if pod.name.startswith("kube-ovn-pinger-")]
        classes = EquivalenceClasses(load_simulator(cluster).value.index, port_addresses(pods))
    assert [len(pod.ips) for pod in pods] == [2, 2, 2]
    assert [classes.class_of(pod.lsp) for pod in pods] == [0, 0, 0]
