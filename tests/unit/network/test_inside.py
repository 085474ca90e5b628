"""Which pods are read inside, and which of them may lack their address."""

from contextlib import closing
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import ForbiddenError
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.model.budget import MAX_POD_EXECS, MAX_UNREADY, choose_pods
from ko_tui.backend.model.facts import pods
from ko_tui.backend.model.facts.routes import parse_links
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.network.ports import inside
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.errors import ClusterError
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.nodes import NODE
from tests.support.folders import FIXTURES
from tests.support.made_faults import overlaid
from tests.support.sources import reach_from
from tests.unit.network.questions import (
    POD,
    PORT,
    checked,
    fail_commands,
    make,
    nic_of,
    problem_types,
)


def test_of_many_pods_only_a_few_unready_ones_are_read(cluster: ChangedCluster) -> None:
    pod = nic_of(cluster).endpoint
    few = [replace(pod, name=f"a{number}", ready=True) for number in range(MAX_POD_EXECS - 1)]
    unready = [replace(pod, name=f"b{number}", ready=False) for number in range(100)]
    assert choose_pods(few) == {nic.key for nic in few}
    assert not choose_pods([*few[1:], replace(few[0], node="other")])
    assert choose_pods(few + unready) == {nic.key for nic in unready[:MAX_UNREADY]}


def test_addresses_are_compared_in_any_notation(cluster: ChangedCluster) -> None:
    make(cluster, inside.NoDefaultRoute)
    cluster.edit_output(NODE, "/web ip -j route", lambda _: '[{"gateway": "10.16.0.1", "dev": "eth0"}]')
    addresses = {"ovn.kubernetes.io/ip_address": "10.16.0.13,fd00:10:16:0::d,fd00:10:16::0e"}
    cluster.patch_object("Pod", POD, metadata={"annotations": addresses})
    nic = nic_of(cluster)
    assert checked(cluster, nic).problems == [inside.AddressRemoved(nic, "fd00:10:16::e")]


def test_address_that_a_pod_only_forwards_for_is_not_missed(cluster: ChangedCluster) -> None:
    make(cluster, inside.AddressRemoved)
    nic = Nic.of(replace(nic_of(cluster).endpoint, ips=("198.51.100.7",)))
    assert inside.AddressRemoved not in map(type, checked(cluster, nic).problems)


@pytest.mark.parametrize(("kind", "problems"), [("", [inside.AddressRemoved]), ("dpdkvhostuserclient", [])])
def test_only_a_kernel_interface_is_read(cluster: ChangedCluster, kind: str, problems: list[type]) -> None:
    make(cluster, inside.AddressRemoved)
    cluster.edit_interfaces(NODE, f'"{PORT}"', type=kind)
    assert problem_types(cluster) == problems


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("fails", [False, True])
@pytest.mark.parametrize(
    "fields",
    [
        {"spec": {"runtimeClassName": "gvisor"}},
        {"status": {"phase": "Succeeded"}},
        {"metadata": {"uid": "2"}},
        {"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}},
    ],
)
def test_sandbox_or_pod_that_just_ended_has_no_fault(
    cluster: ChangedCluster, fields: dict[str, Any], fails: bool
) -> None:
    nic = nic_of(cluster)
    make(cluster, inside.AddressRemoved)
    cluster.edit_object("Pod", POD, lambda pod: pod.update(overlaid(pod, fields)))
    if fails:
        fail_commands(cluster, "/web ip", ClusterError("No such file."))
    result = checked(cluster, nic)
    assert not result.problems and nic not in result.unread


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("error", "is_unread"), [(ClusterError("Timeout."), True), (ForbiddenError("No exec."), False)]
)
def test_failed_read_is_unknown_and_forbidden_one_is_not_verified(
    cluster: ChangedCluster, error: Exception, is_unread: bool
) -> None:
    make(cluster, inside.AddressRemoved)
    fail_commands(cluster, "/web ip", error)
    survey = PodSurvey({POD})
    survey.read_all(cluster.session)
    survey.checks = replace(survey.checks, is_saved=False)
    state = survey.states()[POD]
    assert state.key == ("network.inside_unread" if is_unread else "paths.unverified")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("words", [(POD, "tcp", "8080"), ("svc/default/web", "tcp", "80")])
def test_unknown_verdict_on_the_reply_is_no_tick(cluster: ChangedCluster, words: tuple[str, ...]) -> None:
    """Without a default route, the reply to another subnet depends on a lookup, which fails."""
    source = find_endpoint(cluster.session, "default/dhcp-pod", "")
    fail_commands(cluster, f"route get {source.ips[0]}", ClusterError("No response."))
    make(cluster, inside.NoDefaultRoute)
    trace = TraceQuery((source.key, *words)).run(cluster.session)
    result = reach_from(cluster.session, source.key, *words)
    if words[0] == POD:
        assert (trace.ok, result.works, result.key) == (None, None, inside.NoDefaultRoute.key)
    else:
        assert not result.works
        assert not trace.ok


def test_the_default_route_of_the_second_family_is_checked(
    cluster: ChangedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    make(cluster, inside.NoDefaultRoute)
    monkeypatch.setattr(pods, "has_route", lambda _model, _nic, address: ":" not in address)
    nic = nic_of(cluster)
    assert checked(cluster, nic).problems == [inside.NoDefaultRoute(nic, ("IPv6",))]


@pytest.mark.parametrize(("removed", "ok"), [("192.0.2.1", True), ("10.50.0.254", None)])
def test_a_dnat_rule_depends_only_on_the_own_address_of_its_gateway(
    removed: str, ok: bool | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Real connections worked in this state. Version 0.2.0 saved it, with other commands for iptables."""
    monkeypatch.setattr(pods, "parse_links", lambda text: parse_links(text.replace(removed, "192.0.2.2")))
    options = SessionOptions(snapshot=str(FIXTURES / "gateways" / "working-dnat-rule.kosnap"))
    with closing(open_session(options)) as saved:
        assert TraceQuery(("192.168.100.1", "192.168.100.50", "tcp", "80")).run(saved).ok is ok
