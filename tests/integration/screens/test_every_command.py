"""Every command that is declared is given in some test: by its key, or by its name behind ``:``."""

import importlib
import pkgutil

import ko_tui.screens
import ko_tui.widgets
from ko_tui.screens.registry import every_command
from tests.integration.screens.driving import DRIVEN
from tests.support.folders import ROOT

# Given in a real terminal, or on a real cluster, where alone they do something.
ELSEWHERE = {
    "app.suspend": ("tests.integration.e2e.test_endings", "test_suspended_and_brought_back"),
    "app.redraw": ("tests.integration.e2e.test_keyboard", "test_what_another_program_has_written_is_redrawn"),
    "trace.follow": ("tests.lab.test_follow", "test_on_the_trace_screen"),
    "trace.probe": ("tests.lab.test_follow", "test_on_the_trace_screen"),
    "trace.record": (
        "tests.lab.test_recorded_connections",
        "test_the_trace_screen_saves_its_probe_and_counts",
    ),
    "capture.trace": ("tests.lab.test_tcpdump_screen", "test_a_packet_is_seen_looked_at_and_traced"),
}


def test_every_command_of_a_screen_or_widget_is_listed() -> None:
    """The ``:`` line names the screen of a command only if it is listed."""
    listed = {command.id for _, command in every_command()}
    for package in (ko_tui.screens, ko_tui.widgets):
        for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            for thing in vars(importlib.import_module(module.name)).values():
                if isinstance(thing, type) and isinstance(getattr(thing, "commands", None), tuple):
                    unlisted = {c.id for c in thing.commands} - listed
                    assert not unlisted, (thing.__name__, unlisted)


def test_every_command_is_driven_by_a_test() -> None:
    for path in sorted((ROOT / "tests").glob("[il]*/screens/test_*.py")):
        importlib.import_module(f"tests.{path.parents[1].name}.screens.{path.stem}")
    driven = set(DRIVEN)
    for name, (module, test) in ELSEWHERE.items():
        assert callable(getattr(importlib.import_module(module), test))
        driven.add(name)
    declared = {command.id: place for place, command in every_command()}
    missing = sorted(f"{place}: {name}" for name, place in declared.items() if name not in driven)
    assert not missing, "no test gives " + ", ".join(missing)
    strange = sorted(name for name in driven if name not in declared)
    assert not strange, "tests name what is no command: " + ", ".join(strange)
