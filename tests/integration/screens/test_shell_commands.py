"""Operations that are typed on the ``:`` line."""

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.screens.frame.tasks import TaskResult
from tests.integration.screens.conftest import Running, open_recorded
from tests.support.saved import open_model


def open_staging() -> Cluster:
    cluster = open_recorded()
    cluster.options = replace(cluster.options, context="staging")
    return cluster


async def test_what_writes_is_left_to_the_shell(running: Running) -> None:
    lines = (
        "nb kick ab12",
        "nb restore --yes a",
        "sb backup a",
        "reload",
        "cleanup",
        "snapshot save a",
        "log all",
    )
    async with running((160, 24), open_session=open_staging) as driven:
        for line in lines:
            await driven.command(line)
            await driven.sees("only in a shell: ko-tui --context staging", line)
        assert not [result for result in driven.heard(TaskResult) if result.topic == "output"]


async def test_a_saved_cluster_runs_only_checks(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        await driven.command("reload")
        await driven.sees("on a live cluster")
        await driven.command("env-check")
        await driven.sees("1 not checked")


async def test_what_is_behind_a_window_is_drawn_though_the_window_came_first(running: Running) -> None:
    async with running((160, 48), open_session=open_model) as driven:
        driven.app.screen.run_line("lflow ovn-default ls_in_lb")
        await driven.until(lambda: type(driven.app.screen).__name__ == "FlowsScreen", "flows")
        await driven.press("question_mark")
        await driven.press("escape")
        await driven.command("netpol")
        await driven.until(lambda: driven.app.current_mode == "netpol")
        driven.app.screen.action_leave()
        await driven.sees("Quit ko-tui?", "np1")


async def test_names_and_tables_are_as_in_a_shell(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        await driven.command("explain -")
        await driven.sees("Standard input needs a shell")
        await driven.command("explain 'reg0[2]")
        await driven.sees("Unknown term or file: 'reg0[2]")
        await driven.command("pods -o wide")
        await driven.sees("NAMESPACE")
        assert any(text.endswith("NOTE") for text in driven.app.screen.view.texts)
        await driven.command("trace -n prod default/client worker2 icmp")
        await driven.until(lambda: type(driven.app.screen).__name__ == "TraceScreen")
        assert driven.app.screen.result.plan.destination.key == "node/kube-ovn-worker2"
        await driven.command("openflow kube-ovn")
        await driven.sees("Node 'kube-ovn' not found")
        assert "is not running" not in driven.text()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("typed", "shown"),
    [
        ("'reg0[2] == 1 && tcp'", "Services need conntrack"),
        ("!ct.est && 1000 <= udp.dst <= 2000", "destination port"),
        ('udp.dst > 5 && inport == "a" --stage ls_in_lb', "destination port"),
        ("reg0 > out.txt", "need a shell"),
    ],
)
async def test_a_match_is_explained_after_the_colon(running: Running, typed: str, shown: str) -> None:
    async with running(open_session=open_model) as driven:
        await driven.command(f"explain {typed}")
        await driven.sees(shown)
