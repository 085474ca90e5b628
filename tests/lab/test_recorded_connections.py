"""Connections that are saved from a live cluster, and replayed after its fault is gone."""

from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import pytest
from textual.message import Message

from ko_tui.app import KoTuiApp
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.screens.frame.app.timing import Timing
from tests.integration.screens.conftest import Driven
from tests.lab.command_line import CommandLine
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import CONTROL, WORKER
from tests.support.redaction import PLANTED, all_text, leaks, redact

pytestmark = pytest.mark.lab


@contextmanager
def nft_rule(lab: RunningLab, place: str, family: str, hook: str, rule: str) -> Iterator[None]:
    table = f"{family} {PLANTED}table"
    script = f"add table {table}; add chain {table} c {{ type filter hook {hook} priority 0; }}"
    lab.cluster.shell(place, f"nft '{script}; add rule {table} c {rule}'").check_returncode()
    try:
        yield
    finally:
        lab.cluster.shell(place, f"nft delete table {table}").check_returncode()


def replay(file: Path, **options: Any) -> Any:
    with closing(open_session(SessionOptions(snapshot=str(file)))) as saved:
        [key] = saved.source.recorded
        return TraceQuery((key.client, key.target, key.protocol), **options).run(saved)


def test_the_rule_of_a_firewall_is_saved_and_redacted(
    changed_lab: RunningLab, line: CommandLine, tmp_path: Path
) -> None:
    """The history of the shared lab can have a match that redaction alters, which leaves no verdict."""
    plain = tmp_path / "plain.kosnap"
    redacted = tmp_path / "redacted.kosnap"
    comment = f"{PLANTED}rule 908172635445 pw=admin1234"
    rule = f"INPUT -s 10.16.0.8/29 -p tcp --dport 9100 -m comment --comment '{comment}' -j DROP"
    changed_lab.cluster.shell(WORKER, f"iptables-nft -A {rule}").check_returncode()
    try:
        with nft_rule(
            changed_lab, CONTROL, "inet", "input", 'tcp dport 9 log prefix "user4821" drop comment "root4821"'
        ):
            connection = f"--connection=client node/{WORKER} tcp 9100"
            assert line(changed_lab, "snapshot", "save", str(plain), connection).status == 0
    finally:
        changed_lab.cluster.shell(WORKER, f"iptables-nft -D {rule}").check_returncode()
    redact(plain, redacted)
    assert replay(plain).reason == replay(redacted).reason == "kernel.firewall"
    assert leaks(plain, redacted) == []
    for private in ("908172635445", "admin1234", "root4821", "user4821", f"{PLANTED}table".encode().hex()):
        assert private in all_text(plain) and private not in all_text(redacted)


async def test_the_trace_screen_saves_its_probe_and_counts(
    changed_lab: RunningLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The history of the shared lab can have a match that redaction alters, which leaves no verdict."""
    monkeypatch.setenv("KO_TUI_STATE", str(tmp_path))
    options = SessionOptions(kubeconfig=str(changed_lab.kubeconfig), context="admin", is_long_lived=True)
    messages: list[Message] = []
    app = KoTuiApp(lambda: open_session(options), timing=Timing(status_refresh=3600.0))
    async with app.run_test(size=(80, 24), message_hook=messages.append) as pilot:
        driven = Driven(app, pilot, messages)
        await driven.settled()
        screen = await driven.traced("default/client default/web-0 tcp 8080")
        with nft_rule(changed_lab, "wire", "bridge", "forward", "udp dport 6081 drop"):
            await driven.press("p")
            await driven.until(lambda: screen.result.attempt is not None)
        app.save_folder = tmp_path
        await driven.command("record")
        await driven.press("enter")
        await driven.sees("Redact it")
        await driven.press("n")
        await driven.sees("Saved to")
    [file] = tmp_path.glob("*.kosnap")
    assert replay(file).ok is None
    saved = replay(file, probe=True)
    assert (saved.headline, saved.attempt, saved.counts) == (
        screen.result.headline,
        screen.result.attempt,
        screen.result.counts,
    )
    redact(file, tmp_path / "redacted")
    assert replay(tmp_path / "redacted", probe=True).ok is False
    assert leaks(file, tmp_path / "redacted") == []
