"""The headline of a NetworkPolicy's drop, on the saved model."""

from __future__ import annotations

import json

import pytest

from ko_tui.cli.entry import main
from ko_tui.ovn.simulate.policy_rules import describe_policy_rule
from tests.support.saved import ON_MODEL


@pytest.mark.parametrize(
    ("match", "words"),
    [
        (
            "outport == @np1.prod && ip && ip4.src == $np1.prod.ingress.allow.IPv4.0 && tcp.dst == 80",
            "ingress rule 1, which allows TCP 80",
        ),
        (
            "inport == @a.b && ip && ip6.dst == $a.b.egress.allow.IPv6.3 && 8000 <= udp.dst <= 8080",
            "egress rule 4, which allows UDP 8000 to 8080",
        ),
        (
            "ip4.src == $a.b.ingress.allow.IPv4.1 && tcp.dst == {80, 443}",
            "ingress rule 2, which allows TCP 80, 443",
        ),
        ("ip && ip4.src == $a.b.ingress.allow.IPv4.0 && tcp", "ingress rule 1, which allows TCP"),
        ("ip && ip4.src == $a.b.ingress.allow.IPv4.0", "ingress rule 1, which allows every port"),
        ("ip && ip4.src == $a.b.ingress.allow.IPv4.all", ""),
        ("outport == @prod && ip4.src == $clients", ""),
    ],
)
def test_rules(match: str, words: str) -> None:
    assert describe_policy_rule(match) == words


def test_a_drop_by_security_groups_names_the_rule_that_comes_nearest(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert main([ON_MODEL, "trace", "default/client", "prod/db-0", "tcp", "3306", "--why-not", "--json"]) == 1
    said = json.loads(capsys.readouterr().out)["why_not"]["drops"][0]["sentence"]
    assert (
        "No security group of db-0.prod allows TCP 3306 from 10.16.0.10 (client.default) to 10.16.0.21 (db-0.prod). "
        "Closest is a rule of SecurityGroup sg1, which allows TCP 5432, but it requires 5432 <= tcp.dst <= 5432; "
        "the packet has 3306."
    ) in said


def test_the_sentence_names_both_ends_and_the_rule(capsys: pytest.CaptureFixture[str]) -> None:
    assert (
        main([ON_MODEL, "trace", "default/client", "prod/api-6b9f7", "tcp", "8080", "--why-not", "--json"])
        == 1
    )
    said = json.loads(capsys.readouterr().out)["why_not"]["drops"][0]["sentence"]
    assert (
        "No rule of NetworkPolicy prod/np1 allows TCP 8080 from 10.16.0.10 (client.default) to 10.16.0.20 "
        "(api-6b9f7.prod). Closest is its ingress rule 1, which allows TCP 80, but it requires tcp.dst == 80; "
        "the packet has 8080."
    ) in said
