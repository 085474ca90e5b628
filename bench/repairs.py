"""``ko-tui fix`` in a cluster of 2,000 pods, from Enter to the last repair. Goal: at most 10 s.

Each repair is tried by a real ovn-northd. What OVN's programs need is told beside it: ``what-if`` of a command that
changes no flow starts them on the same databases.
"""

from __future__ import annotations

import statistics
from contextlib import closing

from bench._builds import ROOT
from bench._figures import at_most
from bench._meter import Meter, Program
from tests.support.lab.big.lab import BigLab
from tests.support.lab.cluster import why_unavailable

PODS, ROUNDS, LIMIT = 2000, 3, 600
NO_CHANGE = ("what-if", "--", "nbctl", "set", "NB_Global", ".", "external_ids:a=b")


def seconds(meter: Meter, words: tuple[str, ...]) -> float:
    """Return how long a command takes."""
    cost = meter.run(Program.ko_tui("now", ROOT), words, LIMIT)
    assert cost.exit_code == 0, meter.output.read_text()
    return cost.seconds


def main() -> None:
    if reason := why_unavailable():
        print(f"# repairs: {reason}")
        return
    with BigLab(PODS) as lab, closing(Meter(lab)) as meter:
        words = ("fix", "default/client", lab.shape.late_policy.app.pods[0].key, "tcp", "8080")
        taken = [(seconds(meter, words), seconds(meter, NO_CHANGE)) for _ in range(ROUNDS)]
    fix, start = map(statistics.median, zip(*taken, strict=True))
    at_most(f"fix_{PODS}_seconds", fix, 10)
    print(f"# fix: {fix / start:.2f} times a what-if that changes nothing ({start:.1f} s)")


if __name__ == "__main__":
    main()
