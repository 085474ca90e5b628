"""Which pods are read inside, and which of them may lack their address."""

from __future__ import annotations

from typing import Any
from unittest.mock import Mock

import msgspec
import pytest
from msgspec.structs import replace

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.switch_ports import SwitchPort
from ko_tui.backend.finding import make_finding
from ko_tui.backend.model.budget import MAX_UNREADY, choose_pods
from ko_tui.backend.network.policies.workloads import pod_addresses
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import ForbiddenError
from ko_tui.errors import ClusterError

POD = Endpoint(
    "pod", "a", "shop", ("10.16.0.9",), node="n", phase="Running", lsp="a.shop", uid="1", ready=True
)
NETNS = "/var/run/netns/cni-1"


def without_address(monkeypatch: pytest.MonkeyPatch, kind: str = "", **fields: Any) -> Mock:
    """Return a cluster in which POD has no address. ``kind`` is the type of its interface."""
    row = {"type": kind, "external_ids": {"pod_netns": NETNS}}
    ports = Mock(ports=[SwitchPort("a_h", 1, kind, POD.lsp, netns=NETNS)])
    monkeypatch.setattr(pod_interface, "interface_of", Mock(return_value=[row]))
    monkeypatch.setattr(pod_interface, "require_success", Mock(return_value=Mock(stdout="1: lo:")))
    monkeypatch.setattr(pod_addresses, "switch_ports", Mock(return_value=ports))
    cluster = Mock(live=True, is_past=False)
    pod = {"metadata": {"uid": POD.uid}, "status": {"phase": "Running"}, **fields}
    cluster.source.get.return_value = msgspec.convert(pod, KubeObject)
    return cluster


def checked(cluster: Mock) -> tuple[list[str], int]:
    states, skipped = address_states(cluster, [POD], {POD.key: make_finding("network.well")}, None)
    return [state.key for state in states.values()], skipped


def test_of_many_pods_only_a_few_unready_ones_are_read() -> None:
    few = [POD] * (MAX_EXECS - 1)
    unready = [replace(POD, ready=False)] * 100
    assert choose_pods(few) == few
    assert not choose_pods([*few[1:], replace(POD, node="other")])
    assert choose_pods(few + unready) == unready[:MAX_UNREADY]


@pytest.mark.parametrize(("kind", "keys"), [("", ["pod.inside"]), ("dpdkvhostuserclient", [])])
def test_only_a_kernel_interface_is_read(monkeypatch: pytest.MonkeyPatch, kind: str, keys: list[str]) -> None:
    cluster = without_address(monkeypatch, kind)
    assert [step.key for step in pod_interface.check_inside_pod(cluster, [POD])] == keys
    assert checked(cluster) == (keys, 1 - len(keys))
    assert cluster.run.called == bool(keys)


@pytest.mark.parametrize("error", [None, ClusterError("No such file")])
@pytest.mark.parametrize(
    "fields",
    [
        {"spec": {"runtimeClassName": "gvisor"}},
        {"status": {"phase": "Succeeded"}},
        {"metadata": {"uid": "2"}},
        {"metadata": {"uid": "1", "deletionTimestamp": "2026-01-01T00:00:00Z"}},
    ],
)
def test_a_sandbox_or_a_pod_that_just_ended_has_no_fault(
    monkeypatch: pytest.MonkeyPatch, fields: dict[str, Any], error: ClusterError | None
) -> None:
    cluster = without_address(monkeypatch, **fields)
    cluster.run.side_effect = error
    assert checked(cluster) == ([], 1)


def test_a_failed_read_is_unknown_and_a_forbidden_one_is_left_out(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = without_address(monkeypatch)
    cluster.run.side_effect = [ClusterError("timeout"), ForbiddenError("no exec")]
    assert checked(cluster) == (["network.inside_unread"], 0)
    assert checked(cluster) == ([], 1)
