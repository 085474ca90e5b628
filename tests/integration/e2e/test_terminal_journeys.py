"""The main journeys in a real terminal, by keys alone: on the bundled cluster, on the lab, and through a real sshd."""

from pathlib import Path

import pytest

from tests.integration.e2e.terminal import PROGRAM, Terminal
from tests.support.prerequisites import needs_tmux
from tests.support.terminal_form import compose

pytestmark = [pytest.mark.e2e, needs_tmux]


def test_the_demo_needs_nothing(tmp_path: Path) -> None:
    with Terminal([*PROGRAM, "--demo"], tmp_path) as terminal:
        terminal.wait("Dropping now", "snapshot", "Tour 1/8")
        compose(terminal)
        terminal.keys("j", "j")  # the router, then its first stage
        terminal.wait("lr_in_ip_routing", "by the longest prefix")
        terminal.keys(":raw", "Enter")
        terminal.wait('ingress(dp="ovn-default"')
        terminal.keys("Escape")
        terminal.wait("Allowed: 2 of 2 endpoints")
        terminal.keys("q")
        terminal.wait("Quit ko-tui?")
        terminal.keys("Enter")
        terminal.wait("ended with status 0")


def test_the_language_is_a_setting(tmp_path: Path) -> None:
    settings = tmp_path / "config.toml"
    settings.write_text('lang = "zh"\nstart = "flows"\n')
    with Terminal([*PROGRAM, "--demo", "--config", str(settings)], tmp_path) as terminal:
        terminal.wait("ovn-default")
        terminal.keys("Enter", "g")
        terminal.wait("ls_in_check_port_sec", "FDB 学习")


def test_what_is_wrong_stays_in_sight_while_status_is_watched(tmp_path: Path) -> None:
    """On a terminal that has no room for all of it, its end is left out and not its beginning."""
    with Terminal([*PROGRAM, "--demo", "status", "--watch"], tmp_path, height=15) as terminal:
        lines = terminal.wait("iface-id=tenant-b.vpc2", "web-0 cannot reach DNS", "more lines").splitlines()
        assert "demo.kosnap: critical" in lines[0]
