"""What stays unloaded until it is needed."""

import pkgutil

import pytest

import ko_tui.backend
from tests.support.imports import loaded_by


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


def test_a_working_trace_loads_no_yaml() -> None:
    args = ["--demo", "trace", "client", "web-0", "tcp", "8080"]
    loaded = loaded_by(f"from ko_tui.cli.entry import main\nassert main({args}) == 0")
    assert "yaml" not in loaded
