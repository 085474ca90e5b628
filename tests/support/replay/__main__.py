"""Print how what-if does on the recordings.

``python -m tests.support.replay [RELEASE [FILE [CASE]]]``, each a pattern.
"""

from __future__ import annotations

import sys
from collections import Counter
from fnmatch import fnmatch

from tests.support.recordings import RELEASES, load_recordings
from tests.support.replay.replay import replay
from tests.support.replay.steps import step_of

_MAX_DETAILS = 8


def main(releases: str = "*", files: str = "*", cases: str = "*") -> None:
    """Print the cases that are wrong or not predicted, and the counts for each release."""
    for release in (release for release in RELEASES if fnmatch(release, releases)):
        counts: Counter[str] = Counter()
        for recording in load_recordings(release, files):
            if not fnmatch(recording.case, cases):
                continue
            verdict, details = replay(step_of(recording))
            counts[verdict] += 1
            if verdict in ("wrong", "raced", "unpredicted"):
                shown = details[:_MAX_DETAILS] if cases == "*" else details
                print(f"{verdict}: {recording!r}", *shown, sep="\n    ")
        print(f"{release}: {dict(counts)}")


if __name__ == "__main__":
    main(*sys.argv[1:])
