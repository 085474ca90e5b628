"""Labs for tests: one with a real cluster and one with the API alone, each started once per run and only if used.

Tests that break things start a lab of their own; those that share one leave it as they found it.

Tests in ``tests/cluster`` and ``tests/long`` assert on keys and facts. Wording is checked in the recorded outputs.
A test is skipped only for a missing prerequisite (``support/prerequisites.py``). It waits with ``until``, and sleeps
only to simulate a delay, to pace traffic, or to let a time limit pass.
"""

import gc
import importlib
import os
import pkgutil
import shutil
import signal
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

import ko_tui
from ko_tui import errors
from ko_tui.texts.i18n import ENGLISH, set_cluster_flags, set_command_style, set_language
from tests.support.crash_check import crashed_checks, no_crashed_checks
from tests.support.exec_check import checked_execs, only_permitted_execs
from tests.support.holes import marked_holes
lazy from tests.support.lab.cluster import Lab, LabUnavailable
lazy from tests.support.lab.handle import ApiOnlyLab
lazy from tests.support.lab.running import RunningLab
lazy from tests.support.tapes.handles import in_lab, real

__all__ = ["checked_execs", "crashed_checks", "marked_holes", "no_crashed_checks", "only_permitted_execs"]

pytest_plugins = [
    "tests.support.resume",
    "tests.support.sampling",
    "tests.support.tapes.plugin",
    "tests.support.watchdog",
]

GC_THRESHOLD = (200_000, 10, 10)

pytest.register_assert_rewrite("tests.support")

settings.register_profile(
    "any machine", deadline=None, derandomize=True, suppress_health_check=[HealthCheck.too_slow]
)
settings.load_profile("any machine")

# pytest loads readline, which exports COLUMNS behind the back of os.environ. It would fold the output of ko-tui.
os.environ.pop("COLUMNS", None)
os.unsetenv("COLUMNS")


@pytest.fixture(autouse=True, scope="session")
def modules_in_english() -> None:
    """Import every module now: its constants must not keep the language of the first test that needs it."""
    for module in pkgutil.walk_packages(ko_tui.__path__, "ko_tui."):
        if module.name not in ("ko_tui.__main__", "ko_tui.cli.mcp.server"):  # its library loads for seconds
            importlib.import_module(module.name)
    gc.freeze()


@pytest.fixture(autouse=True)
def language(request: pytest.FixtureRequest) -> Iterator[None]:
    """Speak the language that a test names by its parameter ``lang``, else English. Secrets are hidden in one test."""
    given = getattr(request.node, "callspec", None)
    set_language(str(given.params.get("lang", ENGLISH)) if given is not None else ENGLISH)
    yield
    set_language(ENGLISH)
    set_cluster_flags(None)
    set_command_style(None)
    errors._secrets.clear()
    gc.set_threshold(*GC_THRESHOLD)  # a command sets its own


@pytest.fixture(autouse=True, scope="session")
def cache_home() -> Iterator[Path]:
    """Keep the copies of databases out of the user's cache, also those of fixtures that outlive a test."""
    with tempfile.TemporaryDirectory(prefix="ko-cache-") as folder, pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_CACHE_HOME", folder)
        yield Path(folder)


@pytest.fixture(autouse=True)
def empty_cache(cache_home: Path) -> Iterator[None]:
    """Remove the copies of databases after each test, so that the next one sends the same commands in any order."""
    yield
    shutil.rmtree(cache_home / "ko-tui" / "databases", ignore_errors=True)


def pytest_configure() -> None:
    """What these tests start obeys signals, even where the tests were started by something that ignores them (``&``,
    nohup): a handler of ours is not inherited, to ignore a signal is."""
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda _number, _frame: None)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run the tests marked ``early`` first, and mark those with recorded outputs or a lab before ``-m`` selects."""
    items.sort(key=lambda item: not item.get_closest_marker("early"))
    for item in items:
        if "snapshot" in item.fixturenames:
            item.add_marker("snapshots")
        if not {"running_lab", "changed_lab"}.isdisjoint(item.fixturenames):
            item.add_marker("lab")


def pytest_sessionstart() -> None:
    """Collect no garbage while the tests are imported, which took a third of that time."""
    gc.set_threshold(0)


def pytest_collection_finish() -> None:
    """Thousands of tests stay in memory to the end: the garbage collector need not go through them again and again,
    which took a quarter of the time of the screens' tests."""
    gc.freeze()
    gc.set_threshold(*GC_THRESHOLD)


@pytest.fixture(autouse=True, scope="module")
def frozen_survivors() -> Iterator[None]:
    """Hide what outlives a test file, such as cached recordings, from the garbage collector.

    A full collection would take seconds, during which the API server of a lab in this process does not respond.
    """
    yield
    gc.collect()
    gc.freeze()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_makereport(call: pytest.CallInfo[None]) -> None:
    """A test or fixture that needs a lab is skipped where none can run; in CI that is a failure."""
    if call.excinfo is None or os.environ.get("CI") == "true":
        return
    if call.excinfo.errisinstance(LabUnavailable):
        reason = str(call.excinfo.value)
        call.excinfo = pytest.CallInfo.from_call(lambda: pytest.skip(reason), call.when).excinfo


@pytest.fixture
def tmp_path() -> Iterator[Path]:
    """A folder whose path is equally long for every user and every run: screens fold and cut what is longer."""
    with tempfile.TemporaryDirectory(prefix="ko-", dir=Path("/tmp"), ignore_cleanup_errors=True) as folder:
        yield Path(folder)


@pytest.fixture(scope="session")
def running_lab() -> Iterator[RunningLab]:
    """A real OVN cluster with the API in front."""
    with RunningLab() as lab:
        yield lab


@pytest.fixture(scope="session")
def shared_api() -> Iterator[ApiOnlyLab]:
    """The API without a cluster, shared; ``api_lab`` is the way to it."""
    with ApiOnlyLab() as lab:
        yield lab


@pytest.fixture
def api_lab(shared_api: ApiOnlyLab) -> Iterator[ApiOnlyLab]:
    """The API without a cluster: exec runs programs of this machine. Faults end with the test."""
    yield shared_api
    shared_api.faults.clear()
    shared_api.labels.follow()


@pytest.fixture
def own_api() -> Iterator[ApiOnlyLab]:
    """An API of the test's own, for tests that change objects; it starts in under half a second."""
    with ApiOnlyLab() as lab:
        yield lab


@pytest.fixture(autouse=True)
def no_earlier_connections(request: pytest.FixtureRequest) -> None:
    """Remove the connections of earlier tests from shared labs. With them, ovs-vswitchd before 3.1.3 can abort."""
    # Fixtures of a wider scope are set up before this one.
    for value in map(real, request.node.funcargs.values()):
        if isinstance(cluster := getattr(value, "cluster", value), Lab):
            in_lab(cluster.flush_connections)


@pytest.fixture(autouse=True)
def no_unrelated_findings(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep out of the findings the faults of earlier tests, which stay in the logs of a shared lab."""
    if request.node.get_closest_marker("lab"):
        monkeypatch.setenv("KO_TUI_LOG_SECONDS", "0")
