"""Endpoints that OVN's health check keeps out of a load balancer."""

from typing import Any

import pytest

from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.services import health_checks
from ko_tui.backend.network.services.health_checks import HealthChecks
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.services import WEB, fail_health_check


def problems_of_web(cluster: ChangedCluster) -> list[Problem]:
    return check_subjects(Model(cluster.session), [HealthChecks.named(Service, WEB)]).problems


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("other", [{"port": 9090}, {"vip": "10.96.9.9:80"}, {"status": "online"}])
def test_other_monitors_are_ignored(cluster: ChangedCluster, other: dict[str, Any]) -> None:
    fail_health_check(cluster, **other)
    assert not problems_of_web(cluster)


@pytest.mark.parametrize(
    ("release", "protocol", "age", "wait"),
    [
        ((26, 9), "tcp", 5, 10),
        ((26, 9), "tcp", 30, None),
        ((26, 9), "udp", 30, 45),
        ((26, 3), "tcp", 5, None),
    ],
)
def test_new_endpoint_waits_for_its_first_checks(
    cluster: ChangedCluster,
    monkeypatch: pytest.MonkeyPatch,
    release: tuple[int, int],
    protocol: str,
    age: int,
    wait: int | None,
) -> None:
    monkeypatch.setattr(health_checks, "seconds_since", lambda _cluster, _time: age)
    monkeypatch.setattr(health_checks, "northd_release", lambda _: release)
    options = ["map", [["interval", "5"], ["success_count", "3"], ["timeout", "20"]]]
    fail_health_check(cluster, protocol=protocol, options=options)
    (problem,) = problems_of_web(cluster)
    assert problem.facts().get("seconds") == wait


def test_monitor_of_the_same_address_in_another_vpc_is_ignored(cluster: ChangedCluster) -> None:
    fail_health_check(cluster, logical_port="tenant-a.vpc2")
    mappings = ["map", [["10.16.0.13", "web-0.default:10.16.0.99"]]]
    cluster.set("Load_Balancer", "cluster-tcp-loadbalancer", ip_port_mappings=mappings)
    assert not problems_of_web(cluster)
