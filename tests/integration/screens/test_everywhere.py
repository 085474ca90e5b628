"""What can be done everywhere: the command line, filters, help, back, copies, themes, keys and the mouse."""

from pathlib import Path

import pytest
from textual.events import Paste

from ko_tui.config import Settings
from ko_tui.errors import UsageError
from ko_tui.screens.frame.tasks import TaskResult
from ko_tui.screens.pods.screen import PodsScreen
from ko_tui.widgets.commands import SCREEN_MODES
from ko_tui.widgets.keymap import keymap_problems, textual_keymap
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.prompt import PromptLine
from ko_tui.widgets.shortcuts import Shortcut
from tests.integration.e2e.terminal import PROGRAM, Terminal
from tests.integration.screens.conftest import Driven, Running
from tests.integration.screens.driving import drives
from tests.support.file_forms import zipped
from tests.support.lab.places import until
from tests.support.prerequisites import needs_tmux
from tests.support.saved import ON_MODEL, open_model


def prompt(driven: Driven) -> PromptLine:
    return driven.app.screen.query_one(PromptLine)


# -- going --------------------------------------------------------------------------------------------------------


@drives(*(place.command.id for place in SCREEN_MODES))
async def test_every_place_is_reached_by_digit_function_key_and_name(running: Running) -> None:
    async with running(open_session=open_model, settings=Settings(start="status")) as driven:
        for place in reversed(SCREEN_MODES):
            await driven.press("escape", *place.key)
            if driven.app.current_mode != place.mode:  # a digit is text where something is typed
                await driven.go(place)
        for place in SCREEN_MODES:
            for name in place.colon[:1]:
                await driven.press("escape")
                await driven.command(name)
                await driven.until(lambda mode=place.mode: driven.app.current_mode == mode, name)


# -- the command line ---------------------------------------------------------------------------------------------


@drives("app.command")
async def test_the_command_line_completes_names_arguments_and_remembers(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        await driven.press("colon")
        await driven.sees("capture", "console", " matches")
        await driven.press("p")
        await driven.sees("pods, VMs, nodes and Services  [-n NAMESPACE]")
        await driven.press("escape", "colon")
        assert prompt(driven).sign == ":" and prompt(driven).field.value == ""
        await driven.paste("lf")
        await driven.press("tab")
        assert prompt(driven).field.value == "lflow "
        await driven.press("ctrl+u")
        await driven.paste("theme ko")
        await driven.press("tab", "tab")
        assert prompt(driven).field.value == "theme ko-night"
        await driven.press("shift+tab", "enter")
        await driven.sees("Theme: ko-day.")
        assert {m.text for m in driven.heard(PromptLine.Submitted)} == {"theme ko-day"}
        await driven.command("nonsense")
        await driven.sees("Unknown command: nonsense")
        await driven.command("reg0[1]")
        await driven.sees("Did you mean :explain reg0[1]?")
        await driven.press("colon", "up")
        assert prompt(driven).field.value == "theme ko-day", "only what was understood is remembered"
        await driven.press("down")
        assert prompt(driven).field.value == ""
        await driven.press("escape")
        assert [m.sign for m in driven.heard(PromptLine.Closed)][-1] == ":"


async def test_the_words_of_kubectl_ko_are_taken_on_the_command_line(running: Running) -> None:
    async with running((120, 40), open_session=open_model) as driven:
        await driven.press("colon")
        await driven.paste("nbc")
        await driven.sees("run ovn-nbctl on the NB leader")
        await driven.press("escape")
        await driven.command("nbctl --columns=name list Logical_Router")
        await driven.sees("Console › nbctl --columns=name", "ovn-cluster")
        await driven.command("kubectl ko exec nbctl -- ls-list")
        await driven.sees("Console › nbctl ls-list", "ovn-default")
        await driven.command("kubectl ko db nb kick ab12")
        await driven.sees("runs only in a shell")
        await driven.command("kubectl ko trace -n default po/client --target 10.16.0.11 --engine ovn")
        await driven.sees("default/server")
        await driven.command("kubectl ko --token s3cr3t db health")
        await driven.sees("--token needs a shell")


async def test_what_was_commanded_is_remembered_in_the_next_run(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        await driven.command("pods web")
        await driven.until(lambda: driven.app.screen.filter_text() == "web")
    async with running(open_session=open_model) as driven:
        await driven.press("colon", "up")
        assert prompt(driven).field.value == "pods web"


async def test_endpoints_and_protocols_are_completed_for_a_trace(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        await driven.press("colon")
        await driven.paste("trace default/cl")
        await driven.sees("trace default/client", "from")
        await driven.press("tab")
        await driven.paste(" svc/kube-system/kube")
        await driven.sees("kube-dns", "to")
        await driven.press("tab")
        await driven.paste(" t")
        await driven.sees("tcp", "protocol")


# -- filters ------------------------------------------------------------------------------------------------------


@drives("pods.filter", "list.next", "list.previous", "app.back")
async def test_a_list_is_filtered_by_expression_inverted_and_let_go(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        table = driven.app.screen.table
        assert isinstance(table, LineTable)
        await driven.press("z")  # a filter also searches the folded pods
        everything = len(table.shown())
        await driven.press("slash")
        await driven.paste("~^pod.*web-[01]|vm1")
        await driven.sees("web-0", "web-1", "vm1")
        filtered = len(table.shown())
        assert (
            filtered == 3 and [m.text for m in driven.heard(PromptLine.Changed)][-1] == "~^pod.*web-[01]|vm1"
        )
        await driven.press("enter")
        await driven.press("slash", "home", "exclamation_mark", "enter")
        await driven.until(lambda: len(table.shown()) == everything - filtered)
        assert "web-0" not in driven.text()
        await driven.press("n")
        assert table.cursor == 1
        await driven.press("N")
        assert table.cursor == 0 and table.filter.words
        await driven.press("escape")
        await driven.until(lambda: len(table.shown()) == everything)
        await driven.press("slash")
        await driven.paste("([")
        await driven.sees("([")
        await driven.press("enter")
        await driven.until(lambda: "([" in table.filter.text)


# -- help ---------------------------------------------------------------------------------------------------------


@drives("app.help")
async def test_help_lists_the_current_keys(running: Running) -> None:
    async with running(
        (120, 40), open_session=open_model, settings=Settings(start="pods", keys={"why": "W"})
    ) as driven:
        await driven.press("question_mark")
        await driven.sees("⊘ Blocked")
        keys = {action.shortcut: action.key for action in driven.app.screen.menus.view.actions}
        assert {command.shortcut for command in PodsScreen.commands} <= keys.keys()
        assert keys[Shortcut.WHY] == "W"


@drives("text.filter")
async def test_a_long_line_is_cut_with_a_mark_and_searched_to_its_end(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        driven.app.screen.show_text("raw", "a" * 100 + " end")
        await driven.sees("aaa…")
        await driven.press("slash", *"end", "enter")
        await driven.sees("1 line matches")


@drives("app.search-actions")
async def test_all_actions_are_searched_and_run(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        await driven.press("ctrl+p", *"go consolx", "backspace")
        await driven.sees("Go to Console", ":console")
        assert len(driven.actions()) == 1
        await driven.press("enter")
        await driven.until(lambda: driven.app.current_mode == "console")


# -- copies, files, texts -----------------------------------------------------------------------------------------


@drives("app.copy")
async def test_y_copies_the_line_under_the_cursor(running: Running, tmp_path: Path) -> None:
    async with running(open_session=open_model) as driven:
        driven.app.screen.table.select("default/client")
        await driven.press("y")
        await driven.sees("to the terminal; also in")
        copied = (tmp_path / "state" / "clip.txt").read_text()
        assert copied == "default/client"
        await driven.press("j")
        await driven.command("copy")
        await driven.until(lambda: (tmp_path / "state" / "clip.txt").read_text() == "default/completed")


async def test_a_long_error_can_be_copied_and_a_short_one_is_a_line(running: Running, tmp_path: Path) -> None:
    async with running(open_session=open_model, settings=Settings(start="pods", clipboard="file")) as driven:
        driven.app.screen.notices.show_error(UsageError("Nothing [/foo] fits.", "Name another."))
        await driven.sees("Nothing [/foo] fits. Name another.", "NAMESPACE")
        command = "ovs-vsctl list " + "'[/foo]' " * 40
        driven.app.screen.notices.show_error(UsageError("Nothing else fits.", command))
        await driven.sees("Nothing else fits.")
        await driven.press("G", "y")
        await driven.sees("Copied ")
        assert command.strip() in (tmp_path / "state" / "clip.txt").read_text()


@drives("app.save")
async def test_s_offers_a_path_and_saves_all_that_the_list_holds(
    running: Running, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    home, here = tmp_path / "home", tmp_path / "here"
    home.mkdir()
    here.mkdir()
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.chdir(here)
    async with running(open_session=open_model) as driven:
        await driven.command("save")
        assert prompt(driven).field.value.startswith("save ~/ko-tui-pods-")
        await driven.press("escape")
        assert not [*home.iterdir()], "nothing is written before Enter"
        await driven.command("save")
        await driven.press("enter")
        await driven.sees("Saved to ")
        (saved,) = home.glob("ko-tui-pods-*.txt")
        text = saved.read_text()
        origin, heading, *rows = text.splitlines()
        assert "taken 2026-12-23" in origin and heading.startswith("KIND")
        assert len(rows) == len(driven.app.screen.table.shown())
        await driven.command(f"save {saved}")
        await driven.sees("File exists")
        assert saved.read_text() == text
        await driven.command(f"save {tmp_path}/nowhere/x.txt")
        await driven.sees("Cannot write")
        await driven.command("save mine.txt")
        await driven.until(lambda: (here / "mine.txt").exists())
        await driven.command("save")
        assert prompt(driven).field.value.startswith(f"save {here}/ko-tui-pods-"), "the folder used last"


@drives("app.exact", "app.raw", "app.refresh")
async def test_where_nothing_is_behind_it_that_is_said(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        before = len([m for m in driven.heard(TaskResult) if m.topic == "inventory"])
        await driven.press("r")
        await driven.until(
            lambda: len([m for m in driven.heard(TaskResult) if m.topic == "inventory"]) > before
        )
        driven.app.screen.show_text("text", "a line")
        await driven.sees("a line")
        await driven.command("raw")
        await driven.sees("No raw output")
        await driven.command("shell")
        await driven.sees("No command was run")


# -- themes, contexts, the mouse, leaving -------------------------------------------------------------------------


@drives("app.theme", "app.context", "app.mouse", "app.quit")
async def test_commands_without_a_key_are_given_by_name(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        for theme in ("ansi", "ko-day", "ko-night"):
            await driven.command(f"theme {theme}")
            await driven.sees(f"Theme: {theme}.")
        await driven.command("theme nowhere")
        await driven.sees("Unknown theme: nowhere")
        await driven.command("ctx")
        await driven.sees("Usage: :ctx NAME")
        await driven.command("mouse")
        await driven.sees("Mouse support off: select text with the terminal.")
        await driven.command("mouse")
        await driven.sees("Mouse support on.")
        await driven.press("q")
        await driven.sees("Quit ko-tui?")
        await driven.press("escape")
        await driven.command("q")
        await driven.until(lambda: driven.app.return_value == 0)


# -- keys of one's own --------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({}, []),
        ({"probe": "f11"}, []),
        ({"probe": "t"}, ["t is assigned to trace and probe"]),
        ({"probe": "t", "trace": "c"}, []),
        ({"probe": "?"}, ["question_mark is assigned to probe and help"]),
        ({"pods.probe": "K"}, ["'pods.probe'. Did you mean probe?"]),
        ({"probe": "notakey"}, ["Unknown key for probe in [keys]: 'notakey'"]),
        ({"probe": "ctrl+b"}, ["ctrl+b for probe is reserved for tmux"]),
    ],
)
def test_keymap_problems(keys: dict[str, str], expected: list[str]) -> None:
    for problem, text in zip(keymap_problems(keys), expected, strict=True):
        assert text in problem


def test_keys_get_the_names_of_textual() -> None:
    assert textual_keymap({"a": "?, B,ctrl+k"}) == {"a": "question_mark,B,ctrl+k"}


@drives("pods.logical")
async def test_a_clash_is_told_on_the_screen(running: Running) -> None:
    async with running(
        (120, 40), open_session=open_model, settings=Settings(start="pods", keys={"logical-flows": "t"})
    ) as driven:
        await driven.until(lambda: [n for n in driven.app._notifications if "is assigned" in n.message])
        await driven.press("t")
        await driven.until(lambda: driven.app.current_mode == "flows")


# -- moving in any list -------------------------------------------------------------------------------------------


@drives("list.down", "list.up", "list.page-down", "list.page-up", "list.half-down", "list.half-up", "list.top",
        "list.bottom", "list.left", "list.right")  # fmt: skip
async def test_lists_move_by_arrows_pages_and_as_in_vim(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        table = driven.app.screen.table
        last = len(table.shown()) - 1
        await driven.press("g")
        await driven.painted()  # the reason of a broken pod takes some rows
        page = table.page
        steps = [
            ("j", 1), ("down", 2), ("k", 1), ("up", 0), ("G", last), ("g", 0), ("end", last), ("home", 0),
            ("pagedown", page), ("pageup", 0), ("space", page), ("home", 0), ("ctrl+f", page), ("pageup", 0),
            ("ctrl+d", page // 2), ("ctrl+u", 0),
        ]  # fmt: skip
        for key, wanted in steps:
            await driven.press(key)
            await driven.painted()
            assert table.cursor == wanted, key
        assert {m.index for m in driven.heard(LineView.Moved)} >= {0, 1, page, last}
        driven.app.screen.show_text("raw", "wider than the screen " * 10)
        await driven.sees("wider than")
        view = driven.app.screen.list_view()
        await driven.press("l")
        assert view.shift == 8
        await driven.press("h", "h")
        assert view.shift == 0


# -- a real terminal ----------------------------------------------------------------------------------------------


@pytest.mark.e2e
@needs_tmux
def test_the_mouse_is_left_to_the_terminal_when_that_is_wanted(tmp_path: Path) -> None:
    settings = tmp_path / "config.toml"
    settings.write_text("mouse = false")
    with Terminal([*PROGRAM, ON_MODEL, "--config", str(settings)], tmp_path) as terminal:
        terminal.wait("Northbound DB", "snapshot")
        assert terminal.flag("mouse_any_flag") == "0"
        terminal.type(":mouse")
        terminal.keys("Enter")
        terminal.wait("Mouse support on.")
        until(lambda: terminal.flag("mouse_any_flag") == "1", "the mouse taken")
        terminal.type(":mouse")
        terminal.keys("Enter")
        terminal.wait("Mouse support off: select text with the terminal.")
        until(lambda: terminal.flag("mouse_any_flag") == "0", "the mouse given")


@drives("app.explain")
async def test_text_of_several_lines_is_explained_where_it_is_pasted(
    running: Running, tmp_path: Path
) -> None:
    log = "2026-01-12T06:26:04.470Z|00064|chassis|INFO|Need to specify an encap type and ip\n"
    async with running((100, 30)) as driven:
        driven.app.post_message(Paste(log * 2))
        await driven.sees("This node has no tunnel address")
        await driven.press("escape")
        (tmp_path / "log.txt").write_text(log)
        await driven.command(f"explain {tmp_path / 'log.txt'}")
        await driven.sees("Log lines: 1", "This node has no tunnel address")
        await driven.press("escape")
        (tmp_path / "logs.zip").write_bytes(zipped({"node.log": log.encode("utf-16")}))
        await driven.command(f"explain {tmp_path / 'logs.zip'}")
        await driven.sees("=== node.log", "This node has no tunnel address")


@drives("explanation.object", "explanation.trace")
async def test_an_explanation_leads_to_its_objects_and_its_packet(running: Running) -> None:
    line = (
        '2026-12-31T20:00:00.000Z|00010|acl_log(ovn_pinctrl0)|INFO|name="test", verdict=drop, severity=info, '
        "direction=to-lport: tcp,nw_src=10.16.0.13,nw_dst=10.16.0.12,nw_ttl=64,tp_src=4000,tp_dst=80,tcp_flags=syn"
    )
    async with running((100, 30), open_session=open_model) as driven:
        await driven.press("colon")  # also where a line is typed
        driven.app.post_message(Paste(f"{line}\n{line}\n"))
        await driven.sees("Pod default/web-1")
        await driven.press("o")
        await driven.sees("name: web-1")
        await driven.press("escape", "t")
        await driven.sees("default/web-1 ", "OVN forwards the packet to default/web-0")
