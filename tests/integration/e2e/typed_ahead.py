"""Type journeys in one piece, and compare where they end with the same keys typed one after another.

``python -m tests.integration.e2e.typed_ahead [TIMES]`` counts the journeys that end at another place, or with
another text.
"""

from __future__ import annotations

import re
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NoReturn

from tests.integration.e2e.pseudoterminal import Pseudoterminal, load_program, start, start_loaded

# Each goes on where the one before it ended: keys, and what the screen shows once they are obeyed.
# Flows selects the busiest row once the packets are counted, so its rows are chosen by name.
JOURNEYS = (
    (("4", "TUNNEL KEY"), ("/attach-net\r", "/attach-net"), ("\r", "PRIO")),
    (("\x1b", "TUNNEL KEY"), ("\x1b", "ovn-default"), ("/ovn-default\r", "/ovn-default"), ("\r", "PRIO")),
    ((":lflow ovn-default ls_in_lb\r", "ls_in_lb ·"), ("/np1\r", "› /np1")),
    (("\x1b", "Flows › ovn-default"), ("\x1b", "TUNNEL KEY"), ("1", "northd")),
    (("2", "NAMESPACE"), ("/web-1\r", "1 of 49"), ("t", "default/web-1")),
    (
        ("\x1b:trace default/client svc/kube-system/kube-dns udp 53\r", "Allowed"),
        ("j", "Picks next hop"),
    ),
    ((":raw\r", "ingress(dp="), ("\x1b", "Allowed"), ("\x1b", "/web-1")),
    (
        ("\x1b", "49 items"),
        ("w", "Related objects"),
        ("z", "Logical switch port"),
        ("\x1b", " cell "),
    ),
    (
        ("?", "help"),
        ("\x1b", "49 items"),
        ("o", "apiVersion"),
        ("\x1b", "49 items"),
        (":openflow\r", "kube-ovn-worker2"),
    ),
    (("\r", "phy_to_log"), ("\x1b", "kube-ovn-worker2"), ("q", "Quit ko-tui?"), ("\x1b", "kube-ovn-worker2")),
    ((":pods /coredns\r", "of 49"), ("w", "why"), ("\x1b", "of 49"), (":netpol\r", "np1")),
    (
        ("\x10", "Search for commands"),
        ("\x1b", "np1"),
        (":vpcs\r", "ovn-cluster"),
        ("\x1b1:drops\r", " counters, "),
    ),
)


def settled(text: str) -> str:
    """Return a screen without ages."""
    return re.sub(r"\d+ (s|min|h|d) ago", "ago", text)


def misled(directory: Path, run: Callable[[Sequence[str]], NoReturn] = start) -> dict[str, str]:
    """Type all journeys in two terminals; return those that ended elsewhere in one piece, with that screen."""
    found = {}
    (directory / "slow").mkdir()
    (directory / "fast").mkdir()
    with (
        Pseudoterminal(directory / "slow", run=run) as slow,
        Pseudoterminal(directory / "fast", run=run) as fast,
    ):
        for terminal in (slow, fast):
            terminal.until(lambda text: "Tour 1/7" in text)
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

            try:
                fast.until(same, 60)
            except AssertionError:
                found[keys] = fast.text() + "\ninstead of\n" + slow.text()
                break  # those that follow would begin elsewhere
    return found


def main(times: int = 10) -> int:
    """Type every journey ``times`` times; return 1 when one ended elsewhere."""
    load_program()
    wrong = 0
    for _ in range(times):
        with tempfile.TemporaryDirectory() as folder:
            for keys, screens in misled(Path(folder), start_loaded).items():
                wrong += 1
                print(f"{keys!r} ended at\n{screens}", flush=True)
    print(f"{times} times {len(JOURNEYS)} journeys, {wrong} ended elsewhere")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
