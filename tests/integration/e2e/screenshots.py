"""``python -m tests.integration.e2e.screenshots DIR``: what ko-tui looks like, taken from a real terminal (make
screenshots).

A session over SSH, a trace by keys alone, and the read-only dashboard on the lab's cluster, at 80x24 and 160x48.
"""

from __future__ import annotations

import io
import sys
import tempfile
from pathlib import Path

from rich.color import Color
from rich.console import Console
from rich.terminal_theme import MONOKAI, TerminalTheme
from rich.text import Text

from ko_tui.screens.frame.app.themes import THEMES
from tests.integration.e2e import ssh
from tests.integration.e2e.terminal import PROGRAM, Terminal
from tests.support.lab.running import RunningLab

NIGHT = next(theme for theme in THEMES if theme.name == "ko-night")
ALL_COLOURS = {"COLORTERM": "truecolor"}


def _paper() -> TerminalTheme:
    """The terminal's own background is that of the program, so that both look like one."""
    theme = TerminalTheme((0, 0, 0), (0, 0, 0), [(0, 0, 0)] * 8)
    theme.ansi_colors = MONOKAI.ansi_colors
    theme.background_color, theme.foreground_color = (
        Color.parse(str(colour)).get_truecolor() for colour in (NIGHT.background, NIGHT.foreground)
    )
    return theme


def shot(terminal: Terminal, path: Path, title: str, width: int) -> None:
    """Save what is on the screen as an SVG picture."""
    console = Console(record=True, width=width, file=io.StringIO(), force_terminal=True)
    # tmux carries the style over from one line to the next, so the screen is decoded as a whole.
    for line in Text.from_ansi(terminal.picture()).split(allow_blank=True):
        console.print(line, overflow="crop", no_wrap=True)
    path.write_text(console.export_svg(title=title, theme=_paper(), unique_id=path.stem))
    print(path)


def trace(terminal: Terminal) -> None:
    terminal.wait("client", "10.16.0.10")
    terminal.keys("t")
    terminal.wait("From", "default/client")
    terminal.type("kube-dns")
    terminal.wait("svc/kube-system/kube-dns")
    terminal.keys("Enter")
    terminal.wait("are reachable", "coredns-7d9c4")


def main(directory: Path) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    with RunningLab() as lab, tempfile.TemporaryDirectory() as home:
        for width, height in ((80, 24), (160, 48)):
            size = f"{width}x{height}"
            with Terminal(
                PROGRAM, Path(home), width=width, height=height, environment=lab.environment(**ALL_COLOURS)
            ) as terminal:
                terminal.wait("client", "10.16.0.10", "a static route")
                shot(terminal, directory / f"pods-{size}.svg", "ko-tui: pods", width)
                trace(terminal)
                shot(terminal, directory / f"builder-{size}.svg", "ko-tui: a packet", width)
                terminal.keys("Enter")
                terminal.wait("Delivered: 2 of 2 endpoints", "Picks an endpoint", "stages", "now ·")
                shot(terminal, directory / f"trace-{size}.svg", "ko-tui: a trace, explained", width)
                terminal.keys(":")
                terminal.type("trace default/server prod/api-6b9f7 tcp 80")
                terminal.keys("Enter")
                terminal.wait("Blocked", "set in table", "stages", "now ·")
                shot(terminal, directory / f"dropped-{size}.svg", "ko-tui: a dropped packet", width)
                terminal.keys("w")
                terminal.wait("› why not: ls_out_acl")
                shot(terminal, directory / f"why-not-{size}.svg", "ko-tui: why not", width)
                terminal.keys(":")
                terminal.type("reach prod/api tcp 80")
                terminal.keys("Enter")
                terminal.wait("OVN allows", "Ingress rule 1 allows")
                shot(terminal, directory / f"reach-{size}.svg", "ko-tui: who can connect, and why not", width)
            server = ssh.serve(Path(home) / f"ssh-{size}")
            far = server.argv(Path(home), {"KUBECONFIG": str(lab.kubeconfig), **ALL_COLOURS})
            with Terminal(far, Path(home), width=width, height=height, environment=ALL_COLOURS) as terminal:
                terminal.wait("client", "10.16.0.10")
                terminal.keys("4")
                terminal.wait("ovn-default", "flows")
                terminal.keys(":")
                terminal.type("lflow ovn-default ls_out_acl /prod/api")
                terminal.keys("Enter")
                terminal.wait("prod/np1", "Match")
                terminal.keys("g", "j")
                terminal.wait("priority 3001")
                shot(
                    terminal, directory / f"flows-{size}.svg", "ssh bastion ko-tui: the flows of a pod", width
                )
                terminal.keys("1")
                terminal.wait("NB 3/3", "northd active")
                shot(terminal, directory / f"status-{size}.svg", "ssh bastion ko-tui: status", width)
            dashboard = [*PROGRAM, "--dashboard"]
            with Terminal(
                dashboard, Path(home), width=width, height=height, environment=lab.environment(**ALL_COLOURS)
            ) as terminal:
                terminal.wait("No problems found", "NB 3/3", "northd active")
                shot(terminal, directory / f"dashboard-{size}.svg", "ko-tui --dashboard", width)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
