"""``--summary``, ``--minimal``, ``--detailed`` and ``--all`` print what ovn-trace itself prints for them."""

from __future__ import annotations

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from tests.integration.source_lab import opened
from tests.lab.command_line import CommandLine
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab
PING = ("default/client", "default/server", "icmp")


def by_itself(lab: RunningLab, *options: str) -> str:
    with opened(lab) as source:
        session = Cluster(source, SessionOptions())
        tool, *words = prepare_trace(session, parse_line(" ".join(PING))).ovn_trace
        run = session.run(session.leader("sb").pod, (tool, *options, *words))
        session.close()
    return run.stdout


@pytest.mark.sample(every=3)
@pytest.mark.parametrize("word", ["trace", "ovn-trace"])
@pytest.mark.parametrize(
    "options", [("--summary",), ("--minimal",), ("--detailed",), ("--minimal", "--summary"), ("--all",)]
)
def test_the_tools_own_forms(
    running_lab: RunningLab, line: CommandLine, word: str, options: tuple[str, ...]
) -> None:
    done = line(running_lab, word, *PING, *options)
    assert done.status == 0 and done.out == by_itself(running_lab, *options)


def test_the_status_is_the_verdict_s(running_lab: RunningLab, line: CommandLine) -> None:
    done = line(running_lab, "ovn-trace", "default/server", "prod/api-6b9f7", "tcp", "80", "--minimal")
    assert done.status == 1 and done.out.startswith("# tcp,") and "Dropped" not in done.out


def test_the_reply_in_that_form(running_lab: RunningLab, line: CommandLine) -> None:
    done = line(running_lab, "trace", *PING, "--reply", "--summary")
    assert done.status == 0 and 'inport="server.default") {' in done.out


@pytest.mark.parametrize("more", [("--engine", "local"), ("--json",), ("--demo",)])
def test_what_has_no_such_form_says_so(
    line: CommandLine, running_lab: RunningLab, more: tuple[str, ...]
) -> None:
    done = line(running_lab, "trace", *PING, "--summary", *more)
    assert done.status == 2 and "--summary" in done.err and not done.out
