"""A thousand connectivity tests on the bundled cluster, each of one path. Goal: ten seconds."""

from __future__ import annotations

import itertools
import time

from ko_tui.backend.paths.reach.connectivity import check_connectivity
from ko_tui.backend.paths.reach.connectivity_file import parse_tests
from tests.support.saved import open_model

TESTS, GOAL = 1000, 10.0


def main() -> None:
    session = open_model()
    names = [
        end.key
        for end in session.inventory().endpoints
        if end.kind == "pod" and end.lsp and not end.why_untraceable
    ]
    pairs = ((a, b, port) for port in range(80, 90) for a, b in itertools.permutations(names, 2))
    text = "".join(
        f"[[test]]\nto = '{to} tcp {port}'\nallow = '{source}'\n"
        for source, to, port in itertools.islice(pairs, TESTS)
    )
    started = time.perf_counter()
    results = check_connectivity(session, parse_tests(text, "network.toml"))
    seconds = time.perf_counter() - started
    good = len(results) == TESTS and seconds <= GOAL
    print(f"check_1000_seconds {seconds:.4g} <={GOAL:g} {'ok' if good else 'short'}", flush=True)
    session.close()


if __name__ == "__main__":
    main()
