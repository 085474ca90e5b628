"""The default lab is a dual-stack cluster of Kube-OVN 1.16, whose rows ``status`` compares."""

from __future__ import annotations

import json
from contextlib import ExitStack, closing

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from tests.lab.command_line import CommandLine
from tests.support.differences import all_differences, check_all_rows
from tests.support.generated_faults.databases import northbound
from tests.support.lab.kube_ovn.model_rows import model_manifests
from tests.support.lab.recorded import RECORDING
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import CONTROL, WORKER2, node, pod
from tests.support.recordings import read_records

pytestmark = pytest.mark.lab


def test_the_objects_are_those_of_the_recording() -> None:
    (recording,) = read_records(RECORDING)
    assert model_manifests() == recording["manifests"], "Run python -m tests.support.lab.kube_ovn.model_rows"


def test_all_rows_match_their_objects(running_lab: RunningLab) -> None:
    with closing(open_session(SessionOptions(kubeconfig=str(running_lab.kubeconfig)))) as cluster:
        result = check_all_rows(cluster)
    assert all_differences(result) == [] and not result.unread and not result.crashes


def test_status_finds_deleted_rows(running_lab: RunningLab, line: CommandLine) -> None:
    route = f"lr-policy-del ovn-cluster 30000 'ip6.dst == {node(CONTROL).ip6}'"
    acl = "acl-del np1.prod to-lport 2001 icmp6"
    with ExitStack() as stack:
        northbound(f"{route} -- {acl}").apply(running_lab, stack)
        findings = json.loads(line(running_lab, "status", "--json").out)["findings"]
    assert {(finding["key"], finding["object"]) for finding in findings} == {
        ("drift.node_policy", CONTROL),
        ("drift.policy_incomplete", "prod/np1"),
        ("unreachable.dns", "default/web-0"),  # always: the source route of its floating address
    }


def test_nodes_use_their_ipv6_address(running_lab: RunningLab) -> None:
    address = node(WORKER2).ip6
    assert {"type": "InternalIP", "address": address} in running_lab.get("Node", WORKER2)["status"][
        "addresses"
    ]
    assert running_lab.cluster.ping(CONTROL, address)
    assert running_lab.cluster.ping("default/client", address)
    # Only the node's ACL allows this connection.
    assert running_lab.cluster.confirms(WORKER2, pod("prod/api-6b9f7").ips[1], 8443, works=True)
