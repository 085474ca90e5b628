"""From a pod to an explained trace, by keys alone."""

import gc
import json
import shlex
import threading
import weakref
from pathlib import Path

import pytest

from ko_tui.backend.access import progress
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import ApiUnavailableError, Cancel
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.config import Settings
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import plain
from ko_tui.render.trace.commands import shell_commands, trace_command
from ko_tui.render.trace.export import as_text
from ko_tui.render.trace.preview import preview_lines
from ko_tui.screens.frame.tasks import TaskResult
from ko_tui.screens.trace.builder import BuilderScreen
from ko_tui.screens.trace.recent import recent_traces
from ko_tui.screens.trace.result import TraceScreen
from ko_tui.widgets.prompt import PromptLine
from tests.integration.screens.conftest import TIMING, Driven, Running, open_demo
from tests.integration.screens.recorded import CLIENT, Recorded, open_recorded
from tests.support.folders import FIXTURES
from tests.support.saved import open_model

DNS = f"{CLIENT} svc/kube-system/kube-dns udp 53"


async def test_the_commonest_trace_takes_less_than_ten_keys(running: Running) -> None:
    async with running() as driven:
        screen = driven.app.screen
        screen.table.move_to([e.key for e in screen.table.shown()].index(CLIENT))
        await driven.press("t")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        await driven.settled()
        await driven.press("d", "n", "s")
        await driven.until(lambda: "svc/kube-system/kube-dns" in driven.text())
        await driven.press("enter")
        assert "udp" in driven.text() and "53" in driven.text()
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))
        await driven.sees("ls_in_lb", "coredns")
        assert [m for m in driven.heard(TaskResult) if m.topic == "trace"]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("pod", "port"), [("web-0", "8080"), ("db-0", "5432")], ids=["served", "allowed"])
async def test_the_first_trace_to_a_pod_brings_its_port(running: Running, pod: str, port: str) -> None:
    async with running(open_session=open_model) as driven:
        await driven.press("slash", *pod, "enter", "T")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        await driven.until(lambda: driven.app.screen.field("port").value == port)


async def test_a_port_that_was_typed_stays_when_the_name_is_completed(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.press("3")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        form = driven.app.screen
        await driven.until(lambda: form.matcher.endpoints)
        await driven.command("trace default/server prod/api tcp 80")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))
        assert driven.app.screen.result.plan.request.dst_port == 80
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is form)
        form.field("destination").input.focus()
        form.field("destination").value = ""
        await driven.type("prod/api")
        await driven.press("enter")
        assert (form.field("destination").value, form.field("port").value) == ("prod/api-6b9f7", "80")


async def test_the_builder_shows_the_resolved_packet(running: Running) -> None:
    async with running((160, 48)) as driven:
        await driven.press("3")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        await driven.settled()
        driven.app.screen.field("source").value = CLIENT
        driven.app.screen.field("destination").value = "10.96.0.10"
        driven.app.screen.field("port").value = "53"
        # The last is why it has this MAC.
        await driven.sees("Packet to trace", "ea:1c:e1:14:28:c8", "Another subnet")


def test_the_preview_without_flows_has_no_verdict() -> None:
    (line,) = preview_lines(None, 80, {}, flows_alone=True)
    assert plain(line).startswith("No preview")


async def test_what_is_missing_is_said_while_one_types(running: Running) -> None:
    async with running() as driven:
        await driven.press("3")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        await driven.settled()
        driven.app.screen.field("source").value = CLIENT
        await driven.sees("Type a pod, Service, node or address")
        driven.app.screen.field("port").input.focus()
        await driven.press("enter")
        field = driven.app.screen.field("destination")
        await driven.until(lambda: driven.app.focused is field.input)
        prompt = driven.app.screen.query_one(PromptLine)
        await driven.until(lambda: "To is required" in str(prompt.message_bar.shown), "the message")
        await driven.type("10.96.0.10")
        await driven.until(lambda: "To is required" not in str(prompt.message_bar.shown), "no message")


async def in_builder(driven: Driven) -> BuilderScreen:
    await driven.press("3")
    await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
    screen = driven.app.screen
    assert isinstance(screen, BuilderScreen)
    await driven.until(lambda: screen.matcher.endpoints, "the names that there are")
    return screen


async def test_the_verdict_follows_the_form_and_esc_returns_to_the_trace(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        await in_builder(driven)
        await driven.press("2")
        assert driven.app.current_mode == "pods", "a tab key is not text"
        await driven.press("3")
        form = driven.app.screen
        await driven.paste("default/client")
        await driven.press("enter")
        assert driven.app.focused is form.field("destination").input
        await driven.type("10.16.0.20")
        await driven.press("tab", "tab", "8", "0")
        await driven.until(lambda: form.previewer.current.result.works if form.previewer.current else False)
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))
        trace = driven.app.screen
        await driven.press("e", "down", "down", "8", "1")
        await driven.sees("edit trace", "NetworkPolicy prod/np1")
        await driven.press("escape")
        assert driven.app.screen is trace


async def test_a_part_of_a_name_that_fits_one_alone_is_that_one(running: Running) -> None:
    async with running() as driven:
        screen = await in_builder(driven)
        await driven.type("clie")
        await driven.press("tab")
        assert screen.field("source").value == CLIENT
        await driven.type("kube-dns")
        screen.field("port").input.focus()
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen), "traced at once")
        await driven.sees("ls_in_lb", "coredns")


async def test_a_part_of_a_name_that_fits_several_is_not_traced_without_a_choice(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        screen = await in_builder(driven)
        await driven.type("web-")
        await driven.press("up", "tab", *"10.96.0.10", "enter")
        await driven.sees("2 pods begin with default/web-")
        assert driven.app.screen is screen and screen.field("source").value == "web-"


async def test_a_pod_is_found_by_its_address_too(running: Running) -> None:
    async with running() as driven:
        screen = await in_builder(driven)
        address = next(e.ips[0] for e in screen.matcher.endpoints if e.key == CLIENT)
        await driven.type(address)
        await driven.press("tab")
        assert screen.field("source").value == CLIENT


async def test_the_whole_trace_may_be_typed_into_the_first_field(running: Running) -> None:
    async with running() as driven:
        await in_builder(driven)
        await driven.paste(f"{CLIENT} -> svc/kube-system/kube-dns:53 udp")
        await driven.until(lambda: driven.app.screen.previewer.current, "its preview")
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen), "traced")


async def test_a_search_finds_a_folded_stage_and_explains_it(running: Running) -> None:
    async with running((160, 48)) as driven:
        screen = await driven.traced(DNS)
        await driven.press("slash")
        await driven.type("ls_in_pre_hairpin ")
        await driven.press("enter")
        await driven.until(lambda: screen.stages.current.stage.name == "ls_in_pre_hairpin")
        await driven.sees("ls_in_pre_hairpin · hairpin check", "Packet and registers")


def test_copied_commands_are_lines_for_a_shell() -> None:
    session = open_model()
    result = trace_request(session, parse_line("default/server prod/api tcp 80"))
    odd = prepare_trace(session, parse_line("default/server prod/api tcp 80 ttl=1"))
    first, second = shell_commands(result)[:2]
    assert first == "ko-tui trace default/server prod/api:80 tcp"
    assert tuple(shlex.split(second)) == result.plan.ovn_trace
    assert trace_command(odd) == "ko-tui trace default/server prod/api:80 tcp ttl=1"
    assert first in as_text(result)


async def test_it_is_saved_in_every_form(running: Running, tmp_path: Path) -> None:
    async with running() as driven:
        await driven.traced(DNS)
        for suffix in ("txt", "json"):
            path = tmp_path / f"kept.{suffix}"
            driven.app.screen.take_save(str(path))
            text = path.read_text()
            assert "10.16.0.4" in text, suffix
        facts = json.loads((tmp_path / "kept.json").read_text())
        assert facts["reason"] == "path_unread"  # the recording has no OpenFlow
        assert facts["stages"]
        driven.app.screen.take_save(str(tmp_path / "kept.txt"))
        await driven.until(lambda: "File exists" in driven.text())
        await driven.command("save")
        await driven.press("tab", "enter")
        await driven.until(lambda: [*tmp_path.glob("ko-tui-trace-*.json")], "saved as JSON")


async def test_what_was_traced_is_offered_again(running: Running) -> None:
    async with running() as driven:
        await driven.traced(DNS)
        driven.app.trace_history.add("default/stranger -> default/web-0 icmp", cluster="another")
        await driven.command("trace")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        await driven.choose("Clear form")
        await driven.sees("Recent traces", f"{CLIENT} -> ")
        assert "stranger" not in driven.text()


async def test_enter_traces_what_the_form_shows(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        await driven.traced("default/client svc/kube-system/kube-dns udp 53")
        await driven.command("trace")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen), "the form")
        screen = driven.app.screen
        screen.apply_args("to default/server")
        await driven.until(lambda: screen.field("protocol").value == "icmp", "not that of DNS")
        assert screen.field("port").value == ""
        screen.apply_args("to prod/db-0 tcp 5432")
        await driven.until(lambda: any("kube-dns:53 udp" in item.value for item in screen.choices.items))
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen), "a result")
        assert driven.app.screen.result.plan.request.line() == "default/client -> prod/db-0:5432 tcp"
        await driven.press("escape", *["down"] * 4, "G", "enter")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen), "an older one")
        assert driven.app.screen.result.plan.request.destination == "svc/kube-system/kube-dns"


async def test_traces_of_the_same_second_are_listed_newest_first(running: Running) -> None:
    async with running() as driven:
        driven.app.trace_history.add("a -> older", at=2)
        driven.app.trace_history.add("a -> newer", at=2)
        lines = [choice.value for choice in recent_traces(driven.app.screen)]
        assert lines == ["a -> newer", "a -> older"]


async def test_a_late_answer_to_an_old_question_is_dropped(running: Running) -> None:
    async with running() as driven:
        gate, answers = threading.Event(), []
        screen = driven.app.screen
        screen.run_task("x", lambda _session, _cancel: gate.wait(10) and "old", answers.append)
        newer = screen.run_task("x", lambda _session, _cancel: "new", answers.append)
        await driven.until(lambda: answers == ["new"])
        gate.set()
        await driven.until(lambda: len({m.request for m in driven.heard(TaskResult) if m.topic == "x"}) == 2)
        assert answers == ["new"]
        assert newer == max(m.request for m in driven.heard(TaskResult) if m.topic == "x")


async def test_esc_stops_work_that_shows_its_progress(running: Running) -> None:
    def count(_session: object, cancel: Cancel) -> None:
        with progress.step("sheep number 7"):
            cancel.wait(60)

    async with running(timing=TIMING._replace(progress_delay=0.0)) as driven:
        driven.app.screen.run_task("x", count, lambda _answer: None, label="counting")
        await driven.sees("sheep number 7")
        await driven.press("escape")
        assert "x" not in driven.app.screen.tasks


async def test_what_is_running_is_shown_and_can_be_stopped(running: Running) -> None:
    async with running() as driven:
        await driven.settled()
        screen = driven.app.screen
        screen.run_task("unlabelled", lambda _session, cancel: cancel.wait(20), lambda _answer: None)
        screen.run_task(
            "x", lambda _session, cancel: cancel.wait(20), lambda _answer: None, label="counting sheep"
        )
        await driven.until(lambda: "counting sheep" in driven.text())
        await driven.press("ctrl+c")
        await driven.until(lambda: "Stopped: counting sheep." in driven.text())
        assert not {"x", "unlabelled"} & {*screen.tasks}  # the timers of the screen start others


async def test_a_lost_connection_is_a_banner_with_a_countdown(running: Running) -> None:
    session = open_recorded()
    source = session.source.uncached
    assert isinstance(source, Recorded)
    async with running(open_session=lambda: session) as driven:
        source.broken = ApiUnavailableError("127.0.0.1:6443 refused the connection.", "Is the VPN up?")
        await driven.press("r")
        await driven.until(lambda: "cannot be reached" in driven.text())
        shown = driven.text()
        assert "Retrying in" in shown and "client-7c" in shown, "what was there stays"
        assert len(driven.app.screen_stack) == 1, "no dialog"
        source.broken = None
        await driven.press("r")
        await driven.until(lambda: "cannot be reached" not in driven.text())


async def test_enter_shows_the_flow_in_place_and_esc_hides_it(running: Running) -> None:
    async with running() as driven:
        screen = await driven.traced(DNS)
        await driven.press("enter")
        lines = (await driven.sees("Action")).splitlines()
        (row,) = (number for number, line in enumerate(lines) if " ls_in_lb " in line)
        assert "ip4.dst == 10.96.0.10" in "".join(lines[row + 1 : row + 5]) and driven.app.screen is screen
        await driven.press("escape")
        assert "Action" not in driven.text() and driven.app.screen is screen


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("field", "word", "said"),
    [
        ("protocol", "tpc", "Unknown protocol: 'tpc'."),
        ("port", "99999", "99999 is not a port number."),
        ("src_port", "server", "Source port: 'server' is not a number from 1 to 65535."),
        ("ttl", "300", "TTL: '300' is not a number from 1 to 255."),
        ("dst_mac", "00:11", "MAC"),
        ("tcp_flags", "sin", "sin"),
        ("ct", "old", "old"),
    ],
)
async def test_what_is_typed_wrong_is_told_where_one_types(
    running: Running, field: str, word: str, said: str
) -> None:
    async with running((80, 24)) as driven:
        screen = await in_builder(driven)
        screen.field("destination").value = "10.96.0.10"  # From is still missing, and is not what is told
        await driven.press("alt+a")
        screen.field(field).input.focus()
        await driven.press("ctrl+u")
        await driven.paste(word)
        await driven.sees(f"{glyphs().warn} ")
        assert said in driven.text() and "Type a pod" not in driven.text()
        await driven.press("ctrl+u")
        await driven.sees("Type a pod, node or address.")


async def test_all_fields_leave_room_for_the_matches(running: Running) -> None:
    async with running((80, 24)) as driven:
        screen = await in_builder(driven)
        await driven.press("alt+a")
        await driven.sees("Source port [4")
        screen.field("source").input.focus()
        await driven.type("clie")
        await driven.sees(f"│ {CLIENT}")
        assert "Preview" in driven.text() and screen.choices.current.value == CLIENT


async def test_a_stopped_trace_leaves_one_in_its_fields(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running() as driven:
        screen = await in_builder(driven)
        screen.ko.trace_history.add("default/somebody -> 10.0.0.1 tcp 1", outcome="fails")
        monkeypatch.setattr(
            "ko_tui.screens.trace.builder.trace_whole_path", lambda *_, cancel: cancel.wait(20)
        )
        driven.app.screen.run_line(f"trace {CLIENT} 10.96.0.10 tcp 53")
        await driven.sees("tracing")
        await driven.press("ctrl+c")
        await driven.sees("Stopped: tracing")
        assert driven.app.focused is screen.field("source").input, "where one was"
        assert screen.field("destination").value == "10.96.0.10"
        await driven.press("enter")
        await driven.sees("tracing")
        bar = driven.text().splitlines()[-1]
        assert bar.count("enter trace") == 1
        await driven.press("ctrl+c")
        assert driven.app.focused is screen.field("source").input


async def test_a_mistake_in_the_command_does_not_show_the_earlier_packet(running: Running) -> None:
    async with running((100, 40), open_session=open_model) as driven:
        await driven.command("trace default/server prod/api-6b9f7 tcp 80")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))
        await driven.command("trace default/client default/server smtp")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        shown = await driven.sees("smtp")
        assert driven.app.screen.field("destination").value == ""
        assert driven.app.screen.previewer.current is None and "Packet to trace" not in shown


async def test_a_stage_is_explained_in_one_language(running: Running) -> None:
    chinese = Settings(start="pods", lang="zh")
    async with running((100, 40), open_session=open_model, settings=chinese) as driven:
        await driven.traced("default/server prod/api-6b9f7 tcp 80")
        await driven.press("enter")
        shown = await driven.sees("匹配", "动作")
        await driven.press("down", "down", "enter")  # its registers
        shown += await driven.sees("在表 3 中设置")
        assert not any(word in shown for word in (" Match", " Reads", "table 4"))


async def tracing(driven: Driven) -> tuple[BuilderScreen, threading.Event]:
    """The builder, with a trace under way whose commands end when the event is set."""
    source = driven.app.session_holder.session().source.uncached
    assert isinstance(source, Recorded)
    source.hold = threading.Event()
    driven.app.call_later(driven.app.screen.run_line, f"trace {DNS}")
    await driven.until(lambda: "trace" in getattr(driven.app.screen, "tasks", ()))
    assert isinstance(driven.app.screen, BuilderScreen)
    return driven.app.screen, source.hold


async def test_a_result_does_not_come_between_what_is_typed(running: Running) -> None:
    """The rest of the line would be keys there; the result is where it belongs when one comes back."""
    async with running() as driven:
        builder, hold = await tracing(driven)
        await driven.press("colon", "s", "t")
        hold.set()
        await driven.until(lambda: builder._held, "the answer to wait")
        assert driven.app.screen is builder
        await driven.press("a", "t", "u", "s", "enter")
        await driven.until(lambda: driven.app.current_mode == "status")
        await driven.press("3")
        await driven.sees("ls_in_lb", "coredns")


async def test_a_result_does_not_open_over_another_place(running: Running) -> None:
    async with running() as driven:
        builder, hold = await tracing(driven)
        await driven.app.switch_mode("status")
        hold.set()
        await driven.until(lambda: builder._held, "the answer to wait")
        assert driven.app.current_mode == "status"
        await driven.press("3")
        await driven.sees("ls_in_lb", "coredns")


async def test_a_line_that_is_given_up_lets_the_result_come(running: Running) -> None:
    async with running() as driven:
        builder, hold = await tracing(driven)
        await driven.press("colon", "p")
        hold.set()
        await driven.until(lambda: builder._held, "the answer to wait")
        await driven.press("escape")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))


async def test_whether_the_answer_comes_back_is_told_unasked(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        first = await driven.traced("default/client default/server icmp")
        await driven.sees("OVN forwards the packet to default/server", "Return path OK.")
        assert first.result.path.reply_leg is not None
        await driven.command("reply")
        await driven.until(lambda: driven.app.screen is not first, "the answer's own trace")
        await driven.sees("OVN forwards the packet to default/client", "reply")
        assert [m.topic for m in driven.heard(TaskResult)].count("trace") == 1  # it was there already


async def test_an_answer_belongs_to_the_trace_that_it_was_asked_for(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        screen = await driven.traced("default/client default/server icmp")
        await driven.until(lambda: screen.result.path.reply_leg)
        asked = screen.result
        await driven.press("r")
        await driven.until(lambda: screen.result.explained is not asked.explained, "traced again")
        await driven.until(lambda: screen.result.path.reply_leg, "its own answer")
        assert screen.result.path.reply_leg is not asked.path.reply_leg


async def test_the_demo_guide_follows_the_drop_of_the_policy(running: Running) -> None:
    async with running(open_session=open_demo, settings=Settings(start="status")) as driven:
        await driven.sees("Tour 1/8", "NetworkPolicy prod/np1")
        await driven.press("2")
        await driven.sees("Tour 2/8")
        await driven.press("enter", "enter")
        await driven.sees("Tour 3/8")
        await driven.settled()
        await driven.press(*"prod/api", "enter", "enter")
        await driven.sees("Tour 4/8", "Blocked by NetworkPolicy prod/np1", "reg8[17]=1")
        await driven.press("right")
        await driven.sees("Tour 5/8", "sets reg8[17]=1")
        await driven.press("w")
        await driven.sees("Tour 6/8", "needs ip4.src in {default/client}")
        await driven.press("enter")
        await driven.sees("Tour 7/8", "Allowed")
        await driven.press("d")
        await driven.sees("Tour 8/8", "THIS PACKET", "10.16.0.10 (default/client) is its only member")
        await driven.press("1")
        await driven.sees("End of the tour")


async def test_the_demo_guide_is_silent_on_other_traces(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("default/server prod/api tcp 80")
        await driven.press("w", "escape", "right")
        assert "Tour" not in driven.text()
        await driven.press("P")
        await driven.sees("Flows › ovn-default")
        assert "Tour" not in driven.text()


async def test_the_first_pod_and_diagnose_have_results_in_the_demo(running: Running) -> None:
    async with running((100, 80), open_session=open_demo) as driven:
        await driven.press("enter")
        await driven.sees("Policies")
        await driven.until(lambda: "loading" not in driven.text(), "all parts")
        assert "Not in this snapshot" not in driven.text()
        await driven.command("diagnose")
        await driven.sees("2 critical", "vpc2/tenant-b", "has no network", "web-0 cannot reach DNS")
        assert "UNKNOWN" not in driven.text() and "Partial" not in driven.text()


async def test_traces_that_were_left_do_not_pile_up_in_memory(running: Running) -> None:
    """The form may keep the first and the last: Textual runs its deferred calls in the context of the top screen."""
    timing = TIMING._replace(
        counts_refresh=0.5
    )  # asyncio keeps a cancelled timer, with its screen, until it is due
    async with running(open_session=open_model, timing=timing) as driven:
        traces = []
        for _ in range(4):
            driven.app.screen.navigator.begin_visit("trace", "default/client default/web-0 tcp 80")
            await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))
            await driven.settled()
            traces.append([weakref.ref(widget._styles_cache) for widget in driven.app.screen.walk_children()])
            assert traces[-1]
            while isinstance(driven.app.screen, TraceScreen):
                await driven.press("escape")
            await driven.settled()

        def kept() -> int:
            driven.messages.clear()  # they refer to their widgets
            gc.collect()
            return sum(any(cache() for cache in caches) for caches in traces)

        await driven.until(lambda: kept() <= 2)


async def test_what_the_ends_decide_stays_on_top(running: Running) -> None:
    """The flows that came near are compared meanwhile, and tell only where the packet ended."""
    async with running(open_session=open_model) as driven:
        driven.app.screen.navigator.begin_visit("trace", "default/client default/completed tcp 80")
        await driven.sees("default/completed has ended (Succeeded)")
        await driven.settled()
        assert "default/completed has ended (Succeeded)" in driven.text()


async def test_the_command_line_has_the_names_and_defaults_of_the_shell(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        await in_builder(driven)  # which then has several matches for "web"
        await driven.traced("client web")
        plan = driven.app.screen.result.plan
        assert (plan.destination.key, plan.packet.protocol, plan.packet.dst_port) == (
            "svc/default/web",
            "tcp",
            80,
        )


async def test_the_stages_of_a_packet_that_bypasses_ovn_are_hypothetical(running: Running) -> None:
    options = SessionOptions(snapshot=str(FIXTURES / "clusters" / "ipv4-underlay.kosnap"))
    async with running(
        open_session=lambda: open_session(options), settings=Settings(start="trace")
    ) as driven:
        driven.app.screen.run_line("trace node/node1 test/guarded tcp 8080")
        await driven.sees("on the physical network is unknown", "stages if it entered OVN")
