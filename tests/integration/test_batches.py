"""Small reads that share an exec: the real script, through the lab's API, with programs that the tests provide."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial

import pytest

from ko_tui.backend.access.cluster.runner import CommandRun, CommandRunner
from ko_tui.backend.access.guard.batch import MAX_COMMANDS, batch_argv
from ko_tui.backend.access.guard.modes import READ_ONLY, STRICT, Mode
from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.backend.access.source import ExecInterruptedError, ExecTimeoutError, ProgramStartError
from ko_tui.errors import KoError, PolicyRefusal
from tests.integration.source_lab import CLIENT, lab, module_lab, source
from tests.support.lab.api.runtime import PlainRuntime
from tests.support.lab.handle import ApiOnlyLab

__all__ = ["lab", "module_lab", "source"]
Install = Callable[[str, str], None]
LINKS = "ip addr show"
FLOWS = "ovs-ofctl --timeout=5 dump-aggregate br-int"
ROUTES = "ip -4 route show table all"


class Runner(CommandRunner):
    """A runner that keeps its audit log, and counts its execs."""

    def __init__(self, lab: ApiOnlyLab, source: LiveSource, mode: Mode = READ_ONLY) -> None:
        self.logged: list[CommandRun] = []
        self._lab = lab
        lab.server.audit.clear()
        super().__init__(source, audit=lambda run, *_: self.logged.append(run), mode=mode)

    @property
    def execs(self) -> int:
        return sum(request.path.endswith("/exec") for request in self._lab.audit)

    def together(self, *lines: str, timeout: float = 30) -> list[CommandRun | KoError]:
        return self.gather([partial(self.run, CLIENT, line.split(), timeout=timeout) for line in lines])


def summary(outcomes: Sequence[CommandRun | KoError]) -> list[object]:
    return [
        type(run) if isinstance(run, KoError) else (run.stdout, run.stderr, run.exit_code) for run in outcomes
    ]


@pytest.fixture
def install(lab: ApiOnlyLab) -> Iterator[Install]:
    runtime = lab.runtime
    assert isinstance(runtime, PlainRuntime)

    def write(name: str, script: str) -> None:
        (runtime.bin / name).write_text(f"#!/bin/sh\n{script}\n")
        (runtime.bin / name).chmod(0o755)

    write("ip", "echo links")
    write("ovs-ofctl", "echo flows")
    yield write
    for program in runtime.bin.iterdir():
        program.unlink()


BOTH = [("links\n", "", 0), ("flows\n", "", 0)]


@pytest.mark.parametrize(
    "script",
    [
        "true",
        r"printf '\n a\\b %%s\r\n\n'; printf 'no line break' >&2; exit 7",
        r"printf '1 out :x\n1 end :\n\nexit 9\n'",
        "seq -s 网 40000 & seq 3000 >&2; wait",
        "echo late >&2; kill -ALRM $$",
    ],
)
def test_a_command_gets_the_same_result_as_alone(
    lab: ApiOnlyLab, source: LiveSource, install: Install, script: str
) -> None:
    install("ip", script)
    runner = Runner(lab, source)
    runs = runner.together(LINKS, FLOWS, ROUTES)
    assert runner.execs == 1 and runner.logged == runs
    assert summary(runs) == summary([runner.run(CLIENT, line.split()) for line in (LINKS, FLOWS, ROUTES)])


def test_the_script_does_not_interpret_arguments(source: LiveSource) -> None:
    words = ["$HOME", "*", "a  b", "'", "$(echo x)"]
    output = source.exec(CLIENT, batch_argv([("printf", "<%s>", *words)])).stdout.decode()
    assert "".join(f"<{word}>" for word in words) in output


@pytest.mark.usefixtures("install")
def test_each_command_passes_the_guard(lab: ApiOnlyLab, source: LiveSource) -> None:
    assert summary(Runner(lab, source).together(LINKS, FLOWS, "echo hello")) == [*BOTH, PolicyRefusal]


def test_a_read_that_needs_another_runs_in_the_next_exec(
    lab: ApiOnlyLab, source: LiveSource, install: Install
) -> None:
    install("nsenter", 'echo "$1"')
    runner = Runner(lab, source)

    def read(number: int) -> str:
        name = runner.run(CLIENT, LINKS.split(), timeout=30).stdout.strip()
        return runner.run(
            CLIENT, f"nsenter --net=/run/netns/{name}{number} {LINKS}".split(), timeout=30
        ).stdout

    numbers = range(MAX_COMMANDS + 2)
    outputs = runner.gather([partial(read, number) for number in numbers])
    assert outputs == [f"--net=/run/netns/links{number}\n" for number in numbers]
    assert runner.execs == 3


def test_a_command_that_hangs_fails_alone(lab: ApiOnlyLab, source: LiveSource, install: Install) -> None:
    install("ip", "exec sleep 60")
    hung, other = Runner(lab, source).together(LINKS, FLOWS, timeout=2)
    assert isinstance(hung, ExecTimeoutError) and hung.what.startswith("ip ")
    assert isinstance(other, CommandRun) and other.stdout == "flows\n" and other.duration_ms < 1900


def test_a_program_that_cannot_start_fails_alone(
    lab: ApiOnlyLab, source: LiveSource, install: Install
) -> None:
    install("nsenter", "echo 'nsenter: failed to execute ip' >&2; exit 127")
    outcomes = Runner(lab, source).together(LINKS, FLOWS, f"nsenter --net=/run/netns/a {LINKS}")
    assert summary(outcomes) == [*BOTH, ProgramStartError]


@pytest.mark.usefixtures("install")
def test_a_broken_stream_fails_all_of_its_commands(lab: ApiOnlyLab, source: LiveSource) -> None:
    runner = Runner(lab, source)
    with lab.faults.active("no_status", command=LINKS):
        assert summary(runner.together(LINKS, FLOWS)) == [ExecInterruptedError] * 2
    assert summary(runner.together(LINKS, FLOWS)) == BOTH and runner.execs == 2


@pytest.mark.parametrize("obstacle", ["policy", "proxy", "sh", "awk"])
def test_single_execs_follow_a_batch_that_cannot_run(
    lab: ApiOnlyLab, source: LiveSource, install: Install, obstacle: str
) -> None:
    refusals = {"policy": "denied request", "proxy": "<title>Forbidden</title>"}
    if obstacle in refusals:
        lab.faults.add("http_status", path="/exec", code=403, message=refusals[obstacle], times=1)
    else:
        install(obstacle, "exit 127")
    runner = Runner(lab, source)
    for execs in (3, 5):
        assert summary(runner.together(LINKS, FLOWS)) == BOTH
        assert runner.execs == len(runner.logged) == execs


@pytest.mark.usefixtures("install")
def test_strict_mode_starts_no_shell(lab: ApiOnlyLab, source: LiveSource) -> None:
    runner = Runner(lab, source, STRICT)
    assert summary(runner.together(LINKS, FLOWS)) == BOTH and runner.execs == 2
