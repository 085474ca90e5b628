"""Make each read of a command fail in turn: remove its program from the image, or refuse its file."""

import json
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Any
from urllib.parse import parse_qs

from ko_tui.backend.access.guard.batch import split_batch
from tests.lab.command_line import CommandLine
from tests.support.lab.image import program_of
from tests.support.lab.running import RunningLab

_FILES = ("/proc/", "/sys/", "/etc/", "/var/log/")
_NAMESPACE_OPTION = "--net="


@dataclass(frozen=True)
class Answer:
    """The exit status of a command, its checks or findings, and the commands that it ran in pods."""

    status: int
    findings: Sequence[dict[str, Any]]
    commands: Sequence[Sequence[str]]
    unread: Sequence[str]  # status lists these apart from its findings

    def keys(self, *severities: str) -> set[tuple[str, str]]:
        """Return the key and the object of each finding with one of these severities."""
        return {(item["key"], item["object"]) for item in self.findings if item["severity"] in severities}


def answer_of(line: CommandLine, lab: RunningLab, words: Sequence[str]) -> Answer:
    """Run a command with --json."""
    earlier = len(lab.audit)
    done = line(lab, *words, "--json")
    result = json.loads(done.out or "{}")
    execs = [
        parse_qs(request.query)["command"]
        for request in lab.audit[earlier:]
        if request.path.endswith("/exec")
    ]
    commands = [command for argv in execs for command in split_batch(argv[4:]) or [argv]]  # after timeout(1)
    findings = result.get("checks") or result.get("findings") or []
    return Answer(done.status, findings, commands, result.get("partial", ()))


def obstacles(lab: RunningLab, answer: Answer) -> Iterator[tuple[str, AbstractContextManager[None]]]:
    """Yield each program and file that an answer used, with a block in which it is missing or refused."""
    programs = {program_of(argv) for argv in answer.commands}
    files = set[str]()
    for argv in answer.commands:
        files.update(word for word in argv if word.startswith(_FILES))
        programs.update(program_of(argv[index + 1 :]) for index in _namespace_options(argv))
        if "sh" in argv:
            programs.update(word for word in argv[argv.index("sh") + 2].split() if lab.image.has(word))
    for program in sorted(filter(lab.image.has, programs)):
        yield program, lab.image.without(program)
    for file in sorted(files):
        yield file, lab.image.refusing(file)


def _namespace_options(argv: Sequence[str]) -> list[int]:
    return [index for index, word in enumerate(argv) if word.startswith(_NAMESPACE_OPTION)]
