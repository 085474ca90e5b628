"""Find the commands in advice, and run them in the state of a saved cluster."""

from __future__ import annotations

import hashlib
import json
import re
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from functools import cached_property
from pathlib import Path

import msgspec

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.commands.query import Live
from ko_tui.backend.model.unread import read_or
from ko_tui.cli.command_parser import parse_command
from ko_tui.cli.global_options import find_command
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.queries import QUERIES
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import run

_VERBS = "annotate|auth|config|delete|describe|edit|exec|get|label|logs|patch|rollout|scale"
_START = re.compile(
    rf"\b(?:(?:ko-tui|kubectl ko) (?:--allow-write )?(?:{'|'.join(QUERIES)})|kubectl (?:{_VERBS}))(?![\w-])"
)
# A command ends with its clause, at a pipe, or at a word of the sentence around it.
_PROSE = "and|can|counts|creates|does|for|from|includes|lists|may|names|on|prints|reads|rebuilds|removes|shows|to|with|without|also"
_ARGUMENTS = re.compile(rf"(?:'[^']*'|\$\(.*?\)|(?!(?<! )[.,:;](?:\s|$)|\)|\n| [(|&]| (?:{_PROSE}) ).)*")
_PLACEHOLDER = re.compile(r"\b(?:ADDRESS|CHASSIS|DESTINATION|FILE|N|NAME|NODE|POD|ROUTER|SOURCE|VPC)\b")


def commands_in(advice: str) -> Iterator[list[str]]:
    """Yield the words of each command of ko-tui, kubectl or kubectl ko in an English text."""
    for start in _START.finditer(advice):
        arguments = _ARGUMENTS.match(advice, start.end())
        assert arguments
        yield shlex.split(start[0] + arguments[0].replace("$(date +%s)", "1"))


def own_arguments(words: list[str]) -> list[str]:
    """Return the arguments for ko-tui, which also has the commands of kubectl ko; none for kubectl itself."""
    if words[0] == "ko-tui":
        return words[1:]
    return ["--allow-write", *words[2:]] if words[1] == "ko" else []


class CommandRunner(ExitStack):
    """Runs ko-tui on the cluster, ovn-nbctl and ovn-sbctl on copies of its databases, and kubectl on its objects.

    kubectl talks to the lab's API server.
    """

    def __init__(self, cluster: Cluster, folder: Path) -> None:
        super().__init__()
        self._cluster, self._folder = cluster, folder

    def run(self, words: list[str]) -> bool:
        """Run a command, and raise an error if it fails. Return False if it needs a live cluster or a value."""
        if _PLACEHOLDER.search(" ".join(words)):
            return False
        arguments = own_arguments(words)
        if not arguments:
            return self._kubectl(words)
        position = find_command(arguments) or 0
        name, *rest = arguments[position:]
        query, _ = parse_command(name, arguments[:position], rest)
        if name in ("nbctl", "sbctl"):
            self._database_tool(name[:2], rest)
        elif any(isinstance(need, Live) for need in query.needs()) or name.endswith("ctl"):
            return False
        else:
            query.run(self._cluster)
        return True

    def _database_tool(self, name: str, arguments: list[str]) -> None:
        path = self._folder / name
        path.write_bytes(_standalone_file(self._cluster.database(name)))
        tool = shlex.join([f"ovn-{name}ctl", f"--db=unix:{path}.sock", *arguments])
        run("ovsdb-server", str(path), f"--remote=punix:{path}.sock", "--unixctl=none", f"--run={tool}")

    def _kubectl(self, words: list[str]) -> bool:
        options = ["--wait=false"] if words[1] == "delete" else []
        environment = self._api.environment(KUBE_EDITOR="true")
        result = subprocess.run(
            [*words, *options], env=environment, capture_output=True, text=True, timeout=60
        )
        assert result.returncode == 0, f"{shlex.join(words)}\n{result.stderr}"
        return True

    @cached_property
    def _api(self) -> ApiOnlyLab:
        api = ApiOnlyLab(self._folder / "api", populate=False)
        for kind in api.server.catalogue:
            if kind.kind in KINDS:
                header = {"kind": kind.kind, "apiVersion": f"{kind.group}/{kind.version}".lstrip("/")}
                items = read_or((), self._cluster.objects, KINDS[kind.kind].resource)
                api.server.store.load(
                    kind, (json.loads(msgspec.json.encode(item)) | header for item in items)
                )
        return self.enter_context(api)


def _standalone_file(database: Database) -> bytes:
    rows = {name: msgspec.Raw(table.json()) for name, table in database.tables.items()}
    bodies = (msgspec.json.encode(record) + b"\n" for record in (database.schema, rows))
    return b"".join(
        b"OVSDB JSON %d %s\n%s" % (len(body), hashlib.sha1(body).hexdigest().encode(), body)
        for body in bodies
    )
