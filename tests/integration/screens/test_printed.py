"""Words of the command line that are typed after ``:`` and have no view of their own."""

import re

import pytest

from ko_tui.screens.frame.notices import Notices
from tests.integration.screens.conftest import Running, open_demo
from tests.integration.screens.driving import drives
from tests.support.folders import ROOT
from tests.support.saved import open_model


async def test_their_lines_are_shown(running: Running) -> None:
    async with running((100, 30), open_session=open_model) as driven:
        await driven.command("whois 10.16.0.250")
        await driven.sees("10.16.0.250 is not allocated")
        await driven.press("escape")
        await driven.command("compare default/server")
        await driven.sees(":compare is available only in: trace result")


README_LINES = re.findall(
    r"(?m)^(?:\$ )?ko-tui +(?!.*snapshot|--demo +#)[^ #].*",
    "".join((ROOT / "README.md").read_text().split("```")[1::2]),
)
ERROR = "dial tcp 10.16.0.20:80: i/o timeout"


async def test_every_command_of_the_readme(running: Running, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)
    monkeypatch.setattr(Notices, "show_error", lambda _, error: pytest.fail(str(error)))
    assert len(README_LINES) == 5
    async with running(open_session=open_demo) as driven:
        for line in README_LINES:
            await driven.press("question_mark")
            before = driven.app.screen
            await driven.press("colon")
            before.prompt.field.put(line)
            await driven.press("enter")
            await driven.until(
                lambda old=before: driven.app.screen is not old and driven.app.screen.load_started, line
            )
            await driven.settled()
            assert driven.app.screen.error_banner.error is None, line
            await driven.until(lambda: driven.app.screen.save_text().strip(), line)


@drives("output.object")
async def test_enter_opens_what_a_line_names_and_escape_returns(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        await driven.command("whois 10.16.0.20")
        await driven.sees("prod/api-6b9f7")
        output = driven.app.screen
        await driven.press("o")
        await driven.sees("kind: Pod")
        await driven.press("escape", "down")
        await driven.run("Node kube-ovn-worker2", "Check its setup")
        await driven.sees(":why node/kube-ovn-worker2", "Related objects")
        view = driven.app.screen.view
        view.move_to(next(at for at, text in enumerate(view.texts) if "Pod/vpc2/tenant-b" in text))
        await driven.run("Check its setup")
        await driven.sees(":why vpc2/tenant-b", "has no network")
        await driven.press("escape", "escape")
        await driven.until(lambda: driven.app.screen is output)


@drives("output.all")
async def test_a_key_shows_what_the_option_all_would(running: Running) -> None:
    async with running(open_session=open_demo, size=(80, 30)) as driven:
        await driven.command("diagnose")
        await driven.sees("checks are listed (press z)", "z unfold")
        short = driven.app.screen
        await driven.press("z")
        await driven.until(lambda: driven.app.screen is not short and driven.app.screen.taken_at)
        assert len(driven.app.screen.view.lines) > len(short.view.lines)
        await driven.press("z", "escape")
        await driven.until(lambda: driven.app.screen is short)


async def test_the_same_key_completes_a_result_of_why_without_panes(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("why prod/api:80")
        await driven.sees("more (press z)")
        await driven.press("z")
        await driven.sees("kube-system/kube-ovn-pinger")
        assert "press z" not in driven.text()


async def test_an_error_leads_to_the_command_for_its_destination(running: Running) -> None:
    async with running((120, 24), open_session=open_model) as driven:
        await driven.command(ERROR)
        await driven.sees("10.16.0.20: Pod prod/api-6b9f7", " :why 10.16.0.20 tcp 80")
        await driven.press("down", "enter", "enter")
        assert driven.app.screen.prompt.field.value == "why 10.16.0.20 tcp 80"


async def test_the_form_has_help_and_replaces_an_abandoned_value(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        await driven.command("trace from default/server")
        await driven.until(lambda: getattr(driven.app.screen, "focused_field", "") == "destination")
        form = driven.app.screen
        await driven.press("x", "question_mark")
        await driven.sees("All actions")
        await driven.press("escape", "escape")
        await driven.command("trace from default/server")
        await driven.until(lambda: driven.app.screen is form)
        await driven.type("api")
        await driven.until(lambda: form.field("destination").value == "api")
        form.field("destination").value = ERROR
        await driven.press("enter")
        await driven.until(lambda: hasattr(driven.app.screen, "result"))
        trace = driven.app.screen
        assert (trace.result.plan.destination.key, trace.result.plan.packet.dst_port) == (
            "prod/api-6b9f7",
            80,
        )
        assert trace.raw_text()[0].startswith("ovn-trace ")
        assert trace.copy_text().splitlines()[-1] == trace.raw_text()[0].splitlines()[0]
