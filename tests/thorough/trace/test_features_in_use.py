"""Traces on saved clusters with features that users turn on. The outcomes are those of real connections."""

from contextlib import closing
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.model.outcome import Outcome

FOLDER = Path(__file__).parents[2] / "fixtures" / "features"


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("name", "line", "outcome", "key"),
    [
        ("lb-off", "shop/client web.shop tcp 80", Outcome.ALLOWED, "endpoints"),
        ("features", "tenant/tcli 10.50.100.100 tcp 80", Outcome.ALLOWED, "local_endpoints"),
        (
            "features",
            "shop/hostcli web.shop tcp 80",
            Outcome.ALLOWED,
            "endpoints",
        ),  # its lookup is not recorded
        ("features", "phys/u2 198.51.100.10 tcp 8080", Outcome.ALLOWED, "leaves"),
    ],
)
def test_a_working_connection_passes(name: str, line: str, outcome: Outcome, key: str) -> None:
    with closing(open_session(SessionOptions(snapshot=str(FOLDER / f"{name}.kosnap")))) as cluster:
        report = TraceQuery(tuple(line.split())).run(cluster)
    assert report.outcome is outcome
    assert key in {finding.key for finding in report.findings}


def test_a_working_connection_that_returns_over_a_physical_router_is_not_checked() -> None:
    with closing(open_session(SessionOptions(snapshot=str(FOLDER / "features.kosnap")))) as cluster:
        report = TraceQuery(("phys/u1", "10.96.0.1", "tcp", "443")).run(cluster)
    assert (report.outcome, report.findings[0].key) == (Outcome.NOT_CHECKED, "physical_route")


def test_an_eip_needs_an_interface_in_its_subnet() -> None:
    with closing(
        open_session(SessionOptions(snapshot=str(FOLDER / "second-external-subnet.kosnap")))
    ) as cluster:
        report = TraceQuery(("203.0.113.1", "203.0.113.50", "tcp", "80")).run(cluster)
    assert report.outcome is Outcome.FAILS
    assert report.findings[0].facts["subnet"] == "out-2"


@pytest.mark.parametrize(("target", "is_noted"), [("shop/web-1", False), ("10.96.9.9", True)])
def test_a_missing_address_set_is_noted_only_if_its_rule_may_match(target: str, is_noted: bool) -> None:
    with closing(open_session(SessionOptions(snapshot=str(FOLDER / "lb-off.kosnap")))) as cluster:
        TraceQuery(("shop/client", "10.96.9.9", "icmp")).run(cluster)  # compiles the rule
        report = TraceQuery(("node/node1", target, "icmp")).run(cluster)
    assert ("missing_address_set" in {finding.key for finding in report.findings}) is is_noted
