"""Completing file names, saving a repair, and starting from k9s."""

from __future__ import annotations

from pathlib import Path
from string import Template

import pytest
import yaml

from ko_tui.app import KoTuiApp, run
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.commands.fix.repairs import FixResult, Repair
from ko_tui.backend.commands.what_if.edits import edit_spec
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.reach.comparison import NetworkComparison
from ko_tui.cli.parser import parse_screen_args
from ko_tui.errors import UsageError
from ko_tui.screens.frame.prompt.completion import completer
from tests.integration.screens.conftest import Running
from tests.support.folders import ROOT
from tests.support.saved import open_model

PLUGINS = yaml.safe_load((ROOT / "deploy/k9s-plugins.yaml").read_text())["plugins"]


@pytest.mark.slow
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
        await driven.press("colon")
        await driven.type("what-if --delete d")
        await driven.press("tab", "tab")
        assert driven.app.screen.prompt.field.value == r"what-if --delete dir/a\ b.yaml"
        await driven.press("escape")

        driven.app.screen.run_line("capture")
        await driven.sees("pcap file")
        await driven.press("shift+tab", "d", "tab", "tab", "tab")
        assert driven.app.screen.field("file").value == "dir/a b.yaml"
        assert driven.app.screen.focused_field == "endpoint"


@pytest.mark.slow
async def test_s_saves_the_repair_at_the_cursor(
    running: Running, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def repair(name: str) -> Repair:
        metadata = Metadata(name, annotations={"meta.helm.sh/release-name": "net\nextra: 1"})
        edit = edit_spec("Subnet", KubeObject(metadata, spec={"private": True}), {"private": False})
        return Repair([edit], NetworkComparison(), 0, 0)

    names = ["a", "b" * 90]  # the second heading is folded
    monkeypatch.setattr(
        "ko_tui.backend.commands.fix.query.find_repairs",
        lambda _cluster, _copy, request: FixResult(
            request, False, Outcome.FAILS, "", "", repairs=[*map(repair, names)], ok=True
        ),
    )
    (tmp_path / "repair-1.yaml").write_text("mine")
    async with running((80, 24), open_session=open_model) as driven:
        driven.app.save_folder = tmp_path
        await driven.traced("default/server prod/api-6b9f7 tcp 80")
        await driven.press("full_stop")
        await driven.sees("Subnet a")
        await driven.press("s", "enter")
        await driven.sees("exists")
        await driven.press("down", "down", "enter")  # from the second summary to its diff
        assert driven.app.screen.view.copied(driven.app.screen.view.cursor).startswith("Repair 2")
        await driven.press("s", "enter")
    assert (tmp_path / "repair-1.yaml").read_text() == "mine"
    text = (tmp_path / "repair-2.yaml").read_text()
    saved = yaml.safe_load(text)
    assert (saved["metadata"]["name"], saved["spec"]) == (names[1], {"private": False})
    assert "Helm release net" in text and "extra" not in saved


@pytest.mark.parametrize(
    ("plugin", "shown"), [("ko-tui-trace", "[prod/db-0"), ("ko-tui-why", "prod/db-0: traffic limited")]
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


@pytest.mark.parametrize("option", ["--dashboard", "--at=5m"])
def test_a_start_command_excludes_other_starts(option: str) -> None:
    with pytest.raises(UsageError, match="--command"):
        run(parse_screen_args(["--command", "pods", option]))
