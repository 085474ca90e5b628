"""Check every exec of a read-only session, in all tests, against the guard and the admission policy in ``deploy/``.

The check sits between the runner and its source, so it sees what is really sent. The policy's expressions are taken
from the file and run by RE2, as in the API server: evaluating its CEL would take 50 ms for each command.
"""

import re
import shlex
from collections.abc import Iterator, Sequence
from functools import cache
from typing import Any

import pytest

from ko_tui.backend.access.cluster.runner import CommandRunner
from ko_tui.backend.access.guard import capture
from ko_tui.backend.access.guard.check import check_argv
from ko_tui.backend.access.guard.modes import ALLOW_WRITE, READ_ONLY, Mode
from ko_tui.backend.access.guard.probe import PROGRAM
from ko_tui.backend.access.guard.tables import PINGER_WITH_BOTH, PINGER_WITH_TARGETS, POLICY_TEST
from ko_tui.backend.access.kube.exec import with_time_limit
from ko_tui.backend.access.kube.exec_stream import ExecRequest
from ko_tui.backend.access.source import ExecResult, PodRef, Source, program_name
from tests.support.folders import ROOT
from tests.support.lab.api.admission import compiled_re2

DEPLOY = ROOT / "deploy"
violations: list[str] = []


@cache
def _expressions(profile: str) -> list[tuple[int, Any]]:
    """Return the expression of each known command, after the longest text that the policy compares with it."""
    text = (DEPLOY / f"rbac-{profile}.yaml").read_text().replace("''", "'")  # as YAML quotes it
    tests = re.findall(r"<= (\d+) && variables\.line\.matches\(r'([^']+\$)'\)", text)
    return [(int(length), compiled_re2(expression)) for length, expression in tests]


def is_admitted(argv: Sequence[str]) -> bool:
    """Return whether the read-only policy admits a command; for captures and the probe, whether theirs does."""
    profile = "capture" if program_name(argv) == "tcpdump" or capture.PROGRAM[-1] in argv else "read-only"
    if PROGRAM[-1] in argv or PINGER_WITH_TARGETS.matches(argv[4:]) or PINGER_WITH_BOTH.matches(argv[4:]):
        profile = "probe"
    line = "\x1f".join(argv)
    return any(
        len(line) <= length and expression.search(line) for length, expression in _expressions(profile)
    )


@cache
def violation(argv: tuple[str, ...], mode: Mode) -> str:
    """Return who refuses a command as it is sent; "" when it may run."""
    if not check_argv(argv, mode=mode).allowed:
        return f"the guard ({mode})"
    return "" if is_admitted(argv) or POLICY_TEST.matches(argv[4:]) else "the admission policy"


class CheckedSource:
    """The source of a runner. Notes in ``violations`` each command that a read-only session must not send."""

    def __init__(self, source: Source, mode: Mode) -> None:
        self._source = source
        self._mode = mode

    def __getattr__(self, name: str) -> Any:
        return getattr(self._source, name)

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Any) -> ExecResult:
        """See Source.exec."""
        if self._source.info.kind == "live":
            sent = tuple(with_time_limit(ExecRequest(pod, argv)))
            refuser = "the admission policy (stdin)" if options.get("stdin") else violation(sent, self._mode)
            if refuser:
                violations.append(f"Refused by {refuser}: {shlex.join(argv)}")
        return self._source.exec(pod, argv, **options)


@pytest.fixture(scope="session", autouse=True)
def checked_execs() -> Iterator[None]:
    """Put the check below every runner, also those of fixtures that outlive a test."""
    original = CommandRunner.__init__

    def init(
        self: CommandRunner, source: Any, guard: Any = None, audit: Any = None, mode: Mode = READ_ONLY
    ) -> None:
        checked: Any = source if mode == ALLOW_WRITE else CheckedSource(source, mode)
        original(self, checked, guard, audit, mode)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(CommandRunner, "__init__", init)
        yield


@pytest.fixture(autouse=True)
def only_permitted_execs() -> Iterator[None]:
    """Fail a test after which ``violations`` has an entry. An exception in the exec itself could be swallowed."""
    yield
    found = sorted(set(violations))
    violations.clear()
    if found:
        pytest.fail("\n".join(found), pytrace=False)
