"""Console: every command, completion of all that can be typed, refusals, and watching with differences marked."""

import itertools
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from textual.events import Hide

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import ExecCancelledError
from ko_tui.render.lines import plain
from ko_tui.screens.console.completion import complete_tool_call
from ko_tui.screens.frame.tasks import Progress, TaskError, TaskResult
from ko_tui.widgets.prompt import PromptLine
from tests.integration.screens.conftest import Driven, Running
from tests.integration.screens.driving import drives
from tests.integration.screens.recorded import OPTIONS, Recorded
from tests.support.console_screen import STARTS, give

KNOWN = {
    "node": ["worker", "worker2"],
    "datapath": ["ovn-default"],
}


class Telling(Recorded):
    """A source whose nbctl prints the given texts in turn."""

    def __init__(self, *says: str) -> None:
        super().__init__()
        self.says: Iterator[str] = itertools.cycle(says or ("",))

    def answer(self, words: tuple[str, ...]) -> str:
        if "ovn-nbctl" in words:
            return next(self.says)
        return super().answer(words)


@asynccontextmanager
async def console(
    running: Running, *says: str, size: tuple[int, int] = (80, 24)
) -> AsyncIterator[tuple[Driven, Telling]]:
    source = Telling(*says)
    session = Cluster(source, OPTIONS)  # type: ignore[arg-type]
    async with running(size, open_session=lambda: session, settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.screen.query_one(PromptLine).sign)
        await driven.until(
            lambda: {"node", "datapath"} <= set(driven.app.completion_names), "names for completion"
        )
        yield driven, source


async def test_a_reopened_prompt_keeps_the_focus_after_a_late_hide(running: Running) -> None:
    async with console(running) as (driven, _):
        field = driven.app.screen.query_one(PromptLine).field
        await driven.until(lambda: field.has_focus)
        field.post_message(Hide())  # as from a layout between two commands
        await driven.handled()
        assert driven.app.focused is field


async def test_the_next_command_is_typed_at_once(running: Running) -> None:
    said = "\n".join(f"line {n}" for n in range(60))
    async with console(running, said, "second\n") as (driven, source):
        await driven.paste("nbctl show")
        await driven.press("enter")
        await driven.sees("line 3", "60 lines")
        await driven.press("pagedown")
        await driven.sees("line 20")
        await driven.press(*"nbctl", "space", *"list", "space", "x", "enter")
        await driven.sees("second")
        assert source.ran[-1][-2:] == ("list", "x")


@drives("console.type", "console.filter", "list.next", "list.previous")
async def test_a_line_is_run_searched_and_run_again(running: Running) -> None:
    said = "\n".join(f"line {n} {'here' if n in (3, 40) else ''}" for n in range(60))
    async with console(running, said) as (driven, source):
        await give(driven, "nbctl show")
        await driven.sees("60 lines", "line 3 here")
        assert [m for m in driven.heard(Progress) if m.topic == "tool"], "streamed"
        assert [m for m in driven.heard(TaskResult) if m.topic == "tool"][-1].value.argv[0] == "ovn-nbctl"
        await driven.press("slash")
        await driven.paste("here")
        await driven.press("enter")
        await driven.sees("2 lines match")
        view = driven.app.screen.view
        assert view.cursor == 3
        await driven.press("n")
        assert view.cursor == 40
        await driven.sees("line 40 here")
        await driven.press("N")
        assert view.cursor == 3
        await driven.press("slash")
        await driven.press("ctrl+u")
        await driven.paste("!here")
        await driven.sees("58 lines match")
        assert view.cursor == 4
        await driven.press("enter", "n")
        assert view.cursor == 5
        ran = len([w for w in source.ran if "ovn-nbctl" in w])
        await driven.press("r")
        await driven.until(lambda: len([w for w in source.ran if "ovn-nbctl" in w]) > ran)
        await driven.settled()
        await driven.press("e")
        await driven.sees("tab complete", "up history")


async def test_a_command_line_is_taken_at_the_console_too(running: Running) -> None:
    async with console(running) as (driven, _):
        await give(driven, ":pods")
        await driven.until(lambda: driven.app.current_mode == "pods")


@drives("app.exact", "app.raw", "app.save")
async def test_the_output_is_saved_and_its_command_shown(running: Running, tmp_path: Path) -> None:
    async with console(running, "switch [red]a\x1b[31m\n") as (driven, _):
        await give(driven, "nbctl show")
        shown = await driven.sees("1 line ", "switch [red]a")
        assert "\x1b" not in shown
        await driven.command("shell")
        await driven.sees("kubectl --context lab exec -n kube-system ovn-central-", "ovn-nbctl")
        await driven.press("escape")
        await driven.command("raw")
        await driven.sees("raw", "[red]a\\x1b[31m")
        await driven.press("escape")
        await driven.command(f"save {tmp_path}/out.txt")
        await driven.sees("Saved to")
        assert (tmp_path / "out.txt").read_text() == "switch [red]a\x1b[31m\n"


async def test_what_was_typed_comes_back_in_the_next_run(running: Running) -> None:
    for _ in range(2):
        async with console(running, "x") as (driven, _source):
            field = driven.app.screen.query_one(PromptLine).field
            if _:
                await driven.press("up")
                assert field.value == "nbctl list NAT"
                await driven.press("up")
                assert field.value == "nbctl show"
                await driven.press("down", "down")
                assert field.value == ""
            else:
                await give(driven, "nbctl show")
                await driven.settled()
                await give(driven, "nbctl list NAT")
                await driven.settled()


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("line", "words"),
    [
        (
            "nbctl ls-add evil",
            (
                "Blocked (read-only mode)",
                "ls-add is not a known read-only command",
                "with --allow-write it runs",
            ),
        ),
        ("ofctl kube-ovn-worker add-flow br-int drop", ("Blocked (read-only mode)", "add-flow")),
        ("appctl kube-ovn-worker exit", ("Blocked (read-only mode)", "exit")),
        ("nbctl --db=tcp:192.0.2.1:6641 show", ("Blocked (read-only mode)", "--db")),
        ("rm -rf /", ("Unknown tool: 'rm'", "nbctl, sbctl")),
        ("vsctl", ("vsctl needs a node",)),
        ('nbctl "open', ("cannot be split into words",)),
        (
            "kubectl ko nbctl ls-add evil",
            ("Blocked (read-only mode)", "ls-add is not a known read-only command"),
        ),
        ("nbctl show | grep evil", ("This is not a shell", "/ to search the output")),
    ],
)
async def test_what_may_not_run_says_why_and_does_not(
    running: Running, line: str, words: tuple[str, ...]
) -> None:
    async with console(running, size=(60, 15)) as (driven, source):
        await give(driven, line)
        await driven.settled()
        said = " ".join(plain(row).strip() for row in driven.app.screen.view.unfolded)
        for word in words:
            assert word in said
        assert not [w for w in source.ran if "ovn-nbctl" in w or "exit" in w or "add-flow" in w]
        assert driven.heard(TaskError) or "split" in said or "not a shell" in said
        shown = driven.text().replace("\n", " ")
        assert words[0].split()[0].strip("'") in shown


@drives("app.back")
async def test_watching_shows_the_newest_output(running: Running, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ko_tui.screens.console.runner.WATCH_SECONDS", 0.1)
    first = "cookie=0x1, duration=1.2s, n_packets=5\ncookie=0x2, duration=1.2s, n_packets=0\ngone"
    second = "cookie=0x1, duration=9.9s, n_packets=7\ncookie=0x2, duration=9.9s, n_packets=0\nnew words"
    async with console(running, first, second) as (driven, _):
        await give(driven, "watch nbctl show")
        await driven.sees("watching", "n_packets=5")
        await driven.sees("n_packets=7", "new words")
        await driven.press("escape")
        await driven.sees("Stopped watching.")


async def test_a_command_that_hangs_can_be_stopped(running: Running) -> None:
    async with console(running, "never") as (driven, source):
        source.hold = threading.Event()
        await give(driven, "nbctl show")
        await driven.sees("running")
        await driven.press("ctrl+c")
        await driven.sees("Stopped: running")
        assert not driven.app.screen.tasks
        source.hold.set()


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("", ["nbctl", "sbctl", "watch"]),
        ("ofc", ["ofctl"]),
        ("watch sb", ["watch sbctl"]),
        ("vsctl w", ["vsctl worker", "vsctl worker2"]),
        ("ofctl worker dump-fl", ["ofctl worker dump-flows"]),
        ("ofctl worker dump-flows br", ["ofctl worker dump-flows br-int"]),
        (
            "vsctl worker list-ports ",
            ["vsctl worker list-ports br-int"],
        ),
        ("nbctl list Logical_Switch_", ["nbctl list Logical_Switch_Port"]),
        ("nbctl find ACL prio", ["nbctl find ACL priority="]),
        ("sbctl get Chassis x nb_c", ["sbctl get Chassis x nb_cfg"]),
        ("sbctl lflow-list ovn", ["sbctl lflow-list ovn-default"]),
        ("dpctl worker dump-conntrack", ["dpctl worker dump-conntrack-exp"]),
        ("appctl worker -t ovn-c", ["appctl worker -t ovn-controller"]),
        ("appctl worker ofproto/tr", ["appctl worker ofproto/trace"]),
        ("nonsense ", []),
    ],
)
def test_completion(typed: str, offered: list[str]) -> None:
    found = [text for text, _ in complete_tool_call(typed, KNOWN)]
    assert set(offered) <= set(found) if offered else not found
    assert all(set(typed.split(" ")[:-1]) <= set(text.split(" ")) for text in found), "nothing typed is lost"


async def test_what_writes_is_run_once_after_its_target_was_typed(running: Running) -> None:
    source = Telling("made")
    session = Cluster(source, SessionOptions(kube_ovn_namespace="kube-system", mode="allow-write"))  # type: ignore[arg-type]
    wrote = lambda: [w for w in source.ran if "ls-add" in w]  # noqa: E731
    async with running(open_session=lambda: session, settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.session_holder.opened)
        await driven.until(lambda: driven.app.screen.query_one(PromptLine).sign)
        await give(driven, "nbctl ls-add fresh", look=False)
        await driven.sees(
            "This will change the cluster, on the database leader:", "ls-add fresh", "Type nbctl"
        )
        assert not wrote()
        await driven.press("escape")
        await driven.sees("No changes were made.")
        assert not wrote()
        await give(driven, "nbctl ls-add fresh", look=False)
        await driven.sees("Type nbctl")
        await driven.paste("nbctl")
        await driven.press("enter")
        await driven.sees("made")
        assert len(wrote()) == 1
        await give(driven, "watch nbctl ls-add fresh", look=False)
        await driven.sees("Only read-only commands can be repeated")
        assert len(wrote()) == 1


async def test_a_write_that_is_stopped_may_have_been_made(running: Running) -> None:
    class Unanswered(Telling):
        def exec(self, pod: Any, argv: Any, **options: Any) -> Any:
            if "ls-add" not in argv:
                return super().exec(pod, argv, **options)
            is_sent.set()
            options["cancel"].wait(60)
            raise ExecCancelledError("stopped")

    is_sent = threading.Event()
    options = SessionOptions(kube_ovn_namespace="kube-system", mode="allow-write")
    session = Cluster(Unanswered(""), options)  # type: ignore[arg-type]
    async with running(open_session=lambda: session, settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.screen.query_one(PromptLine).sign)
        await give(driven, "nbctl ls-add fresh", look=False)
        await driven.sees("Type nbctl")
        await driven.paste("nbctl")
        await driven.pilot.press("enter")
        await driven.until(is_sent.is_set)
        await driven.press("ctrl+c")
        await driven.until(
            lambda: any("may have been made" in each.message for each in driven.app._notifications)
        )
