"""``ko-tui check``: the connectivity tests of a file."""

from __future__ import annotations

import argparse
import time
from functools import partial
from pathlib import Path

from ko_tui.cli.messages import counter, note
from ko_tui.cli.options import opened
from ko_tui.cli.signals import cancelled_by_signals
from ko_tui.i18n import tr
from ko_tui.util.files import check_free, writable, write_file

SUMMARY = """Check who can connect to what, and who cannot, against a file of tests. Every path is simulated: no packet
is sent and no pod is created. Exit status 0: all paths are as expected; 1: some are not; 3: some are unknown."""
OPTIONS = {
    "file? FILE=network.toml": "the tests, in TOML (default network.toml)",
    "--write": "write FILE from the current state",
    "--force": "with --write: replace an existing file",
    "--all": "list tests that pass, too",
    "--json": "print JSON, one object per test",
    "--junit XML": "also write the results as JUnit XML",
}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.reach.connectivity import check_connectivity, read_tests
    from ko_tui.cli.output import exit_status, print_result
    from ko_tui.render.connectivity import connectivity_json, connectivity_lines, junit_xml

    path = Path(args.file)
    if args.write:
        return write(args, path)
    tests = read_tests(path)
    if args.junit:
        check_free(Path(args.junit), force=True)
    started = time.monotonic()
    on_progress = counter(tr("{done:,} of {count:,} tests checked"))
    with opened(args) as session, cancelled_by_signals("stopping") as cancel:
        results = check_connectivity(session, tests, cancel=cancel, on_progress=on_progress)
    if args.junit:
        _save(Path(args.junit), junit_xml(results, path.stem, time.monotonic() - started))
        note(tr("wrote {path}", path=args.junit))
    lines = partial(connectivity_lines, results, everything=args.all)
    print_result(args.json, partial(connectivity_json, results), lines)
    return exit_status(result.passed for result in results)


def write(args: argparse.Namespace, path: Path) -> int:
    """Write tests that describe the current state."""
    from ko_tui.backend.reach.baseline import baseline
    from ko_tui.render.connectivity import tests_text

    check_free(path, force=args.force)
    on_progress = counter(tr("{done:,} of {count:,} destinations traced"))
    with opened(args) as session, cancelled_by_signals("stopping") as cancel:
        found = baseline(session, cancel=cancel, on_progress=on_progress)
    if cancel.cancelled:
        note(tr("{path} was not written", path=path))
        return 3
    _save(path, tests_text(found, path.name))
    note(tr("wrote {count} tests to {path}", count=len(found.tests), path=path))
    return 0


def _save(path: Path, text: str) -> None:
    """Write a text file whole, or leave the old one. Raises UsageError."""

    with writable(path):
        write_file(path, text.encode())
