"""What a change would do, from the ``:`` line."""

from __future__ import annotations

from pathlib import Path

import pytest

from ko_tui.backend.commands.fix.repairs import FixResult
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.reach.comparison import NetworkComparison
from ko_tui.backend.paths.trace.request import TraceRequest
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.saved import open_model


async def test_the_effects_of_a_file_open_as_text(
    running: Running, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without OVN on this machine: what it would find is tested elsewhere."""
    tried: list[str] = []

    def applying(_cluster: object, _copy: object, manifests: list[object], *, delete: bool) -> None:
        assert delete
        tried.extend(map(str, manifests))

    monkeypatch.setattr("ko_tui.backend.commands.what_if.query.prepare_change", applying)
    monkeypatch.setattr("ko_tui.backend.commands.what_if.query.try_change", lambda *_: NetworkComparison())
    file = tmp_path / "policy.yaml"
    file.write_text("{kind: NetworkPolicy, metadata: {name: web}}")
    async with running((80, 24), open_session=open_model) as driven:
        await driven.press("colon")
        await driven.type(f"what-if {file} --delete")
        await driven.press("enter")
        await driven.sees("No connection changes.")
    assert len(tried) == 1 and "namespace='default'" in tried[0]


@pytest.mark.slow
@drives("trace.fix")
async def test_a_trace_opens_its_repairs(running: Running, monkeypatch: pytest.MonkeyPatch) -> None:
    """Without OVN on this machine, as above."""

    def find_repairs(_cluster: object, _copy: object, request: TraceRequest) -> object:
        return FixResult(request, False, Outcome.FAILS, "", f"asked for {request.destination}", ok=False)

    monkeypatch.setattr("ko_tui.backend.commands.fix.query.find_repairs", find_repairs)
    async with running((80, 24), open_session=open_model) as driven:
        await driven.traced("default/server prod/api-6b9f7 tcp 80")
        await driven.press("full_stop")
        await driven.sees("asked for prod/api-6b9f7")
