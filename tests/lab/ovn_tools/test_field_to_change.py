"""A trace ends at the field behind the deciding row. The flows are those of a real ovn-northd."""

from __future__ import annotations

from pathlib import Path

import pytest

from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.diagnosis.field_to_change import FIELD, field_to_change
from ko_tui.backend.paths.trace.request import parse_line
from tests.support.prerequisites import needs_ovn
from tests.support.suggested_commands import CommandRunner
from tests.unit.made_faults import Fault, model_with

pytestmark = [needs_ovn, pytest.mark.slow]
OUTSIDE = "vpc2/tenant-a 198.51.100.7 icmp"
OTHER_ROUTE = "{cidr: 192.0.2.0/24, nextHopIP: 10.16.0.99}"
DEFAULT_ROUTE = "{cidr: 0.0.0.0/0, nextHopIP: 10.16.0.99}"
DROP = "{priority: 1500, match: ip4.dst == 198.51.100.7, action: drop"


def changed(kind: str, name: str, spec: str) -> Fault:
    return Fault(f"{{kind: {kind}, metadata: {{name: {name}}}, spec: {{{spec}}}}}")


def vpc(spec: str) -> Fault:
    return changed("Vpc", "vpc2", spec)


OWN_GATEWAY = Fault(
    objects="[{kind: Pod, metadata: {name: server, namespace: default, "
    "annotations: {ovn.kubernetes.io/north_gateway: 100.64.0.99}}}]",
    commands="lr-policy-add ovn-cluster 29250 'ip4.src == 10.16.0.11' reroute 100.64.0.99",
)
CASES = {
    "no route": (vpc(f"staticRoutes: [{OTHER_ROUTE}]"), OUTSIDE, "Vpc vpc2 spec.staticRoutes"),
    "dead next hop": (
        vpc(f"staticRoutes: [{OTHER_ROUTE}, {DEFAULT_ROUTE}]"),
        OUTSIDE,
        "Vpc vpc2 spec.staticRoutes[1]",
    ),
    "unused route": (
        vpc("staticRoutes: [{cidr: 0.0.0.0/0, nextHopIP: 10.99.0.1}]"),
        OUTSIDE,
        "Vpc vpc2 spec.staticRoutes[0]",
    ),
    "policy": (
        vpc(f"staticRoutes: [{DEFAULT_ROUTE}], policyRoutes: [{DROP}}}]"),
        OUTSIDE,
        "Vpc vpc2 spec.policyRoutes[0]",
    ),
    "ACL": (
        changed("Subnet", "vpc2-net", f"acls: [{DROP}, direction: from-lport}}]"),
        OUTSIDE,
        "Subnet vpc2-net spec.acls[0]",
    ),
    "private": (
        changed("Subnet", "dhcp-net", "private: true"),
        "default/server default/dhcp-pod icmp",
        "Subnet dhcp-net spec.private",
    ),
    "no load balancer": (
        changed("Subnet", "vpc2-net", "enableLb: false"),
        "vpc2/tenant-a svc/default/web tcp 80",
        "Subnet vpc2-net spec.enableLb",
    ),
    "annotation": (
        OWN_GATEWAY,
        "default/server 198.51.100.7 icmp",
        "Pod server ovn.kubernetes.io/north_gateway",
    ),
    "by hand": (Fault(commands="lr-route-add vpc2 0.0.0.0/0 10.16.0.99"), OUTSIDE, None),
}


@pytest.mark.parametrize("case", CASES)
def test_field_and_its_command(case: str, tmp_path: Path) -> None:
    fault, connection, expected = CASES[case]
    with model_with(fault, tmp_path) as cluster, CommandRunner(cluster, tmp_path) as runner:
        result = trace_request(cluster, parse_line(connection))
        diagnosis = result.diagnosis
        field = field_to_change(
            result.leg.traced, result.leg.model, diagnosis, next(iter(diagnosis.causes), None)
        )
        assert (field and f"{field.cause.kind} {field.cause.name} {field.facts[FIELD]}") == expected, (
            diagnosis
        )
        assert (diagnosis.next_steps[0].key == FIELD) == bool(expected), diagnosis
        assert not runner.run_all(step.text for step in diagnosis.next_steps)
