"""``ko-tui explain`` on what bug reports contain: kubectl's output, captures, firewalls and error chains."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from ko_tui.backend.commands.explain.text import explain_text
from ko_tui.render.explain.sections import explanation_lines
from ko_tui.render.lines import plain
from tests.support.folders import FIXTURES

# Each text follows a line "=== WANTED ~ UNWANTED" with patterns for its explanation.
REPORTS = [part.split("\n", 1) for part in (FIXTURES / "pasted_reports.txt").read_text().split("=== ")[1:]]


def explained(text: str) -> str:
    return "\n".join(map(plain, explanation_lines(explain_text(text), 500)))


def check(patterns: str, text: str) -> None:
    wanted, _, unwanted = patterns.partition(" ~ ")
    explanation = explained(text)
    assert re.search(wanted, explanation, re.DOTALL)
    assert not unwanted or not re.search(unwanted, explanation)


@pytest.mark.parametrize(("patterns", "text"), REPORTS, ids=[patterns[:30] for patterns, _ in REPORTS])
def test_an_excerpt_is_explained(patterns: str, text: str) -> None:
    check(patterns, text)


@pytest.mark.parametrize(
    ("name", "patterns"),
    [
        ("events-with-the-reason", "no free.*shop/cart-5"),
        ("arp-in-tcpdump", "203.0.113.254 .*0a:00:00:00:00:01, 0a:00:00:00:00:77"),
        ("two-lists", "172.16.0.100:80.*NAT rules: 1"),
        ("kube-proxy-nftables", "10.96.1.2: rejected.*port 443 from any to 10.96.0.1 ~ from any to any"),
        ("kube-proxy-iptables", "port 30053 from any to any local address ~ to any:|--rsource"),
    ],
)
def test_a_whole_output_is_explained(name: str, patterns: str) -> None:
    check(patterns, (FIXTURES / "pasted" / f"{name}.txt").read_text())


def test_a_list_directly_below_a_wide_list_is_kept() -> None:
    check("NAT rules: 1", re.sub(r"\$ .*\n", "", (FIXTURES / "pasted" / "two-lists.txt").read_text()))


@pytest.mark.parametrize("path", sorted((FIXTURES / "tcpdump_text").iterdir()), ids=lambda path: path.stem)
def test_the_options_of_tcpdump_do_not_change_the_result(path: Path) -> None:
    check("handshake completed.*1 of 1 echo ~ ===|not understood|no reply", path.read_text())


def test_the_end_of_a_long_error_is_read() -> None:
    check(
        "/run/a: permission denied.*lacks permission",
        f"failed to add: {'12 ' * 2000}: /run/a: permission denied",
    )


def test_jumps_that_multiply_or_loop_are_limited() -> None:
    jumps = [f"-A C{n} -i e{n}{side} -j C{(n + 1) % 18}" for n in range(18) for side in "ab"]
    check("more jumps than are shown", "\n".join([*jumps, "-A C0 -j DROP"]))


@pytest.mark.parametrize(
    "text", ["I tried again and it failed to start", "NAME   COLOR\na      red", "apiVersion: ["]
)
def test_other_text_is_not_explained(text: str) -> None:
    assert not explain_text(text).ok
