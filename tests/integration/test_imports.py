"""The direction of data is kept: who may import whom, and what stays unloaded until it is needed."""

from __future__ import annotations

import pkgutil
import subprocess
import sys
from graphlib import TopologicalSorter
from importlib import resources

import grimp
import pytest

import ko_tui.backend
from tests.support.imports import loaded_by


def test_import_contracts_are_kept() -> None:
    root = resources.files("ko_tui").joinpath("..")
    done = subprocess.run(
        [sys.executable, "-c", "from importlinter.cli import lint_imports_command; lint_imports_command()"],
        capture_output=True,
        text=True,
        cwd=str(root),
    )
    assert done.returncode == 0, done.stdout + done.stderr


def test_no_modules_import_each_other_in_a_circle() -> None:
    """Imports within functions and under ``TYPE_CHECKING`` count too; the CycleError names the modules."""
    graph = grimp.build_graph("ko_tui", cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    assert len(imports) > 100
    TopologicalSorter(imports).prepare()


def test_no_backend_module_loads_a_screen_library() -> None:
    names = [m.name for m in pkgutil.walk_packages(ko_tui.backend.__path__, "ko_tui.backend.")]
    names = [n for n in names if not n.endswith("__main__")]
    assert len(names) > 20
    loaded = loaded_by("\n".join(f"import {name}" for name in names))
    assert not loaded & {"textual", "rich"}


@pytest.mark.parametrize("module", ["ko_tui.backend.access.session", "ko_tui.cli", "ko_tui.app"])
def test_kubernetes_is_not_loaded_before_it_is_used(module: str) -> None:
    loaded = loaded_by(f"import {module}")
    assert not {m for m in loaded if m.split(".")[0] in ("websocket", "urllib3")}


def test_a_working_trace_loads_neither_yaml_nor_the_comparisons() -> None:
    args = ["--demo", "trace", "client", "web-0", "tcp", "8080"]
    loaded = loaded_by(f"from ko_tui.cli.entry import main\nassert main({args}) == 0")
    assert not loaded & {"yaml", "ko_tui.backend.network.difference", "ko_tui.ovn.explain.logs.messages"}
