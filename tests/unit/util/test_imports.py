"""Two threads can import a package and one of its modules at the same time."""

import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from pathlib import Path
from types import SimpleNamespace

import pytest

from ko_tui.util.imports import load_packages_before_modules
from tests.support.lab.places import until


def test_a_module_waits_for_the_package_that_imports_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise the module is loaded at once, with a package that lacks its names."""
    package = tmp_path / "eager"
    package.mkdir()
    package.joinpath("__init__.py").write_text(
        "import events\nevents.begun.set()\nevents.may_end.wait(60)\nVALUE = 1\nimport eager.module\n"
    )
    package.joinpath("module.py").write_text("import sys\nVALUE = sys.modules['eager'].VALUE\n")
    events = SimpleNamespace(begun=threading.Event(), may_end=threading.Event())
    monkeypatch.setitem(sys.modules, "events", events)
    monkeypatch.syspath_prepend(tmp_path)
    load_packages_before_modules()
    with ThreadPoolExecutor(2) as pool:
        first = pool.submit(import_module, "eager")
        events.begun.wait(60)
        second = pool.submit(import_module, "eager.module")
        lock = sys.modules["_frozen_importlib"]._module_locks["eager"]()
        until(lambda: lock.waiters or second.done(), "the second import to wait")
        events.may_end.set()
    assert first.result().module is second.result()
    del sys.modules["eager"], sys.modules["eager.module"]
