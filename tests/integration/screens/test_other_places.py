"""Pods, Trace, OpenFlow, Status and Capture: every command given by its key or name, and what came of it."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from ko_tui.backend.access.snapshot.source import SnapshotSource
from ko_tui.backend.access.source import PodRef
from ko_tui.config import Settings
from ko_tui.screens.flows.openflow import NodeFlowsScreen
from ko_tui.screens.frame.tasks import TaskResult
from ko_tui.screens.frame.text import TextScreen
from ko_tui.screens.trace.builder import BuilderScreen
from ko_tui.widgets.commands import BY_MODE
from ko_tui.widgets.line_view import LineView
from tests.integration.screens.conftest import Driven, Running, open_demo
from tests.integration.screens.driving import drives
from tests.support.saved import MODEL_COMMAND, open_model

DELIVERED = "default/client default/server tcp 80"


async def mode(driven: Driven, name: str) -> None:
    await driven.until(lambda: driven.app.current_mode == name and driven.app.screen.is_mounted)
    await driven.settled()


def answered(driven: Driven, topic: str) -> int:
    return len({id(m) for m in driven.heard(TaskResult) if m.topic == topic})


# -- Pods ---------------------------------------------------------------------------------------------------------


@drives("pods.details", "pods.pane", "list.choose", "app.back")
async def test_pods_details_open_get_the_focus_and_close(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        pane = driven.app.screen.query_one("#details")
        await driven.press("d")
        assert pane.display
        await driven.sees("10.16.0.11", "ovn-default")
        await driven.press("tab")
        assert driven.app.focused is pane
        await driven.press("tab")
        assert isinstance(driven.app.focused, LineView)
        await driven.press("escape")
        await driven.until(lambda: not pane.display)
        await driven.press("enter")
        assert pane.display and driven.heard(LineView.Chosen)


@drives("pods.trace-from", "pods.trace-to", "pods.capture")
async def test_pods_trace_and_capture_take_the_pod_along(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        for key, place, field in (
            ("t", "trace", "source"),
            ("T", "trace", "destination"),
            ("c", "capture", "endpoint"),
        ):
            await driven.press(key)
            await mode(driven, place)
            await driven.until(lambda f=field: driven.app.screen.field(f).value == "default/server")
            await driven.press("escape", "2")
            await mode(driven, "pods")


# -- Trace --------------------------------------------------------------------------------------------------------


@drives("builder.more", "builder.swap", "builder.clear", "builder.field", "builder.run", "app.back")
async def test_the_builder_by_its_keys(running: Running) -> None:
    async with running(open_session=open_model, settings=Settings(start="trace"), size=(120, 40)) as driven:
        screen = driven.app.screen
        assert isinstance(screen, BuilderScreen)
        more = screen.query_one("#more-fields")
        await driven.press("alt+a")
        assert more.display
        await driven.press("alt+a")
        assert not more.display
        screen.field("source").value = "default/client"
        screen.field("destination").value = "default/server"
        await driven.choose("Swap From")
        assert (screen.field("source").value, screen.field("destination").value) == (
            "default/server",
            "default/client",
        )
        await driven.choose("Clear form")
        assert screen.field("source").value == "" and screen.field("destination").value == ""
        await driven.press("escape")
        assert screen.field("source").input.idle
        screen.choices.focus()
        await driven.press("e")
        assert driven.app.focused is screen.field("source").input
        screen.query_one("#packet").focus()
        await driven.press("enter")
        await driven.sees("From is required")
        assert driven.app.focused is screen.field("source").input


@pytest.mark.slow
async def test_a_pod_is_traced_to_what_is_typed_next(running: Running) -> None:
    """The form keeps the ends of the trace before."""
    async with running((120, 40), open_session=open_model) as driven:
        await driven.traced(DELIVERED)
        await driven.press("3")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen), "the first screen of Trace")
        await driven.press("escape", "2", "slash")
        await driven.type("web-0")
        await driven.press("enter", "t")
        builder = driven.app.screen
        assert isinstance(builder, BuilderScreen)
        await driven.until(lambda: driven.app.focused is builder.field("destination").input)
        await driven.type("prod/api")
        assert builder.field("destination").value == "prod/api"
        assert builder.field("source").value == "default/web-0"
        builder.field("port").value = ""
        for end, port in (("svc/kube-system/kube-dns", "53"), ("default/server", "")):
            builder.field("destination").value = ""
            builder.field("destination").input.focus()
            await driven.type(end)
            await driven.press("tab")
            assert builder.field("port").value == port, "a pod does not take over the port of a Service"


@drives("stages.setter", "stages.reader", "stages.register", "stages.unfold", "trace.details")
async def test_a_register_is_followed_through_a_trace(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        stages = (await driven.traced("default/server prod/api tcp 80")).stages
        assert (stages.current.stage.name, stages.register) == ("ls_out_acl", "reg0[9]")
        await driven.press("less_than_sign")
        assert (stages.current.stage.name, stages.register) == ("ls_out_acl_hint", "reg0[9]")
        await driven.press("greater_than_sign", "x", "less_than_sign")
        assert (stages.current.stage.name, stages.register) == ("ls_in_l2_lkup", "outport")
        await driven.press("less_than_sign")
        await driven.sees("No earlier stage of this pipeline sets outport.")
        await driven.press("z", "d")
        assert stages.folded_count == 0
        await driven.until(lambda: "Table  " not in driven.text(), "the rail alone")


@drives("stages.left", "stages.right")
async def test_left_and_right_pick_the_endpoint_of_a_service(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        screen = await driven.traced("default/client svc/web tcp 80")
        for key, port in (("right", "web-1.default"), ("right", "client.default"), ("left", "web-1.default")):
            await driven.press(key)
            await driven.until(lambda port=port: screen.result.explained.trace.outputs == [port], port)
        assert len(screen.result.explained.endpoints) == 3


@pytest.mark.slow
@drives("trace.filter", "trace.name", "trace.export")
async def test_a_result_by_its_keys(running: Running, tmp_path: Path) -> None:
    async with running((120, 40), open_session=open_model) as driven:
        stages = (await driven.traced(DELIVERED)).stages
        await driven.press("slash")
        await driven.paste("ls_in_acl")
        await driven.press("enter")
        await driven.until(lambda: stages.current is not None and "ls_in_acl" in stages.current.stage.name)
        await driven.command("name the first")
        await driven.sees("Saved as 'the first'")
        await driven.command(f"export {tmp_path}/way.md")
        await driven.sees("Saved to")
        assert "server" in (tmp_path / "way.md").read_text()
        await driven.command(f"export {tmp_path}/way.txt")
        await driven.sees("way.txt")
        written = (tmp_path / "way.txt").read_text()
        assert re.search(r"Traced 20\d\d-.* UTC, cluster model-1.12.kosnap, by local, OVN \d", written)
        assert "DELIVERED: OVN allows it" not in written and "DROPPED: Dropped" not in written
        (tmp_path / "closed").write_text("")
        await driven.command(f"save {tmp_path}/closed/x.txt")
        await driven.sees("Cannot write (Not a directory)")


@pytest.mark.slow
@drives("trace.reply", "trace.edit", "trace.object", "app.exact", "app.raw")
async def test_a_result_leads_on(running: Running) -> None:
    async with running((120, 40), open_session=open_model) as driven:
        first = await driven.traced(DELIVERED)
        await driven.press("r")
        await driven.sees("Traced again: same path.")
        await driven.command("shell")
        await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
        await driven.sees("ovn-trace")
        await driven.press("escape", "R")
        await driven.sees("raw", 'ingress(dp="ovn-default"')
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is first)
        before = answered(driven, "trace")
        await driven.press("b")
        await driven.until(lambda: answered(driven, "trace") > before or len(driven.app.screen_stack) > 2)
        await driven.until(lambda: driven.app.screen is not first)
        await driven.sees("reply")
        await driven.press("e")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        builder = driven.app.screen
        assert builder.field("destination").value
        await driven.until(lambda: driven.app.focused is builder.field("port").input, "where one types next")
        await driven.press("escape")
        await driven.traced(DELIVERED)
        result = driven.app.screen
        await driven.press("o")
        await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is result)


@drives("status.object", "status.filter", "app.raw", "app.exact")
async def test_the_dashboard_by_its_keys(running: Running) -> None:
    async with running(open_session=open_model, settings=Settings(start="status")) as driven:
        board = driven.app.screen.board
        assert board.selected.check.key == "port.unbound"
        await driven.press("o")
        await driven.sees("kind: Pod", "name: tenant-b")
        await driven.press("escape", "d")
        await driven.sees("NORTHD")
        await driven.press("slash")
        await driven.paste("ovn-central")
        await driven.press("enter")
        await driven.sees(" match")
        await driven.press("R")
        await driven.sees("raw", "# NB on ovn-central-", "Role: leader")
        await driven.press("G")
        await driven.sees('"logical_flows": ')
        assert '"findings": [' in driven.app.screen.text
        await driven.press("escape")
        await driven.command("shell")
        await driven.sees(f"{MODEL_COMMAND} status --json")


@pytest.mark.parametrize(
    ("lang", "words"),
    [
        ("en", "A capture needs a live cluster, but this is a snapshot."),
        ("zh", "抓包需要在线集群，而这是快照。"),
    ],
)
@pytest.mark.parametrize("start", ["pods", "capture"])
async def test_a_snapshot_says_below_the_form_that_it_cannot_capture(
    running: Running, start: str, lang: str, words: str
) -> None:
    async with running(open_session=open_model, settings=Settings(start=start, lang=lang)) as driven:
        if start != "capture":
            await driven.go(BY_MODE["capture"])
        await driven.sees(words)
        assert driven.text().splitlines()[9].strip("│ ") == words, "right below the fields"
        await driven.paste("default/client")
        await driven.press("enter")
        await driven.until(lambda: driven.text().count(words) == 2, "at the foot too")
        assert "capture" not in driven.app.screen.tasks


@drives("capture.fields", "capture.filter", "app.back")
async def test_capture_by_its_keys(running: Running) -> None:
    async with running(settings=Settings(start="capture")) as driven:
        await driven.press("escape")
        assert isinstance(driven.app.focused, LineView)
        await driven.press("r")
        await driven.sees("Enter a pod, VM or node first.")
        await driven.press("escape")
        await driven.press("e")
        assert driven.app.focused is driven.app.screen.field("endpoint").input
        await driven.press("escape", "slash")
        await driven.paste("headers")
        await driven.press("enter")
        await driven.sees(" match")


@pytest.mark.slow
@drives("pods.object", "pipeline.object", "nodes.object")
async def test_o_opens_any_object_as_yaml_and_esc_returns(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        for place, row, words in (
            ("pods", "default/client", "kind: Pod"),
            ("pods", "svc/default/web", "kind: Service"),
            ("pods", "kube-ovn-worker", "kind: Node"),
            ("pipeline", "ovn-default", "kind: Subnet"),
            ("pipeline", "ovn-cluster", "kind: Vpc"),
            ("openflow", "kube-ovn-worker2", "kind: Node"),
        ):
            await driven.go(BY_MODE[place])
            await driven.until(lambda: driven.app.screen.taken_at, f"place {place}")
            screen = driven.app.screen
            names = [getattr(shown, "key", "") or shown.name for shown in screen.table.shown()]
            screen.table.move_to(next(i for i, name in enumerate(names) if name.endswith(row)))
            await driven.press("o")
            await driven.sees(words)
            await driven.press("escape")
            await driven.until(lambda screen=screen: driven.app.screen is screen, "back")


async def test_the_logs_start_at_the_pod_wrap_and_explain_the_current_line(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        driven.app.screen.filter_changed("tenant-b")
        await driven.press("L")
        await driven.sees("76 lines", "Informational message")
        view = driven.app.screen.view
        assert view.copied(view.cursor).endswith("add port request for pod vpc2/tenant-b")
        assert max(map(len, view.texts)) <= 80
        view.move_to(next(at for at, text in enumerate(view.texts) if "Releasing lport" in text))
        await driven.sees("harmless: Port tenant-b.vpc2 was released", "controller/binding.c")


@pytest.mark.slow
@drives("logs.details", "pods.logs", "nodes.logs", "trace.logs", "openflow.logs", "status.logs")
async def test_the_logs_of_the_right_node_are_followed(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    ovn = ["2026-01-01T07:08:09.2Z 2026-01-01T07:08:09.199Z|00012|binding|WARN|not claiming lport web-0"]
    cni = ["2026-01-01T07:08:09.1Z E0101 07:08:09.100001       7 handler.go:12] no address for pod web-0"]

    def logs(_source: object, pod: PodRef, **_options: object) -> bytes:
        return "\n".join(
            [f"2026-01-01T07:00:00Z log of {pod.name}", *(cni if "cni" in pod.name else ovn)]
        ).encode()

    monkeypatch.setattr(SnapshotSource, "logs", logs)
    monkeypatch.setattr("ko_tui.screens.frame.node_logs.POLL_SECONDS", 0.05)
    async with running((120, 40), open_session=open_model) as driven:
        driven.app.screen.filter_changed("web-0")
        await driven.press("L")
        await driven.sees("kube-ovn-worker2", "log of ovs-ovn-", "log of kube-ovn-cni-")
        lines = driven.app.screen.save_text().splitlines()
        assert lines[-2:] == [
            "✖ 07:08:09 kube-ovn-cni   E handler.go:12] no address for pod web-0",
            "▲ 07:08:09 ovn-controller binding|WARN|not claiming lport web-0",
        ]
        await driven.press("d")
        await driven.sees("Log lines: 2", "no address for pod web-0")
        await driven.press("escape")
        ovn.append("2026-01-01T07:08:10Z claiming lport web-0")
        await driven.sees("07:08:10 ovn-controller claiming lport web-0", "5 lines")
        await driven.command("shell")
        await driven.sees("kubectl logs -f -n kube-system ovs-ovn-")
        await driven.press("escape", "escape")
        await driven.go(BY_MODE["openflow"])
        await driven.press("L")
        await driven.sees("logs › kube-ovn-control-plane")
        await driven.press("escape", "enter")
        await driven.until(lambda: isinstance(driven.app.screen, NodeFlowsScreen))
        await driven.press("L")
        await driven.sees("logs › kube-ovn-control-plane")
        await driven.traced("default/client default/web-0 icmp")
        await driven.press("G", "L")
        await driven.sees("logs › kube-ovn-worker2")
        await driven.press("1")
        await mode(driven, "status")
        await driven.sees("1 problem")
        await driven.press("L")
        await driven.sees("› WARNING The port of vpc2/tenant-b", "log of kube-ovn-cni-")
