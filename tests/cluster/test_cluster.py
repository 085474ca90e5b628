"""On a healthy cluster, ko-tui reports no problem, and each verdict agrees with a real connection."""

from __future__ import annotations

import json
import os
import secrets
from collections.abc import Iterator

import pytest

from tests.cluster.context import Context
from tests.cluster.workloads import Workloads, temporary_namespace
from tests.support.lab.places import until

pytestmark = pytest.mark.timeout(600)

# {POD} is a pod's address, {here} that of the client's node, and {there} that of the other node.
# {svc_NAME} is a ClusterIP, and {NAME_tcp} a NodePort. No result is listed: the real connection decides.
CONNECTIONS = {
    "pod-same-node": "client {near} tcp 8080",
    "pod-other-node": "client {far} tcp 8080",
    "pod-udp-same-node": "client {near} udp 8053",
    "pod-udp-other-node": "client {far} udp 8053",
    "pod-listens-on-own-address": "client {far} tcp 8081",
    "pod-listens-on-loopback": "client {far} tcp 8082",
    "pod-closed-port": "client {near} tcp 8089",
    "pod-wrong-protocol": "client {far} udp 8080",
    "service": "client {svc_far} tcp 80",
    "service-udp": "client {svc_far} udp 53",
    "service-two-endpoints": "client {svc_both} tcp 80",
    "service-hairpin": "far {svc_far} tcp 80",
    "service-wrong-target-port": "client {svc_miswired} tcp 80",
    "service-no-endpoints": "client {svc_empty} tcp 80",
    "service-api-server": "client kubernetes.default tcp 443",
    "dns-udp": "client {dns} udp 53",
    "dns-tcp": "client {dns} tcp 53",
    "dns-name": "client far.{ns}.svc tcp 80",
    "dns-headless": "client headless.{ns}.svc tcp 8080",
    "ingress-allowed": "near {guarded} tcp 8080",
    "ingress-other-pod": "client {guarded} tcp 8080",
    "ingress-other-port": "near {guarded} tcp 8081",
    "ingress-udp": "near {guarded} udp 8053",
    "ingress-service-allowed": "near {svc_guarded} tcp 80",
    "ingress-service-other-pod": "client {svc_guarded} tcp 80",
    "ingress-reply": "guarded {client} tcp 8080",
    "egress-allowed": "confined {far} tcp 8080",
    "egress-other-pod": "confined {near} tcp 8080",
    "egress-service": "confined {svc_far} tcp 80",
    "egress-dns": "confined {dns} udp 53",
    "egress-name-without-dns": "confined far.{ns}.svc tcp 80",
    "nodeport-own-node": "client {here} tcp {far_tcp}",
    "nodeport-other-node": "client {there} tcp {far_tcp}",
    "nodeport-udp": "client {there} udp {far_udp}",
    "nodeport-policy": "near {here} tcp {guarded_tcp}",
    "nodeport-wrong-target-port": "client {there} tcp {miswired_tcp}",
    "nodeport-no-endpoints": "client {there} tcp {empty_tcp}",
    "local-with-endpoint": "client {there} tcp {local_tcp}",
    "local-without-endpoint": "client {here} tcp {local_tcp}",
    "hostport-other-node": "client {there} tcp {host_port}",
    "hostport-own-node": "guarded {there} tcp {host_port}",
    "hostport-wrong-node": "client {here} tcp {host_port}",
    "node-to-own-pod": "here {near} tcp 8080",
    "node-to-other-pod": "here {far} tcp 8080",
    "node-to-closed-port": "here {far} tcp 8089",
    "node-to-policy": "here {guarded} tcp 8080",
    "node-to-service": "here {svc_far} tcp 80",
    "node-to-service-udp": "there {svc_far} udp 53",
    "node-to-no-endpoints": "here {svc_empty} tcp 80",
    "node-to-own-nodeport": "here {here} tcp {far_tcp}",
    "node-to-other-nodeport": "there {here} tcp {far_tcp}",
    "node-to-local-with-endpoint": "here {there} tcp {local_tcp}",
    "node-to-local-without-endpoint": "there {here} tcp {local_tcp}",
    "node-to-hostport": "here {there} tcp {host_port}",
}
# These results show that OVN, DNS and both nodes have applied the objects.
WORKS_WHEN_READY = {
    "dns-name": True,
    "ingress-service-allowed": True,
    "node-to-service": True,
    "node-to-service-udp": True,
    "ingress-other-pod": False,
    "egress-other-pod": False,
}


@pytest.fixture(scope="module")
def context() -> Context:
    """The context that the user named. The current context is never a default."""
    name = os.environ.get("KO_TUI_TEST_CONTEXT")
    if not name:
        pytest.skip("needs a cluster: make test-cluster CONTEXT=NAME")
    return Context(name, f"ko-tui-test-{secrets.token_hex(3)}")


def is_ready(workloads: Workloads) -> bool:
    """Return whether the Services and policies are in effect."""
    return all(
        (workloads.connect(CONNECTIONS[name]) == "ok") == works for name, works in WORKS_WHEN_READY.items()
    )


@pytest.fixture(scope="module")
def workloads(context: Context) -> Iterator[Workloads]:
    """Running workloads, which are removed at the end."""
    created = Workloads(context)
    with temporary_namespace(context):
        created.start()
        until(lambda: is_ready(created), "the Services and policies to take effect", seconds=120, step=1)
        yield created


@pytest.mark.parametrize("command", ["status", "diagnose all"])
def test_a_healthy_cluster_has_no_warning(context: Context, command: str) -> None:
    """Runs before the workloads exist, because some of them are broken on purpose."""
    result = context.ko_tui(*command.split())
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize("connection", CONNECTIONS.values(), ids=list(CONNECTIONS))
def test_the_verdict_agrees_with_a_real_connection(workloads: Workloads, connection: str) -> None:
    words = workloads.trace_words(connection)
    result = workloads.context.ko_tui(*words, "-o", "json")
    real = workloads.connect(connection)
    trace = json.loads(result.stdout or "{}")
    verdict = trace.get("headline") or result.stderr or result.stdout
    summary = f"ko-tui {' '.join(words)}: exit {result.returncode}, {verdict} Real connection: {real}"
    assert result.returncode == (0 if real == "ok" else 1), summary
    assert "verdict" in trace, summary  # a crash also exits with 1
    if real == "ok":
        assert trace["outcome"] == "delivered", f"Not read to its end: {summary}"
