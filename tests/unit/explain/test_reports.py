"""``ko-tui explain`` on what bug reports contain: events, logs and error chains."""

import re
from pathlib import Path

import pytest

from ko_tui.backend.commands.explain.inputs import explain_path
from ko_tui.backend.commands.explain.text import Skipped, explain_text
from ko_tui.render.explain.sections import explanation_lines, skipped_notes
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


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(("patterns", "text"), REPORTS, ids=[patterns[:30] for patterns, _ in REPORTS])
def test_an_excerpt_is_explained(patterns: str, text: str) -> None:
    check(patterns, text)


@pytest.mark.parametrize(
    ("name", "patterns"),
    [
        ("events-with-the-reason", "no free.*shop/cart-5"),
    ],
)
def test_a_whole_output_is_explained(name: str, patterns: str) -> None:
    check(patterns, (FIXTURES / "pasted" / f"{name}.txt").read_text())


def test_the_end_of_a_long_error_is_read() -> None:
    check(
        "/run/a: permission denied.*lacks permission",
        f"failed to add: {'12 ' * 2000}: /run/a: permission denied",
    )


@pytest.mark.parametrize(
    "text", ["I tried again and it failed to start", "NAME   COLOR\na      red", "apiVersion: ["]
)
def test_other_text_is_not_explained(text: str) -> None:
    assert not explain_text(text).ok


UNSUPPORTED = {
    "devices": "3: ovn0: <BROADCAST,MULTICAST> mtu 1400 qdisc noop state DOWN\n    inet 100.64.0.2/16 scope global\n",
    "host_routes": "10.16.0.0/16 via 100.64.0.1 dev ovn0\n",
    "host_rules": "32766:\tfrom all lookup main\n",
    "neighbours": "100.64.0.1 dev ovn0  FAILED\n",
    "iptables": "Chain FORWARD (policy DROP)\n 12 600 DROP  all  --  *  *  10.1.1.1  0.0.0.0/0\n",
    "nft": "table ip x {\n chain f {\n  ip saddr 10.1.1.1 drop\n }\n}\n",
    "packets": "10:00:00.000000 ARP, Request who-has 192.0.2.7 tell 192.0.2.1, length 28\n",
    "ping": "5 packets transmitted, 0 packets received, 100% packet loss\n",
    "table": "NAME   READY   STATUS   RESTARTS   AGE\nkube-ovn-cni-a   0/1   CrashLoopBackOff   6   16h\n",
    "manifests": "apiVersion: v1\nkind: Pod\nmetadata:\n  annotations:\n    ovn.kubernetes.io/logical_switch: a\n",
}
HEALTHY_LOG = "I0101 10:00:00.000000 7 controller.go:9] Started workers\n"


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("kind", UNSUPPORTED)
@pytest.mark.parametrize(("above", "below"), [("", ""), (HEALTHY_LOG, ""), ("", HEALTHY_LOG)], ids=range(3))
def test_an_unsupported_output_is_reported(kind: str, above: str, below: str) -> None:
    text = above + UNSUPPORTED[kind] + below
    result = explain_text(text)
    assert [(finding.key, finding.facts["kind"]) for finding in result.findings] == [(Skipped.key, kind)]
    assert len(result.sections) == bool(above or below)
    assert "ko-tui status" in skipped_notes(result)[-1]


def test_unsupported_outputs_in_a_log_bundle_are_reported(tmp_path: Path) -> None:
    for name, text in {**UNSUPPORTED, "controller": HEALTHY_LOG}.items():
        (tmp_path / f"{name}.log").write_text(text)
    (finding,) = explain_path(tmp_path).findings
    assert finding.key == Skipped.key
    assert str(len(UNSUPPORTED)) in finding.title and "ko-tui status" in finding.title
