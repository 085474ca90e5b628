"""The rules of the test targets: sampling, skips, resuming, the limit on memory, and their lint."""

import os
import re
import shlex
import subprocess
import sys
import zlib
from array import array
from pathlib import Path

import pytest

from lint.tests import violations
from tests.support.choose_cases import chosen
from tests.support.covered_lines import Measured
from tests.support.folders import ROOT
from tests.support.sampling import SEED

TABLE = """
import pytest

@pytest.mark.sample(cases=2)
@pytest.mark.parametrize("number", [*range(20), pytest.param(99, marks=pytest.mark.long)])
def test_table(number):
    assert number != FAILING

def test_plain():
    pass
"""
HUNGRY = "import threading; memory = b'x' * 400_000_000; threading.Event().wait(60)"


def run(folder: Path, source: str, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
    """Run pytest with our plugins on a folder that has one file."""
    (folder / "test_a.py").write_text(source)
    plugins = ["-p", "tests.support.sampling", "-p", "tests.support.watchdog"]
    command = [sys.executable, "-m", "pytest", "-v", *plugins, *arguments]
    settings = {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "CI": "", SEED: "1"}
    return subprocess.run(
        command, cwd=folder, env=os.environ | settings | environment, capture_output=True, text=True
    )


def passed(folder: Path, *arguments: str, seed: str = "1") -> set[str]:
    output = run(folder, TABLE.replace("FAILING", "None"), *arguments, **{SEED: seed}).stdout
    return set(re.findall(r"::(\S+) PASSED", output))


def test_the_seed_chooses_the_cases_and_every_function_runs(tmp_path: Path) -> None:
    first, second = passed(tmp_path), passed(tmp_path, seed="2")
    assert len(first) == len(second) == 3
    assert first != second
    assert "test_plain" in first & second


def test_the_sample_is_the_same_in_every_commit(tmp_path: Path) -> None:
    outside_git = passed(tmp_path, seed="")
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com"]
    subprocess.run([*git, "init", "-q"], cwd=tmp_path, check=True)
    subprocess.run([*git, "commit", "-q", "--allow-empty", "-m", "first"], cwd=tmp_path, check=True)
    assert passed(tmp_path, seed="") == outside_git


@pytest.mark.parametrize("argument", ["test_a.py", "--all-cases=test_a", "--long"])
def test_all_cases_run_on_request(tmp_path: Path, argument: str) -> None:
    names = passed(tmp_path, argument)
    assert len(names) == 21
    assert ("test_table[99]" in names) == ("test_plain" not in names) == (argument == "--long")


def test_the_printed_command_repeats_a_failure(tmp_path: Path) -> None:
    source = TABLE.replace("FAILING", "99")
    (line,) = re.findall(r"^\S+python -m pytest (.+)", run(tmp_path, source, "--long").stdout, re.MULTILINE)
    assert "1 failed" in run(tmp_path, source, *shlex.split(line)).stdout


@pytest.mark.parametrize(
    "source",
    [
        "def test_a(): pytest.skip('no')",
        "def test_a(): pytest.xfail('later')",
        "def test_a(): pass\ntest_a.__test__ = False",
        "class Checks:\n    def test_a(self): pass",
    ],
    ids=["skipped", "expected to fail", "hidden", "not collected"],
)
def test_ci_fails_if_a_function_does_not_run(tmp_path: Path, source: str) -> None:
    source = f"import pytest\ndef test_other(): pass\n{source}"
    assert run(tmp_path, source).returncode == 0
    assert run(tmp_path, source, CI="true").returncode != 0


@pytest.mark.parametrize(
    "body", [HUNGRY, f"subprocess.run([sys.executable, '-c', {HUNGRY!r}])"], ids=["own", "child"]
)
def test_a_test_that_exceeds_its_memory_fails_and_is_named_in_the_log(tmp_path: Path, body: str) -> None:
    source = f"import pytest, subprocess, sys\n@pytest.mark.memory(gigabytes=0.3)\ndef test_hungry(): {body}"
    result = run(tmp_path, source)
    assert result.returncode != 0
    assert "test_hungry: python" in result.stdout + result.stderr
    assert (tmp_path / "build/tests.log").read_text().splitlines()[0].endswith("test_a.py::test_hungry")


@pytest.mark.parametrize(
    ("path", "source", "count"),
    [
        ("lab/test_a.py", "def test_a(): pass", 0),
        ("release/test_a.py", "def test_a(): pass", 1),
        ("long/other/test_a.py", "def test_a(): pass", 1),
        ("lab/checks.py", "def test_a(): pass", 1),
        ("lab/test_a.py", "@pytest.mark.long\ndef test_a(): pass", 1),
        ("unit/test_a.py", "pytestmark = [pytest.mark.skip(reason='later')]", 1),
        ("long/kernel/test_a.py", "def test_a(): assert result.key == 'port.down'", 0),
        ("long/kernel/test_a.py", "def test_a(): assert 'The port is down' in output", 1),
    ],
)
def test_lint_finds_the_tests_that_can_go_stale(tmp_path: Path, path: str, source: str, count: int) -> None:
    file = tmp_path / "tests" / path
    file.parent.mkdir(parents=True)
    file.write_text(source)
    assert len(list(violations(tmp_path))) == count


def test_a_resumed_run_has_only_the_cases_that_have_not_passed(tmp_path: Path) -> None:
    resume = ("-p", "tests.support.resume", "--long", "--resume", "passed.txt")
    assert "1 failed, 20 passed" in run(tmp_path, TABLE.replace("FAILING", "7"), *resume).stdout
    assert passed(tmp_path, *resume) == {"test_table[7]"}
    assert run(tmp_path, TABLE, *resume).returncode == 0


def test_coverage_adds_the_cheapest_case_for_each_new_line() -> None:
    def case(name: str, cpu: float, *lines: int) -> Measured:
        return Measured(name, cpu, cpu, zlib.compress(array("I", lines)))

    cases = [
        case("test_a[known]", 0.1, 1),
        case("test_a[dear]", 1.0, 2, 3),
        case("test_a[cheap]", 0.1, 1, 2, 3),
        case("test_a[too dear]", 5.0, 2, 4),
        case("test_a[own line]", 0.5, 3, 5),
        case("test_function", 0.1, 6),
    ]
    assert list(chosen({1}, cases)) == ["test_a[cheap]", "test_a[own line]"]
