"""Completing file names, saving a repair, and starting from k9s."""

from pathlib import Path
from string import Template

import pytest
import yaml

from ko_tui.app import KoTuiApp, run
from ko_tui.cli.parser import parse_screen_args
from ko_tui.errors import UsageError
from ko_tui.screens.frame.prompt.completion import completer
from tests.integration.screens.conftest import Running
from tests.support.folders import ROOT
from tests.support.saved import open_model

PLUGINS = yaml.safe_load((ROOT / "deploy/k9s-plugins.yaml").read_text())["plugins"]


async def test_tab_completes_file_names(
    running: Running, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "dir").mkdir()
    for name in ("a b.yaml", ".hidden", "\x1b[2J"):
        (tmp_path / "dir" / name).touch()
    async with running((80, 24), open_session=open_model) as driven:
        complete = completer(driven.app.screen)
        for command in ("explain", "save", "tcpdump a -w"):
            assert complete(f"{command} ~/dir/") == [(f"{command} ~/dir/a b.yaml", "file")]
        assert not complete("explain ~no-such-user/")

        driven.app.screen.run_line("capture")
        await driven.sees("pcap file")
        await driven.press(
            "shift+tab", "shift+tab", "d", "tab", "tab", "tab"
        )  # the selected pod is filled in
        assert driven.app.screen.field("file").value == "dir/a b.yaml"
        assert driven.app.screen.focused_field == "endpoint"


@pytest.mark.parametrize(
    ("plugin", "shown"), [("ko-tui-trace", "[prod/db-0"), ("ko-tui-why", "prod/db-0: traffic restricted")]
)
async def test_a_k9s_plugin_opens_its_screen(
    running: Running, monkeypatch: pytest.MonkeyPatch, plugin: str, shown: str
) -> None:
    args = PLUGINS[plugin]["args"]
    values = {"CONTEXT": "c", "NAMESPACE": "prod", "NAME": "db-0"}
    options = parse_screen_args(
        [Template(arg).substitute(values) for arg in args[args.index("ko-tui") + 1 :]]
    )
    monkeypatch.setattr(KoTuiApp, "start_command", options.command)
    async with running((80, 24), open_session=open_model) as driven:
        await driven.sees(shown)


def test_a_start_command_excludes_the_dashboard() -> None:
    with pytest.raises(UsageError, match="--command"):
        run(parse_screen_args(["--command", "pods", "--dashboard"]))
