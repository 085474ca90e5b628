"""What it costs the open Pods screen of 5,000 pods (``PODS``) to show that a NetworkPolicy was deleted."""

from __future__ import annotations

import time
from contextlib import closing
from itertools import cycle

from bench._figures import at_most
from bench._meter import Meter
from bench._terminal import AT_PODS, Pty
from bench.idle import MINUTE, NOW, PODS, keep_reading
from tests.support.lab.big.lab import BigLab
from tests.support.lab.cluster import why_unavailable
from tests.support.lab.topology import dotted

KEY_PAUSE = 0.5  # seconds
DOWN, UP = b"\x1b[B", b"\x1b[A"


def key_delays(terminal: Pty, while_shown: str) -> list[float]:
    """Move the cursor until a text is gone, and return the seconds from each key to the next output."""
    delays = []
    keys = cycle((DOWN, UP))
    deadline = time.monotonic() + 5 * MINUTE
    while while_shown in terminal.text():
        pressed = time.monotonic()
        assert pressed < deadline, terminal.text()
        terminal.press(next(keys))
        terminal.read(MINUTE)
        delays.append(time.monotonic() - pressed)
        keep_reading(terminal, KEY_PAUSE)
    return delays


def measure(lab: BigLab, terminal: Pty) -> None:
    policy = lab.shape.late_policy
    blocks = f" {policy.name}"
    terminal.wait("Status")
    terminal.press(b"2")
    terminal.wait(" items")
    terminal.press(f"/{policy.app.template_hash}\r".encode())
    terminal.wait(blocks, 5 * MINUTE)
    keep_reading(terminal, MINUTE)  # for the other rows
    cpu = terminal.cpu()
    lab.server.store.delete(lab.server.catalogue.of("NetworkPolicy"), policy.namespace.name, policy.name)
    lab.cluster.nbctl("--wait=sb", "pg-del", dotted(f"{policy.name}.{policy.namespace.name}"))
    delays = key_delays(terminal, blocks)
    at_most("policy_change.cpu", terminal.cpu() - cpu, 2)
    print(f"# median of {len(delays)} keys: {1000 * sorted(delays)[len(delays) // 2]:.0f} ms")
    at_most("policy_change.slowest_key_ms", 1000 * max(delays), 100)


def main() -> None:
    if reason := why_unavailable():
        print(f"# policy_change: {reason}")
        return
    with (
        BigLab(PODS) as lab,
        closing(Meter(lab)) as meter,
        Pty([*NOW.argv, *AT_PODS], size=(160, 48), env=meter.environment(NOW)) as terminal,
    ):
        measure(lab, terminal)


if __name__ == "__main__":
    main()
