"""Keys that arrive in one piece, as over a slow connection, end up where they would have one by one."""

import asyncio
import threading
from collections.abc import Callable
from typing import Any

import pytest
from textual.css.query import NoMatches
from textual.events import Event, Key

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.screens.pods.screen import PodsScreen
from ko_tui.screens.trace.builder import BuilderScreen
from ko_tui.screens.trace.result import TraceScreen
from ko_tui.terminal.key_order import KeyOrder
from ko_tui.terminal.key_reader import KeyReader
from ko_tui.widgets.prompt import PromptLine
from ko_tui.widgets.textual_compat import ignore_missing_widgets
from tests.integration.screens.conftest import TIMING, Driven
from tests.integration.screens.recorded import CLIENT
from tests.support.saved import open_model

Running = Callable[..., Any]


def burst(driven: Driven, text: str) -> None:
    """What the terminal's driver does with bytes that were read at once."""
    reader = KeyReader()
    for message in (*reader.feed(text), *reader.rest(9)):  # nothing more follows
        driven.app.post_message(message)


async def builder(driven: Driven) -> BuilderScreen:
    await driven.press("3")
    await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
    await driven.settled()
    screen: BuilderScreen = driven.app.screen
    return screen


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("typed", "left"),
    [
        ("jw\x7f\x7f80", "80"),
        ("ab\x7fc\x7f\x7fd", "d"),
        ("abc\x1b[D\x1b[D\x7fx", "xbc"),
        ("abc\x15z", "z"),
        ("80", "80"),
    ],
)
async def test_editing_in_one_piece(running: Running, typed: str, left: str) -> None:
    async with running() as driven:
        screen = await builder(driven)
        field = screen.field("port")
        field.input.focus()
        await driven.until(lambda: driven.app.focused is field.input)
        burst(driven, typed)
        await driven.until(lambda: field.value == left, f"{left!r} in the field")


async def test_a_whole_form_in_one_piece(running: Running) -> None:
    async with running() as driven:
        screen = await builder(driven)
        burst(driven, f"{CLIENT}\t10.96.0.10\t\x15udp\t53")
        await driven.until(
            lambda: (
                [screen.form.values()[n] for n in ("source", "destination", "protocol", "port")]
                == [CLIENT, "10.96.0.10", "udp", "53"]
            ),
            "every word in its own field",
        )


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("enter", ["\r", "\n"])  # a newline before the terminal is raw
async def test_a_command_and_the_keys_after_it(running: Running, enter: str) -> None:
    """The line is obeyed, and what was typed after it goes to the place it led to."""
    async with running() as driven:
        await driven.settled()
        burst(driven, f":trace{enter}default/client")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        await driven.until(lambda: driven.app.screen.field("source").value == "default/client")


async def test_what_is_typed_while_a_trace_runs_is_not_for_its_form(running: Running) -> None:
    async with running() as driven:
        await driven.settled()
        burst(driven, f":trace {CLIENT} 10.96.0.10:53 udp\rjjj")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))
        await driven.press("escape")
        await driven.until(lambda: isinstance(driven.app.screen, PodsScreen), "where it was typed")
        assert driven.app.screen.filter_text() == ""
        assert driven.app.focused is not None, "and the cursor is back where it was"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("typed", "mode"),
    [("\x1b2", "pods"), ("\x1b\x1b4", "flows"), ("\x1b:status\r", "status"), ("\x1b1", "status")],
)
async def test_escape_and_what_follows_at_once_are_two_keys(running: Running, typed: str, mode: str) -> None:
    """So tmux hands on what is typed within half a second after Esc."""
    async with running() as driven:
        await builder(driven)  # its field has the focus: a digit without the Esc would end up in it
        burst(driven, typed)
        await driven.until(lambda: driven.app.current_mode == mode)


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("letter", "jbfeR")
async def test_escape_and_a_letter_at_once(running: Running, letter: str) -> None:
    async with running() as driven:
        pressed: list[str] = []
        given = driven.app.key_order._deliver

        async def give(event: Any) -> None:
            pressed.append(event.key)
            await given(event)

        driven.app.key_order._deliver = give
        burst(driven, f"\x1b{letter}")
        await driven.until(lambda: pressed == ["escape", letter], f"Esc and {letter}")


async def test_alt_is_alt_where_it_is_bound_and_in_a_field(running: Running) -> None:
    async with running() as driven:
        screen = await builder(driven)
        burst(driven, "\x1ba")
        await driven.sees("TTL")
        field = screen.focused
        burst(driven, "one two\x1bbX")
        await driven.until(lambda: field.value == "one Xtwo", "a word back")


async def test_keys_typed_before_the_pods_are_there_wait_for_them(running: Running) -> None:
    timing = TIMING._replace(reaction=60.0)
    typed = threading.Event()

    def slow() -> Cluster:
        typed.wait(60)
        return open_model()

    async with running((80, 24), open_session=slow, settle=False, timing=timing) as driven:
        burst(driven, "2/web-0\rtweb-1")
        typed.set()
        await driven.sees("default/web-0", "[web-1 ", "Allowed")
        assert driven.app.screen.field("source").value == "default/web-0"
        assert driven.app.screen.field("destination").value == "web-1"


async def test_esc_closes_a_command_line_that_has_lost_the_focus(running: Running) -> None:
    async with running() as driven:
        prompt = driven.app.screen.query_one(PromptLine)
        await driven.press("colon")
        driven.app.screen.set_focus(None)
        await driven.press("q")
        assert driven.app.focused is prompt.field and prompt.field.value == "q"
        driven.app.screen.focus_list()
        await driven.press("escape")
        assert not prompt.sign


async def test_a_key_that_is_handled_after_the_screens_have_closed_is_dropped(running: Running) -> None:
    async def handle_late() -> None:
        while driven.app.screen_stack:
            await asyncio.sleep(0)
        driven.app.on_key(Key("2", "2"))

    async with running() as driven:
        driven.app.call_later(handle_late)
    assert driven.app.crash is None


async def test_keys_that_wait_when_the_app_exits_are_dropped(running: Running) -> None:
    delivered: list[Event] = []

    async def deliver(event: Event) -> None:
        delivered.append(event)

    async with running() as driven:
        pass
    order = KeyOrder(driven.app, deliver, 0.0)
    others = asyncio.all_tasks()
    await order.take(Key("2", "2"))
    await asyncio.gather(*(asyncio.all_tasks() - others))
    assert not delivered


async def test_only_a_closed_screen_may_lack_its_widgets(running: Running) -> None:
    async with running() as driven:
        screen = driven.app.screen
        with pytest.raises(NoMatches), ignore_missing_widgets(screen):
            screen.query_one("#none")
    with ignore_missing_widgets(screen):
        screen.query_one("#body")
