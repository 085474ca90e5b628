"""A cluster of the controller of 1.17. Its RouterLBRule selects no pod, and shop/v6 has only IPv6."""

import json
from pathlib import Path

import pytest

from ko_tui.backend.model.facts.manifests import without_passwords
from ko_tui.backend.model.facts.pod_messages import is_failed_attempt
from ko_tui.cli.entry import main

SAVED = f"--snapshot={Path(__file__).parents[3] / 'fixtures/real/real-v1.17-dev.kosnap'}"


def test_a_router_rule_without_endpoints_has_no_load_balancer(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([SAVED, "trace", "203.0.113.1", "203.0.113.21", "tcp", "80"]) == 3
    assert "why 203.0.113.21" in capsys.readouterr().err


def test_dns_of_another_family_is_not_verified(capsys: pytest.CaptureFixture[str]) -> None:
    main([SAVED, "why", "shop/v6"])
    assert "IP family" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("error", "lasts"), [("invalid CIDR", True), ("the object has been modified", False)]
)
def test_a_write_conflict_does_not_explain_a_missing_row(error: str, lasts: bool) -> None:
    assert is_failed_attempt(f'error syncing add/update vpc "a": {error}, requeuing') is lasts


def test_the_bgp_password_of_a_pod_is_hidden() -> None:
    assert "example" not in str(
        without_passwords({"containers": [{"env": [{"name": "BGP_PASSWORD", "value": "example"}]}]})
    )


@pytest.mark.parametrize(
    ("line", "key"),
    [
        ("why central/batch shop/v6", "no_common_family"),
        ("trace central/batch shop/v6", "no_common_family"),
        ("trace shop/v6 203.0.113.1", "no_common_family"),
        ("trace 203.0.113.1 10.96.0.102 tcp 81", "not_served"),  # in the load balancer on the rule's router
    ],
)
def test_a_connection_that_cannot_work(line: str, key: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([SAVED, *line.split(), "--json"]) == 1
    assert key in [finding["key"] for finding in json.loads(capsys.readouterr().out)["findings"]]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("line", "name"),
    [
        ("whois 203.0.113.21", "RouterLBRule r1"),
        ("whois 10.96.0.77", "ServiceCIDR kubernetes"),
        ("changes rlr/r1", "RouterLBRule r1"),
        ("changes svc/tenant-a/rlr-r1", "RouterLBRule r1"),
    ],
)
def test_the_newer_kinds_are_named(line: str, name: str, capsys: pytest.CaptureFixture[str]) -> None:
    main([SAVED, *line.split()])
    assert name in capsys.readouterr().out
