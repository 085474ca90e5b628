"""Journeys typed in one piece into a real terminal end where the same keys end one after another."""

import re
from pathlib import Path

import pytest

from tests.integration.e2e.pseudoterminal import Pseudoterminal

pytestmark = pytest.mark.e2e

# Each goes on where the one before it ended: keys, and what the screen shows once they are obeyed.
# Flows selects the busiest row once the packets are counted, so its rows are chosen by name.
JOURNEYS = (
    (("4", "TUNNEL KEY"), ("/attach-net\r", "/attach-net"), ("\r", "PURPOSE")),
    (("\x1b", "TUNNEL KEY"), ("\x1b", "ovn-default"), ("/ovn-default\r", "/ovn-default"), ("\r", "PURPOSE")),
    ((":lflow ovn-default ls_in_lb\r", "ls_in_lb ·"), ("/np1\r", "› /np1")),
    (("\x1b", "Flows › ovn-default"), ("\x1b", "TUNNEL KEY"), ("1", "northd")),
    (("2", "NAMESPACE"), ("/web-1\r", "1 of 49"), ("t", "default/web-1")),
    (
        ("\x1b:trace default/client svc/kube-system/kube-dns udp 53\r", "Allowed"),
        ("k", "Finds the sender's"),  # the rows below the cursor change when the hosts are read
    ),
    ((":raw\r", "ingress(dp="), ("\x1b", "Allowed"), ("\x1b", "/web-1")),
    (
        ("\x1b", "49 items"),
        ("w", "Related objects"),
        ("z", "Logical switch port"),
        ("\x1b", "49 items"),
    ),
    (
        ("?", "All actions"),
        ("\x1b", "49 items"),
        ("o", "apiVersion"),
        ("\x1b", "49 items"),
        (":openflow\r", "kube-ovn-worker2"),
    ),
    (("\r", "phy_to_log"), ("\x1b", "kube-ovn-worker2"), ("q", "Quit ko-tui?"), ("\x1b", "kube-ovn-worker2")),
    ((":pods /coredns\r", "of 49"), ("w", "why"), ("\x1b", "of 49"), (":netpol\r", "np1")),
    (
        ("\x10", "All actions  /"),
        ("\x1b", "/filter"),
        ("\x1b", "np1"),
        (":vpcs\r", "ovn-cluster"),
        ("\x1b1:drops\r", " counters, "),
    ),
)


def settled(text: str) -> str:
    """Return a screen without ages."""
    return re.sub(r"\d+ (s|min|h|d) ago", "ago", text)


def test_journeys_typed_in_one_piece_end_at_the_same_place(tmp_path: Path) -> None:
    (tmp_path / "slow").mkdir()
    (tmp_path / "fast").mkdir()
    with Pseudoterminal(tmp_path / "slow") as slow, Pseudoterminal(tmp_path / "fast") as fast:
        for terminal in (slow, fast):
            terminal.until(lambda text: "Tour 1/8" in text)
            terminal.type(b"2")
            terminal.until(lambda text: "49 items" in text)
        for journey in JOURNEYS:
            keys = "".join(keys for keys, _ in journey)
            fast.type(keys.encode())
            for typed, words in journey:
                slow.type(typed.encode())
                slow.until(lambda text, words=words: words in text)

            def same(text: str, words: str = words) -> bool:
                slow.read(0)
                return words in text and settled(text) == settled(slow.text())

            print(f"{keys!r} leads to\n{slow.text()}")
            fast.until(same, 60)
