"""Crawl the screens, and print one line for each defect: rule, place, the keys that lead there, and the text."""

import argparse
import asyncio
import os
import sys
import tempfile
import time
from contextlib import chdir
from unittest.mock import patch

from tests.integration.screens.crawler.crawl import Limits, crawl
from tests.integration.screens.crawler.report import Report
from tests.integration.screens.crawler.starts import CLUSTERS, SIZES, STARTS

TERMINAL = {"LANG": "C.UTF-8", "LC_ALL": "C.UTF-8", "TERM": "xterm-256color", "COLORTERM": "truecolor"}


def size(text: str) -> tuple[int, int]:
    """Return the columns and rows of a text such as 80x24."""
    columns, rows = text.split("x")
    return int(columns), int(rows)


def parse_options() -> argparse.Namespace:
    """Return the options of the command line."""
    limits = Limits()
    names = [start.name for start in STARTS["demo"]]
    parser = argparse.ArgumentParser(prog=f"python -m {__package__}", description=__doc__)
    parser.add_argument("--depth", type=int, default=limits.depth, help="keys in a row")
    parser.add_argument("--budget", type=int, default=limits.budget, help="keys to try from each start")
    parser.add_argument("--rows", type=int, default=limits.rows, help="lines to go down in each list")
    parser.add_argument("--start", action="append", choices=names, default=[])
    parser.add_argument("--size", action="append", type=size, metavar="WxH")
    parser.add_argument("--cluster", action="append", choices=list(CLUSTERS))
    return parser.parse_args()


def main() -> int:
    """Print the defects. Return 1 if there are any."""
    options = parse_options()
    limits = Limits(options.depth, options.budget, options.rows)
    report = Report()
    with (
        tempfile.TemporaryDirectory() as folder,
        chdir(folder),
        patch.dict(os.environ, TERMINAL, HOME=folder, KO_TUI_STATE=folder, KUBECONFIG=f"{folder}/none"),
        patch("ko_tui.backend.model.settling.WAITS", (0.0, 0.0, 0.0)),
    ):
        os.environ.pop("NO_COLOR", None)
        for cluster in options.cluster or CLUSTERS:
            for terminal in options.size or SIZES:
                asyncio.run(crawl(report, cluster, terminal, limits, options.start))
    print(*report.lines(), f"{report.summary()}; {time.process_time():.0f} s of CPU", sep="\n")
    return 1 if report.defects else 0


if __name__ == "__main__":
    sys.exit(main())
