"""What is told at the foot and in the banner: whole words, and no more room than they need."""

from datetime import datetime

import pytest

from ko_tui.backend.model.crashes import run_check
from ko_tui.config import Settings
from ko_tui.render.lines import plain
from ko_tui.screens.frame.tasks import CheckCrashed
from ko_tui.screens.trace.result import TraceScreen
from ko_tui.util.crash_log import crash_log_path
from ko_tui.widgets.bars import CrumbBar, age_text
from tests.integration.screens.conftest import Running, open_demo
from tests.support.crash_check import recording_crashes
from tests.support.saved import open_model


@pytest.mark.parametrize("width", [60, 80])
async def test_a_long_message_is_read_whole_and_gives_its_room_back(running: Running, width: int) -> None:
    async with running((width, 24)) as driven:
        words = "File exists. Choose another with :save FILE: " + "/".join(f"directory-{n}" for n in range(5))
        height = driven.app.screen.table.size.height
        driven.app.screen.notices.show(words, "bad")
        await driven.until(lambda: "directory-4" in driven.text(), "the end of the message")
        assert words.replace(" ", "") in driven.text().replace("\n", "").replace(" ", "")
        assert driven.text().splitlines()[-1].lstrip().startswith("enter open")
        driven.app.screen.notices.show("short")
        await driven.until(lambda: driven.app.screen.table.size.height == height, "room for the list")
        driven.app.screen.notices.show("word " * 200)
        await driven.until(lambda: driven.app.screen.table.size.height == height - 2, "three lines at most")
        await driven.press("slash")
        await driven.until(lambda: driven.app.screen.table.size.height == height, "one line to type in")


async def test_a_crashed_check_is_reported_with_the_path_of_its_report(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running((200, 24), open_session=open_demo) as driven:
        monkeypatch.setattr(
            "ko_tui.backend.network.gateways.routes._faulty_routes", lambda *_, **__: int("x")
        )
        with recording_crashes():
            await driven.command("why vpc/ovn-cluster")
            await driven.sees("ovn-cluster", crash_log_path().name)
            assert not driven.heard(CheckCrashed), "the banner has it"
            await driven.press("2")
            driven.app.screen.run_task("other", lambda *_: run_check(int, "x"), id, label="checking")
            await driven.until(lambda: driven.heard(CheckCrashed))
            await driven.sees(crash_log_path().name)


async def test_an_error_goes_with_the_next_screen(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.command("nonsense")
        await driven.sees("Unknown command: nonsense")
        await driven.press("1", "2")
        await driven.until(lambda: driven.app.current_mode == "pods")
        assert "Unknown command" not in driven.text()


async def test_a_filter_that_is_not_understood_says_so_while_it_is_typed(running: Running) -> None:
    async with running() as driven:
        await driven.press("slash", "~", "[")
        await driven.sees("unterminated character set", "treated as plain text")
        await driven.press("a", "]")
        await driven.until(
            lambda: "treated as plain text" not in driven.text() and "enter apply" in driven.text()
        )


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("line", "offered"),
    [
        ("lflow ovn-d", "lflow ovn-default"),
        ("openflow worker2", "openflow kube-ovn-worker2"),
        ("trace dns", "trace kube-system/coredns"),
        ("capture web-0", "capture default/web-0"),
    ],
)
async def test_names_are_completed_before_their_place_was_seen(
    running: Running, line: str, offered: str
) -> None:
    async with running(open_session=open_model, settings=Settings(start="status")) as driven:
        await driven.press("colon")
        await driven.paste(line)
        await driven.sees(offered)


async def test_a_saved_cluster_is_as_old_as_its_file(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.screens.frame.title_line.age_text", age_text)
    saved = datetime.fromisoformat(open_model().info.taken_at).timestamp()
    for later, words in ((3 * 86400 + 60, "3 d ago"), (7300, "2 h ago")):
        monkeypatch.setattr("time.time", lambda now=saved + later: now)
        async with running((100, 30), open_session=open_model) as driven:
            for key in ("2", "1", "4"):
                await driven.press("escape", key)
                await driven.sees(f"{words} ")
                assert words in driven.text().splitlines()[1]


@pytest.mark.parametrize(
    ("seconds", "words"),
    [(3, "now"), (59, "55 s ago"), (3599, "59 min ago"), (7200, "2 h ago"), (172800, "2 d ago")],
)
def test_ages(seconds: float, words: str) -> None:
    assert age_text(1000.0, 1000.0 + seconds) == words


async def test_a_filter_says_how_many_of_how_many(running: Running) -> None:
    async with running((100, 30), open_session=open_model) as driven:
        for line, typed, words in (
            ("lflow", "router", "2 of 12 rows"),
            ("lflow ovn-cluster", "lr_in_admission", "12 of 225 flows"),
            ("openflow", "worker2", "1 of 3 nodes"),
            ("pods", "web-", "2 of 52"),
        ):
            driven.app.screen.run_line(line)
            await driven.sees(words.partition(" of ")[2])
            await driven.press("slash")
            await driven.paste(typed)
            await driven.sees(words)
            await driven.press("escape")
            await driven.until(lambda: " of " not in driven.text().splitlines()[1], "no filter any more")


async def test_shifting_to_the_right_stops_at_the_widest_line(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        for line, shown in (("pods", "client"), ("lflow", "TUNNEL KEY")):
            driven.app.screen.run_line(line)
            await driven.sees(shown)
            await driven.settled()
            before = driven.text()
            await driven.press(*["right"] * 12, "escape")  # the first opens the menu of the row
            after = driven.text()
            assert after.splitlines()[5:7] == before.splitlines()[5:7], line
        driven.app.screen.run_line("trace default/client svc/kube-system/kube-dns udp 53")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))
        await driven.command("raw")
        await driven.sees("← → scroll")
        await driven.press(*["l"] * 60)
        view = driven.app.screen.list_view()
        widest = max(len(view.plain(index)) for index in range(view.page))
        assert view.shift == widest - view.scrollable_content_region.width > 0
        await driven.press("G")
        shown = driven.text().splitlines()[3 : 3 + view.page]
        assert any(text.strip() for text in shown), "the end of the text has shorter lines"


async def test_a_long_activity_is_cut_beside_a_warning_and_not_dropped(running: Running) -> None:
    async with running((80, 24)) as driven:
        bar = driven.app.screen.query_one(CrumbBar)
        activity = "; ".join(f"waiting for ovn-central-{number}" for number in range(3))
        bar.show(["lab", "Trace"], [("slow reads", "warn"), (activity, "warn")])
        assert "slow reads · waiting for ovn-central-0" in plain(bar.shown)
