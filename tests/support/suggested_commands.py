"""Find the commands in advice, and run them in the state of a saved cluster."""

import hashlib
import json
import os
import re
import shlex
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from functools import cached_property
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import msgspec

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.commands.query import Live, Query, Result
from ko_tui.backend.model.unread import read_or
from ko_tui.cli.command_parser import parse_command
from ko_tui.command_list import QUERIES
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.syntax.global_options import find_command
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import run

_VERBS = "annotate|auth|config|delete|describe|edit|exec|get|label|logs|patch|rollout|scale"
_START = re.compile(rf"\b(?:ko-tui (?:--allow-write )?(?:{'|'.join(QUERIES)})|kubectl (?:{_VERBS}))(?![\w-])")
# A command ends with its clause, at a pipe, or at a word of the sentence around it.
_PROSE = (
    "and|can|checks|counts|creates|does|for|from|includes|lists|may|names|on|or|"
    "prints|reads|rebuilds|removes|shows|to|with|without|also"
)
_ARGUMENTS = re.compile(rf"(?:'[^']*'|\$\(.*?\)|(?!(?<! )[.,:;](?:\s|$)|\)|\n| [(|&]| (?:{_PROSE}) ).)*")
PLACEHOLDER = re.compile(r"\b(?:ADDRESS|CHASSIS|DESTINATION|FILE|N|NAME|NODE|POD|PORT|ROUTER|SOURCE|VPC)\b")


def commands_in(advice: str) -> Iterator[list[str]]:
    """Yield the words of each command of ko-tui or kubectl in an English text."""
    for start in _START.finditer(advice):
        arguments = _ARGUMENTS.match(advice, start.end())
        assert arguments
        yield shlex.split(start[0] + arguments[0].replace("$(date +%s)", "1"))


def parse(words: list[str]) -> tuple[str, list[str], Query[Result]]:
    """Return the name, the arguments and the query of a command of ko-tui."""
    words = words[1:]
    position = find_command(words) or 0
    name, *arguments = words[position:]
    return name, arguments, parse_command(name, words[:position], arguments)[0]


class CommandRunner(ExitStack):
    """Runs ko-tui on the cluster, ovn-nbctl and ovn-sbctl on copies of its databases, and kubectl on its objects.

    kubectl talks to the lab's API server.
    """

    def __init__(self, cluster: Cluster, folder: Path) -> None:
        super().__init__()
        self._cluster, self._folder = cluster, folder

    def run_all(self, advice: Iterable[str]) -> list[list[str]]:
        """Run the commands in texts, and raise an error if one fails. Return those that need a live pod or a value."""
        commands = {shlex.join(words): words for text in advice for words in commands_in(text)}
        return [words for words in commands.values() if not self._run(words)]

    def _run(self, words: list[str]) -> bool:
        if PLACEHOLDER.search(" ".join(words)) or words[1] == "exec":
            return False
        if words[0] == "kubectl":
            self._kubectl(words)
            return True
        name, rest, query = parse(words)
        if name in ("nbctl", "sbctl"):
            query.validate(SessionOptions(mode="allow-write" if "--allow-write" in words else "read-only"))
            self._database_tool(name[:2], rest)
        elif (
            "--allow-write" in words
            or any(isinstance(need, Live) for need in query.needs())
            or name.endswith("ctl")
        ):
            return False
        else:
            query.run(self._cluster)
        return True

    def _database_tool(self, name: str, arguments: list[str]) -> None:
        path = self._folder / name
        path.write_bytes(_standalone_file(self._cluster.database(name)))
        tool = shlex.join([f"ovn-{name}ctl", f"--db=unix:{path}.sock", *arguments])
        run("ovsdb-server", str(path), f"--remote=punix:{path}.sock", "--unixctl=none", f"--run={tool}")

    def _kubectl(self, words: list[str]) -> None:
        options = ["--dry-run=server"] if words[1] == "delete" else []
        environment = self._api.environment(KUBE_EDITOR="true")
        result = subprocess.run(
            [*words, *options], env=environment, capture_output=True, text=True, timeout=60
        )
        assert result.returncode == 0, f"{shlex.join(words)}\n{result.stderr}"

    @cached_property
    def _api(self) -> ApiOnlyLab:
        api = ApiOnlyLab(self._folder / "api", populate=False)
        api.server.controllers.run = api.labels.run = AsyncMock()  # they would change the state
        for kind in api.server.catalogue:
            if kind.kind in KINDS:
                header = {"kind": kind.kind, "apiVersion": f"{kind.group}/{kind.version}".lstrip("/")}
                items = read_or((), self._cluster.objects, KINDS[kind.kind].resource)
                api.server.store.load(
                    kind,
                    (
                        json.loads(msgspec.json.encode(item), object_hook=_without_blanks) | header
                        for item in items
                    ),
                )
        for pod in map(Pod, self._cluster.objects(Pod.resource)):
            if any(status.get("restartCount") for status in pod.raw.status.get("containerStatuses", ())):
                api.server.controllers.previous_logs[pod.name] = Path(os.devnull)
        return self.enter_context(api)


def _without_blanks(fields: dict[str, Any]) -> dict[str, Any]:
    """Return the fields without the empty timestamps of a decoded object, which kubectl refuses."""
    return {name: value for name, value in fields.items() if value or not name.endswith("Timestamp")}


def _standalone_file(database: Database) -> bytes:
    rows = {name: msgspec.Raw(table.json()) for name, table in database.tables.items()}
    bodies = (msgspec.json.encode(record) + b"\n" for record in (database.schema, rows))
    return b"".join(
        b"OVSDB JSON %d %s\n%s" % (len(body), hashlib.sha1(body).hexdigest().encode(), body)
        for body in bodies
    )
