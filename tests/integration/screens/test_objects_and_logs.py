"""The object and the logs behind a line."""

import pytest

from ko_tui.backend.access.snapshot.source import SnapshotSource
from ko_tui.backend.access.source import PodRef
from ko_tui.screens.flows.openflow import NodeFlowsScreen
from ko_tui.widgets.commands import BY_MODE
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.saved import open_model


@drives("pods.object")
async def test_o_opens_any_object_as_yaml_and_esc_returns(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        for place, row, words in (
            ("pods", "default/client", "kind: Pod"),
            ("pods", "svc/default/web", "kind: Service"),
            ("pods", "kube-ovn-worker", "kind: Node"),
            ("flows", "ovn-default", "kind: Subnet"),
            ("flows", "ovn-cluster", "kind: Vpc"),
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
        await driven.sees("76 lines", "An informational message")
        view = driven.app.screen.view
        assert view.copied(view.cursor).endswith("add port request for pod vpc2/tenant-b")
        assert max(map(len, view.texts)) <= 80
        view.move_to(next(at for at, text in enumerate(view.texts) if "Releasing lport" in text))
        await driven.sees("harmless: Port tenant-b.vpc2 was released", "controller/binding.c")


@drives("logs.explain-all", "pods.logs", "datapaths.logs", "trace.logs", "openflow.logs", "status.logs")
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
        await driven.command("explain")
        await driven.sees("Log lines: 2", "no address for pod web-0")
        await driven.press("escape")
        ovn.append("2026-01-01T07:08:10Z claiming lport web-0")
        await driven.sees("07:08:10 ovn-controller claiming lport web-0", "5 lines")
        await driven.command("shell")
        await driven.sees("kubectl --context LIVE_CLUSTER logs -f -n kube-system ovs-ovn-")
        await driven.press("escape", "escape")
        await driven.go(BY_MODE["openflow"])
        await driven.command("logs")
        await driven.sees("logs › kube-ovn-control-plane")
        await driven.press("escape", "enter")
        await driven.until(lambda: isinstance(driven.app.screen, NodeFlowsScreen))
        await driven.press("L")
        await driven.sees("logs › kube-ovn-control-plane")
        await driven.traced("default/client default/web-0 icmp")
        await driven.press("G", "L")
        await driven.sees("logs › kube-ovn-worker2")
        await driven.press("escape", "up", "L")
        await driven.sees("logs › kube-ovn-worker2")
        await driven.press("1")
        await driven.opened("status")
        await driven.sees("1 problem")
        await driven.press("L")
        await driven.sees("› CRITICAL vpc2/tenant-b", "log of kube-ovn-cni-")


@drives("object.unfold", "object.object", "object.pods", "object.trace")
async def test_the_view_of_an_object_leads_to_its_yaml_its_pods_and_other_objects(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        driven.app.screen.run_line("why prod/np1")
        await driven.sees("is to filter the traffic", "Events and logs")
        await driven.press("z")
        await driven.sees("Settings and actual state", "podSelector")
        await driven.press("o")
        await driven.sees("kind: NetworkPolicy")
        await driven.press("escape")
        view = driven.app.screen.focused
        view.move_to(next(at for at, text in enumerate(view.texts) if "podSelector" in text))
        await driven.run("Check its setup")
        await driven.sees(":why prod/api", "Setup")
        await driven.command("list")
        await driven.until(lambda: "api" in driven.app.screen.filter_text(), "its row")
        await driven.press("escape", "t")
        await driven.until(lambda: driven.app.current_mode == "trace", "the form")
