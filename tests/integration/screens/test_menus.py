"""The menu of a row: its keys, its limits, and the row that it belongs to."""

from collections import defaultdict

import pytest

from ko_tui.backend.model.names.kinds import kubernetes_owner
from ko_tui.config import Settings
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.screens.frame.object_menu import rows_of
from ko_tui.screens.registry import every_command
from ko_tui.screens.trace.builder import BuilderScreen
from ko_tui.widgets.commands import Command
from ko_tui.widgets.shortcuts import Shortcut
from tests.integration.screens.conftest import Running, open_demo
from tests.support.saved import open_model

BLOCKED = "server prod/api tcp 80"


async def test_the_verdict_takes_the_cursor_and_has_the_command_of_ovn_trace(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        screen = await driven.traced(BLOCKED)
        while not screen.stages.is_on_verdict:
            await driven.press("up")
        await driven.sees("›⊘ Blocked")
        await driven.run("ovn-trace command")
        await driven.sees("ovn-trace ", 'ingress(dp="ovn-default"')
        await driven.press("escape", "w")
        await driven.until(lambda: screen.rivals.current, "the rule that lost")


async def test_esc_returns_to_the_menu_that_led_here(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        screen = await driven.traced(BLOCKED)
        await driven.run("The whole trace")
        assert "Edit the packet" in driven.actions()
        await driven.press("escape")
        assert screen.menus.view.current.text.startswith("The whole trace")
        await driven.press("escape")
        assert not driven.actions() and driven.app.screen is screen


async def test_a_key_runs_the_action_that_shows_it(running: Running) -> None:
    """In the menu of its node, T is for the node, and not for the selected pod."""
    async with running(
        open_session=open_demo, settings=Settings(start="pods", keys={"trace-to": "X"})
    ) as driven:
        await driven.run("Node kube-ovn-worker")
        assert [each.key for each in driven.app.screen.menus.view.actions if each.text == "Trace to it"] == [
            "X"
        ]
        await driven.press("X")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        await driven.until(lambda: driven.app.screen.field("destination").value == "node/kube-ovn-worker")


@pytest.mark.parametrize(("key", "waits"), [("enter", False), ("t", True)])
async def test_no_key_of_a_deleted_row_acts_on_the_next(running: Running, key: str, waits: bool) -> None:
    async with running(open_session=open_model) as driven:
        screen = driven.app.screen
        await driven.press("enter")
        screen.table.apply({screen.table.group(screen.table.current): ()})
        if waits:
            screen.row_changed()
            await driven.sees("This row is no longer listed")
        await driven.press(key)
        assert driven.app.screen is screen and driven.app.current_mode == "pods"
        assert not driven.actions()


@pytest.mark.parametrize("size", [(60, 15), (80, 24)])
async def test_facts_that_do_not_fit_are_one_action_away(running: Running, size: tuple[int, int]) -> None:
    async with running(size, open_session=open_demo) as driven:
        screen = await driven.traced(BLOCKED)
        await driven.press("enter")
        menu = screen.menus.view
        await driven.sees("Show all details", menu.current.text)
        assert menu.facts
        assert screen.query_one("#body").region.contains_region(menu.region)
        await driven.run("Show all details")
        await driven.until(lambda: driven.app.screen is not screen and driven.app.screen.is_mounted)
        assert "Pitfall" in driven.app.screen.save_text()


async def test_a_click_runs_an_action_and_one_outside_closes_the_menu(running: Running) -> None:
    async with running((120, 40), open_session=open_demo) as driven:
        menu = driven.app.screen.menus.view
        await driven.press("enter")
        await driven.pilot.click("CrumbBar")
        await driven.until(lambda: not driven.actions())
        await driven.press("question_mark")
        await driven.painted()
        await driven.pilot.click(
            menu, offset=(6, 1 + menu.header_rows + driven.actions().index("Trace to it"))
        )
        await driven.until(lambda: driven.app.current_mode == "trace")


async def test_a_pod_starts_with_seven_actions_and_the_others_are_one_step_away(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        menu = driven.app.screen.menus.view
        await driven.press("enter")
        await driven.sees("Check", "Inspect", "More actions")
        first = [action.text for action in menu.actions if action.group]
        assert (first[0], len(first), first[-1]) == ("Trace from it", 8, "More actions")
        await driven.run("More actions")
        await driven.sees("Related", "Subnet ovn-default")
        assert not {action.text for action in menu.actions} & set(first)
        await driven.press("escape")
        assert menu.current.text == "More actions"


async def test_the_filter_and_the_keys_of_a_card_find_its_other_actions(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.press("enter", "slash", *"subnet ovn")
        assert driven.actions() == ["Subnet ovn-default"]
        await driven.press("escape", "escape")
        await driven.run("Node kube-ovn-worker", "More actions")
        await driven.press("T")  # of the node's first actions, and not of the selected pod
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        await driven.until(lambda: driven.app.screen.field("destination").value == "node/kube-ovn-worker")


@pytest.mark.parametrize("line", ["pods", "status", "flows", f"trace {BLOCKED}"])
async def test_a_new_row_command_needs_only_its_declaration(
    running: Running, monkeypatch: pytest.MonkeyPatch, line: str
) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command(line)
        await driven.until(lambda: driven.app.screen.taken_at and not driven.app.screen.tasks)
        screen = driven.app.screen
        ran_on: list[object] = []
        new = (
            Command("new.shown", None, "Zebra shown", run=ran_on.append, when=lambda _: True, of_row=True),
            Command("new.hidden", None, "Zebra hidden", run=ran_on.append, when=lambda _: False, of_row=True),
        )
        monkeypatch.setattr(type(screen), "commands", (*screen.commands, *new))
        screen.menus.open_row()
        await driven.press("/")
        await driven.type("zebra")
        assert driven.actions() == ["Zebra shown"]
        await driven.press("enter")
        await driven.until(lambda: ran_on == [screen])


def test_a_key_has_one_name() -> None:
    """These keys have a second job, with its own name."""
    labels = defaultdict(set)
    for _, command in every_command():
        if command.shortcut and command.shortcut.label and command.label:
            labels[command.shortcut].add(command.label)
    assert labels == {
        Shortcut.FILTER: {"/find"},
        Shortcut.PROBLEMS: {"drops"},
        Shortcut.OPENFLOW: {"next node"},
        Shortcut.PANE: {"next section"},
        Shortcut.FORK: {"one trace"},
    }


async def test_a_node_has_its_interface_wherever_it_is_opened(running: Running) -> None:
    async with running(open_session=open_demo, settings=Settings(start="status")) as driven:
        await driven.sees("3/3")
        while "Nodes" not in driven.app.screen.copy_text():
            await driven.press("down")
        await driven.run("kube-ovn-worker2")
        await driven.sees("tunnel IP", "ovn0", "MTU 1400")


async def test_a_subnet_has_its_free_addresses_and_its_changes(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.run("Subnet ovn-default")
        await driven.sees("10.16.0.0/16", "free")
        await driven.run("Show the changes that affect it")
        await driven.sees("Changes, newest first", "Subnet/ovn-default")


async def test_the_receiver_has_the_headers_that_reach_it(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client dhcp-pod icmp")
        await driven.press("end", "enter")
        await driven.sees("Receives", "ttl 63")
        await driven.press("escape")
        await driven.traced(BLOCKED)
        await driven.press("end", "enter")
        await driven.sees("Trace from it")
        assert "Receives" not in driven.text()


async def test_the_last_action_leads_to_the_other_screens(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.run("Go to another screen", "Go to Flows")
        await driven.until(lambda: driven.app.screen.mode == "flows")


async def test_the_search_finds_the_actions_of_the_verdict(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced(BLOCKED)
        await driven.press("ctrl+p", *"ovn-trace")
        assert "Show the ovn-trace command and its output" in driven.actions()


@pytest.mark.parametrize(("line", "is_listed"), [(BLOCKED, False), ("client server icmp", True)])
async def test_the_reply_is_listed_only_if_there_is_one(running: Running, line: str, is_listed: bool) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced(line)
        await driven.press("home", "enter")
        assert "Trace it again" in driven.actions()
        assert ("Trace the reply" in driven.actions()) is is_listed


@pytest.mark.parametrize(("group", "kind"), [("sg1", "SecurityGroup"), ("kubeovn_deny_all", "ACL")])
def test_the_default_drop_of_security_groups_opens_as_a_row(group: str, kind: str) -> None:
    row = ObjectRef("ACL", "drop", owner=ObjectRef("SecurityGroup", group))
    assert (kubernetes_owner(row) or row).kind == kind


async def test_the_flows_of_a_pod_are_those_of_its_own_vpc(running: Running) -> None:
    async with running(open_session=open_demo, settings=Settings(start="status")) as driven:
        await driven.sees("tenant-b has no network")
        await driven.run("Pod vpc2/tenant-b", "Show its logical flows")
        await driven.until(lambda: type(driven.app.screen).__name__ == "FlowsScreen")
        assert driven.app.screen.datapath.name == "vpc2-net"


@pytest.mark.parametrize("backend", ["fd00:10:16::5", "[fd00:10:16::5]:53"])
def test_a_backend_is_listed_by_its_whole_address(backend: str) -> None:
    assert rows_of("Backend", backend) == "fd00:10:16::5"


async def test_a_pod_lists_the_sources_that_can_connect(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        driven.app.screen.table.select("prod/api-6b9f7")
        await driven.run("Check who can connect to it")
        await driven.sees("prod/api-6b9f7:80", "default/client")


async def test_a_table_that_a_line_names_can_be_explained(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("explain reg9[2]")
        await driven.sees("lr_in_learn_neighbor")
        while "lr_in_learn_neighbor" not in driven.app.screen.copy_text():
            await driven.press("down")
        await driven.run("Explain the table lr_in_learn_neighbor")
        await driven.until(lambda: "lr_in_learn_neighbor" in "".join(driven.text().splitlines()[1:2]))


async def test_esc_returns_from_a_new_form_to_the_trace_that_opened_it(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("trace server prod/api tcp 80")
        await driven.sees("Blocked by NetworkPolicy prod/np1")
        trace = driven.app.screen
        await driven.press("home", "down")
        await driven.run("Trace from it")
        await driven.sees("Destinations", "[default/server")
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is trace)


@pytest.mark.parametrize(
    ("term", "shown"),
    [
        ("registers", "set by 4 pre_acl"),
        ("router egress", "lr_out_chk_dnat_local"),
        ("@np1.prod", "Pod prod/api-6b9f7"),
        ("np1.prod", "Pod prod/api-6b9f7"),
        ("@np2.prod", "Unknown port group"),
    ],
)
async def test_a_topic_or_a_set_is_explained(running: Running, term: str, shown: str) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command(f"explain {term}")
        await driven.sees(shown)
