"""``--raw`` prints what ovn-trace itself prints."""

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


def by_itself(lab: RunningLab) -> str:
    with opened(lab) as source:
        session = Cluster(source, SessionOptions())
        argv = prepare_trace(session, parse_line(" ".join(PING))).ovn_trace
        run = session.run(session.leader("sb").pod, argv)
        session.close()
    return run.stdout


@pytest.mark.gate
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("word", ["trace", "ovn-trace"])
def test_the_output_is_that_of_ovn_trace(running_lab: RunningLab, line: CommandLine, word: str) -> None:
    done = line(running_lab, word, *PING, "--raw")
    assert done.status == 0 and done.out == by_itself(running_lab)


@pytest.mark.taped
def test_the_status_is_the_verdict_s(running_lab: RunningLab, line: CommandLine) -> None:
    done = line(running_lab, "ovn-trace", "default/server", "prod/api-6b9f7", "tcp", "80", "--raw")
    assert done.status == 1 and done.out.startswith("# tcp,") and "Dropped" not in done.out


@pytest.mark.taped
def test_the_reply_in_that_form(running_lab: RunningLab, line: CommandLine) -> None:
    done = line(running_lab, "trace", *PING, "--reply", "--raw")
    assert done.status == 0 and 'inport="server.default")' in done.out
