"""A trace ends at the field behind the deciding row. The flows are those of a real ovn-northd."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.diagnosis.field_to_change import FieldToChange, field_to_change
from ko_tui.backend.paths.trace.request import parse_line
from tests.support.made_faults import Fault, model_with
from tests.support.prerequisites import needs_ovn
from tests.support.suggested_commands import CommandRunner

pytestmark = needs_ovn
OUTSIDE = "vpc2/tenant-a 198.51.100.7 icmp"
OTHER_ROUTE = ("192.0.2.0/24", "10.16.0.99")
DEFAULT_ROUTE = ("0.0.0.0/0", "10.16.0.99")
MATCH = "ip4.dst == 198.51.100.7"
DROP = {"priority": 1500, "match": MATCH, "action": "drop"}


def changed(kind: str, name: str, commands: Sequence[str], **spec: Any) -> Fault:
    return Fault(
        json.dumps([{"kind": kind, "metadata": {"name": name}, "spec": spec}]), " -- ".join(commands)
    )


def vpc(*routes: tuple[str, str], drops: bool = False) -> Fault:
    commands = [f"--policy=dst-ip lr-route-add vpc2 {cidr} {hop}" for cidr, hop in routes]
    commands += [f"lr-policy-add vpc2 1500 '{MATCH}' drop"] * drops
    static = [{"cidr": cidr, "nextHopIP": hop} for cidr, hop in routes]
    return changed("Vpc", "vpc2", commands, staticRoutes=static, policyRoutes=[DROP] * drops)


def acl(switch: str, direction: str, priority: int, match: str, action: str, *more: str) -> str:
    """Return the commands that add an ACL as Kube-OVN does for a Subnet."""
    columns = (
        f"direction={direction} priority={priority} 'match=\"{match}\"' action={action} {' '.join(more)}"
    )
    row = f"@acl{priority}"
    return f"--id={row} create ACL {columns} external_ids:parent={switch} -- add Logical_Switch {switch} acls {row}"


PRIVATE_ACLS = (
    acl("dhcp-net", "to-lport", 1000, "ip", "drop", "name=dhcp-net log=true severity=warning"),
    acl("dhcp-net", "to-lport", 1001, "ip4.src == 10.17.0.0/16 && ip4.dst == 10.17.0.0/16", "allow-related"),
    acl("dhcp-net", "to-lport", 3000, "ip4.src == 100.64.0.0/16", "allow-related"),
)
OWN_ACL = acl("vpc2-net", "from-lport", 1500, MATCH, "drop", "external_ids:subnet=vpc2-net")


OWN_GATEWAY = Fault(
    objects="[{kind: Pod, metadata: {name: server, namespace: default, "
    "annotations: {ovn.kubernetes.io/north_gateway: 100.64.0.99}}}]",
    commands="lr-policy-add ovn-cluster 29250 'ip4.src == 10.16.0.11' reroute 100.64.0.99",
)
CASES = {
    "no route": (vpc(OTHER_ROUTE), OUTSIDE, "Vpc vpc2 spec.staticRoutes"),
    "dead next hop": (
        vpc(OTHER_ROUTE, DEFAULT_ROUTE),
        OUTSIDE,
        "Vpc vpc2 spec.staticRoutes[1]",
    ),
    "unused route": (
        vpc(("0.0.0.0/0", "10.99.0.1")),
        OUTSIDE,
        "Vpc vpc2 spec.staticRoutes[0]",
    ),
    "policy": (
        vpc(DEFAULT_ROUTE, drops=True),
        OUTSIDE,
        "Vpc vpc2 spec.policyRoutes[0]",
    ),
    "ACL": (
        changed("Subnet", "vpc2-net", [OWN_ACL], acls=[DROP | {"direction": "from-lport"}]),
        OUTSIDE,
        "Subnet vpc2-net spec.acls[0]",
    ),
    "private": (
        changed("Subnet", "dhcp-net", PRIVATE_ACLS, private=True),
        "default/server default/dhcp-pod icmp",
        "Subnet dhcp-net spec.private",
    ),
    "no load balancer": (
        changed("Subnet", "vpc2-net", ["ls-lb-del vpc2-net"], enableLb=False),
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


@pytest.mark.sample(cases=5)
@pytest.mark.parametrize("case", CASES)
def test_field_and_its_command(case: str, tmp_path: Path) -> None:
    fault, connection, expected = CASES[case]
    with model_with(fault) as cluster, CommandRunner(cluster, tmp_path) as runner:
        result = trace_request(cluster, parse_line(connection))
        diagnosis = result.diagnosis
        field = field_to_change(
            result.leg.traced, result.leg.model, diagnosis, next(iter(diagnosis.causes), None)
        )
        assert (field and f"{field.owner.kind} {field.owner.name} {field.field}") == expected, diagnosis
        first = diagnosis.next_steps[0].finding
        assert bool(first and isinstance(first.fault, FieldToChange)) == bool(expected), diagnosis
        assert not runner.run_all(step.text for step in diagnosis.next_steps)
