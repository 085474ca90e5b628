"""A pytest plugin that samples the cases of large tables. Every test function runs, with at least one case.

``@pytest.mark.sample(cases=N)`` chooses N cases by a hash of their name and a seed, so every run has the same ones.
The cases in ``tests/sample.txt`` run too: each has lines of its own (``choose_cases.py``), or has once failed.
A case with the marker ``long`` is too large for CI. A file or test that the command line names runs all other cases.
"""

import ast
import hashlib
import os
import shlex
from collections import defaultdict
from collections.abc import Generator, Iterator, Sequence
from functools import cache
from pathlib import Path

import pytest

SEED = "KO_TUI_TEST_SEED"
LISTED = Path(__file__).parent.parent / "sample.txt"
_DEFAULT_SEED = "0abe88704"  # any constant


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--all-cases", action="append", default=[], metavar="FOLDER", help="do not sample in it")
    parser.addoption(
        "--long", action="store_true", help="run only the tests of which CI leaves out cases, whole"
    )


@cache
def listed_cases() -> set[str]:
    """Return the cases that are in every sample."""
    return set(LISTED.read_text().splitlines())


def _seed() -> str:
    return os.environ.get(SEED) or _DEFAULT_SEED


@pytest.hookimpl(wrapper=True, specname="pytest_collection_modifyitems")
def pytest_collects_every_function(config: pytest.Config, items: list[pytest.Item]) -> Generator[None]:
    """In CI, end the run if a test function in one of its folders was not collected, whatever the reason."""
    if _is_ci():
        collected = {(item.path, item.name.partition("[")[0]) for item in items}
        for folder in config.args:
            if missing := sorted(set(_defined(config.invocation_params.dir / folder)) - collected):
                raise pytest.UsageError(f"CI must run every test function. It did not find these: {missing}")
    return (yield)


def _defined(folder: Path) -> Iterator[tuple[Path, str]]:
    for path in folder.rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text("utf-8"))):
            if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and node.name.startswith("test_"):
                yield path, node.name


def _is_ci() -> bool:
    return os.environ.get("CI") == "true"


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    functions = defaultdict[str, list[pytest.Item]](list)
    for item in items:
        functions[function_of(item.nodeid)].append(item)
    chosen = {item for cases in functions.values() for item in _chosen(config, cases)}
    config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
    items[:] = [item for item in items if item in chosen]


def function_of(nodeid: str) -> str:
    """Return the name of a test without its case."""
    return nodeid.partition("[")[0]


def _chosen(config: pytest.Config, cases: Sequence[pytest.Item]) -> Sequence[pytest.Item]:
    """Return the cases of one test function that this run includes."""
    first = cases[0]
    sample = first.get_closest_marker("sample")
    usual = [item for item in cases if not item.get_closest_marker("long")]
    if config.option.long:
        return cases if sample or len(usual) < len(cases) else ()
    if not usual and not _is_named(config, first):
        raise pytest.UsageError(
            f"All cases of {function_of(first.nodeid)} are long. Add one that CI can run."
        )
    is_on_tape = config.getoption("tapes", None) and first.get_closest_marker("taped")
    is_whole = _is_named(config, first) or first.nodeid.startswith(tuple(config.option.all_cases))
    if sample is None or (is_whole and not is_on_tape):
        return usual or cases
    seed = _DEFAULT_SEED if is_on_tape else _seed()
    drawn = sorted(usual, key=lambda item: _draw(seed, item))[: max(1, sample.kwargs["cases"])]
    return [*drawn, *(item for item in usual if item.nodeid in listed_cases())]


def _is_named(config: pytest.Config, item: pytest.Item) -> bool:
    files = (argument.partition("::")[0] for argument in config.args)
    return any(config.invocation_params.dir / file == item.path for file in files)


def _draw(seed: str, item: pytest.Item) -> bytes:
    return hashlib.sha256(f"{seed} {item.nodeid}".encode()).digest()


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print how to repeat each failure, and name the test functions that CI has skipped."""
    stats = terminalreporter.stats
    if failed := sorted({report.nodeid for key in ("failed", "error") for report in stats.get(key, ())}):
        terminalreporter.section("to repeat a failure")
        tapes = " --tapes=replay" if terminalreporter.config.getoption("tapes", None) == "replay" else ""
        for nodeid in failed:
            terminalreporter.line(f".venv/bin/python -m pytest{tapes} {shlex.quote(nodeid)}")
    for function in _skipped_in_ci(terminalreporter):
        terminalreporter.line(f"{function} was skipped, but CI must run every test function.", red=True)


def pytest_sessionfinish(session: pytest.Session) -> None:
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    if reporter and any(_skipped_in_ci(reporter)):
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


def _skipped_in_ci(reporter: pytest.TerminalReporter) -> Iterator[str]:
    def functions(*outcomes: str) -> set[str]:
        return {function_of(report.nodeid) for key in outcomes for report in reporter.stats.get(key, ())}

    if _is_ci():
        names = functions("skipped", "xfailed") - functions("passed", "failed")
        yield from sorted(name for name in names if not name.startswith("tests/long/"))
