"""The key that keeps the rules that drop packets."""

from __future__ import annotations

import pytest

from tests.integration.screens.conftest import Running, open_demo
from tests.integration.screens.driving import drives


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
