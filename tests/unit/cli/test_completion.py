"""What completion offers. tests/integration/e2e/test_shell_completion.py presses Tab in real shells."""

import os
import threading
from collections.abc import Iterator
from unittest.mock import patch

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.cli import completion_names
from ko_tui.cli.completion import complete_for_kubectl


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("wh", "whois why :4"),
        ("status -o p", "prometheus :4"),
        ("status --output=y", "yaml :4"),
        ("pods --prob", "--problems :4"),
        ("--demo why pr", "prod/ :6"),
        ("why --demo prod/", "prod/api-6b9f7 prod/db-0 :4"),
        ("--demo why -n prod a", "api-6b9f7 :4"),
        ("--demo pods -n pr", "prod :4"),
        ("--demo trace client svc/w", "svc/web :4"),
        ("--demo trace client -n prod ap", "api-6b9f7 :4"),
        ("--demo why svc/kube-system/kube-d", "svc/kube-system/kube-dns :4"),
        ("--demo trace node/kube-ovn-c", "node/kube-ovn-control-plane :4"),
        ("--demo trace client server u", "udp :4"),
        ("--demo vsctl kube-ovn-c", "kube-ovn-control-plane :4"),
        ("nbctl lr-route-l", "lr-route-list :4"),
        ("--snapshot missing why a", ":4"),
    ],
)
def test_completions(line: str, expected: str) -> None:
    with patch.dict(os.environ):
        assert set(complete_for_kubectl(line.split()).splitlines()) == set(expected.split())


def test_only_plain_names_reach_the_shell() -> None:
    names = ["web", "a b", "--all", "a;b", "a\nb"]
    assert completion_names.read_names(lambda *_: names, SessionOptions(), "") == ["web"]


def test_a_silent_cluster_does_not_block_the_shell() -> None:
    responds = threading.Event()

    def read(*_: object) -> Iterator[str]:
        responds.wait()
        yield "late"

    assert completion_names.read_names(read, SessionOptions(), "", timeout=0) == []
    responds.set()
