"""A copy of the project, in which code is changed and tests are run."""

from __future__ import annotations

import ast
import json
import os
import re
import shutil
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from importlib.util import cache_from_source
from pathlib import Path
from typing import NamedTuple

from tests.mutations.sample import Mutant

_PYTEST = ("pytest", "-q", "--tb=line", "--snapshot-warn-unused")
_PROBE = "ko_tui/_probe.py"


class Suite(NamedTuple):
    """Tests that run together: a folder, with a sample of its cases or with all."""

    folder: str
    has_all_cases: bool = False


class Checkout:
    """A copy of the working directory. Use it from one thread."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        ignored = shutil.ignore_patterns(".git", ".venv", ".pytest_cache", "build", "dist")
        shutil.copytree(".", folder, ignore=ignored, symlinks=True)
        (folder / ".venv").symlink_to(sys.prefix)

    def _run(self, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
        environment = os.environ | environment | {"PYTHONPATH": str(self._folder)}
        command = [sys.executable, "-m", *arguments]
        return subprocess.run(command, cwd=self._folder, env=environment, capture_output=True, text=True)

    @contextmanager
    def _changed(self, sources: dict[Path, str]) -> Iterator[None]:
        try:
            for path, source in sources.items():
                self._write(path, source)
            yield
        finally:
            for path in sources:
                self._write(path, path.read_text())

    def _write(self, path: Path, source: str) -> None:
        (self._folder / path).write_text(source)
        Path(cache_from_source(str(self._folder / path))).unlink(missing_ok=True)

    def reaching_tests(self, mutants: Iterable[Mutant], suite: Suite) -> dict[int, list[str]]:
        """Run a suite on the unchanged code, and return the passing tests that reach each mutation.

        A file stands for its tests if a fixture reaches it, and the whole folder's files if an import does.
        """
        log = self._folder / "reached.txt"
        log.write_text("")
        shutil.copy(Path(__file__).with_name("probe.py"), self._folder / _PROBE)
        options = ("-n", "2", "--dist", "loadfile", "--cache-clear", suite.folder)
        options += ("--all-cases=tests",) if suite.has_all_cases else ()
        with self._changed(_with_probes(mutants)):
            run = self._run(*_PYTEST, *options, KO_TUI_REACHED=str(log))
        (self._folder / _PROBE).unlink()
        print(f"{suite.folder} unchanged: {run.stdout.splitlines()[-1]}", flush=True)
        tests = defaultdict[int, set[str]](set)
        for line in log.read_text().splitlines():
            number, _, test = line.partition(" ")
            tests[int(number)].update(_names(test, suite))
        return {number: sorted(names) for number, names in tests.items()}

    def failed_tests(self) -> list[str]:
        """Return the tests that failed in the last run of :meth:`reaching_tests`."""
        file = self._folder / ".pytest_cache/v/cache/lastfailed"
        return list(json.loads(file.read_text())) if file.exists() else []

    def catching_test(
        self, mutant: Mutant, suite: Suite, tests: Sequence[str], failing: Sequence[str]
    ) -> str:
        """Return the first of the tests that fails with a mutation, apart from the ``failing`` ones; "" if none."""
        selected = self._folder / "selected.txt"
        selected.write_text("\n".join(tests))
        options = ["-x", "-p", "tests.mutations.selection", "--timeout", "90"]
        options += [f"--deselect={test}" for test in failing]
        files = sorted({test.partition("::")[0] for test in tests})
        with self._changed({mutant.path: mutant.source}):
            run = self._run(*_PYTEST, *options, *files, "--cache-clear", KO_TUI_SELECTED=str(selected))
        if run.returncode in (0, 5):  # 5: no test was selected
            return ""
        failure = re.search(r"^(?:FAILED|ERROR) (.+?)(?: - .*)?$", run.stdout, re.MULTILINE)
        if not self._run(*_PYTEST, *options, *files, "--lf", KO_TUI_SELECTED=str(selected)).returncode:
            return failure[1] if failure else f"exit status {run.returncode}"
        if not failure:
            raise SystemExit(f"pytest also fails without mutation {mutant.number}:\n{run.stdout}{run.stderr}")
        print(f"{failure[1]} also fails without mutation {mutant.number}, and does not count.", flush=True)
        return self.catching_test(mutant, suite, tests, [*failing, failure[1]])

    def has_type_error(self, mutant: Mutant) -> bool:
        """Return whether mypy rejects the file of a mutation."""
        with self._changed({mutant.path: mutant.source}):
            output = self._run("mypy", str(mutant.path)).stdout
        return bool(re.search(rf"^{mutant.path}:\d+: error:", output, re.MULTILINE))


def _names(current_test: str, suite: Suite) -> list[str]:
    test, _, phase = current_test.rpartition(" ")
    if not test:
        return list(map(str, Path(suite.folder).rglob("test_*.py")))
    return [test if phase == "(call)" else test.partition("::")[0]]


def _with_probes(mutants: Iterable[Mutant]) -> dict[Path, str]:
    """Return the files of the mutations, with a probe before each statement that has one."""
    files: dict[Path, list[str]] = {}
    for mutant in mutants:
        source = mutant.path.read_text()
        lines = files.setdefault(mutant.path, source.split("\n"))
        statement = _statement_at(source, mutant.line)
        call = f"__import__('ko_tui._probe')._probe.reached({mutant.number})"
        lines[statement.lineno - 1] = f"{' ' * statement.col_offset}{call}\n{lines[statement.lineno - 1]}"
    return {path: "\n".join(lines) for path, lines in files.items()}


def _statement_at(source: str, line: int) -> ast.stmt:
    """Return the innermost statement with a line; for a line of a signature, the first one of the function."""
    lines = source.split("\n")
    statements = [
        node
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.stmt)
        and node.lineno <= line <= node.end_lineno
        and not lines[node.lineno - 1].lstrip().startswith("elif ")
    ]
    innermost = max(statements, key=lambda node: node.lineno)
    return innermost.body[0] if isinstance(innermost, ast.FunctionDef) else innermost
