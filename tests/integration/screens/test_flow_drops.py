"""The key that keeps the rules that drop packets."""

import pytest

from tests.integration.screens.conftest import Running, open_demo
from tests.integration.screens.driving import drives


@pytest.mark.sample(cases=1)
@drives("flows.drops")
@pytest.mark.parametrize("line", ["flows ovn-default", "openflow kube-ovn-worker2"])
async def test_acls_that_deny_are_drops_and_their_hints_are_not(running: Running, line: str) -> None:
    async with running(open_session=open_demo) as driven:

        def stages() -> set[str]:
            return {table.stage for table in getattr(driven.app.screen, "shown", ())}

        await driven.command(line)
        await driven.until(lambda: "ls_out_acl_hint" in stages())
        await driven.press("exclamation_mark")
        await driven.until(lambda: "ls_out_acl_hint" not in stages())
        assert "ls_out_acl_eval" in stages()
        await driven.press("escape")
        await driven.until(lambda: "ls_out_acl_hint" in stages())


async def test_the_drop_that_is_hit_leads_to_its_table_on_the_busiest_node(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("flows ovn-default")
        await driven.sees("counted on all nodes")
        await driven.press("exclamation_mark")
        await driven.until(lambda: driven.app.screen.browser.table.packets == 337)
        await driven.settled()
        await driven.press("F")
        await driven.until(
            lambda: driven.app.current_mode == "openflow" and getattr(driven.app.screen, "shown", ())
        )
        assert driven.app.screen.node == "kube-ovn-worker2"
        assert [table.stage for table in driven.app.screen.shown] == ["ls_out_acl_eval"]


async def test_the_first_list_opens_a_node(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("flows")
        await driven.sees("TUNNEL KEY", "kube-ovn-worker2")
        await driven.press("end", "enter")
        await driven.until(lambda: getattr(driven.app.screen, "node", None) == "kube-ovn-worker2")


@drives("flows.openflow", "openflow.node")
async def test_a_traced_flow_has_its_packets_by_node_and_leads_to_every_node(running: Running) -> None:
    async with running((80, 24), open_session=open_demo) as driven:
        await driven.traced("server prod/api tcp 80")
        await driven.press("P")
        await driven.sees("kube-ovn-worker2: 337 packets", "F OpenFlow")
        await driven.press("F")
        await driven.sees("flows · kube-ovn-worker2")
        first = driven.app.screen
        await driven.press("F")
        await driven.sees("kube-ovn-control-plane has no OpenFlow flow with this cookie", "Press F")
        assert not driven.app.screen.browser.details.region.height
        await driven.press("F")
        await driven.until(lambda: driven.app.screen.node == "kube-ovn-worker")
        assert driven.app.screen.filter_text() == first.filter_text()
        await driven.press("escape", "escape")
        await driven.until(lambda: driven.app.screen is first)
