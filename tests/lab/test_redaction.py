"""``snapshot save --redact`` on a live cluster, with and without a cached copy of its databases."""

from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.snapshot.archive import Archive
from ko_tui.backend.network.difference import Difference
from tests.integration.e2e.terminal import PROGRAM, Terminal
from tests.lab.command_line import CommandLine, cluster
from tests.support.folders import ROOT
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.prerequisites import needs_tmux
from tests.support.redaction import PLANTED, all_text, leaks, verdicts

pytestmark = pytest.mark.lab


def plant_words(lab: RunningLab, word: str) -> None:
    def change_pod(pod: dict[str, Any]) -> None:
        pod["spec"]["containers"][0]["image"] = f"{word}registry.example/app:1"

    lab.patch("Pod", "client", "default", change_pod)
    lab.cluster.nbctl("acl-add", "ovn-default", "to-lport", "5", f"tcp.dst == 9 /* {word}comment */", "drop")
    lab.cluster.nbctl("ls-add", f"{word}deleted")
    lab.cluster.nbctl("--wait=hv", "ls-del", f"{word}deleted")
    lab.shell(
        "kube-ovn-worker", f"ovs-vsctl set Open_vSwitch . external_ids:note={word}note"
    ).check_returncode()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("cache", ["warm", "cold"])
def test_no_private_word_stays_and_the_verdicts_do(
    cache: str,
    changed_lab: RunningLab,
    line: CommandLine,
    cache_home: Path,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(
        Difference, "delay", 0.0
    )  # else the planted ACL is reported only in the later snapshot
    plain = tmp_path / "plain.kosnap"
    redacted = tmp_path / "redacted.kosnap"
    if cache == "warm":
        line(changed_lab, "snapshot", "save", str(tmp_path / "earlier.kosnap"))
    assert any(cache_home.rglob("*.nb")) == (cache == "warm")
    plant_words(changed_lab, PLANTED + cache)

    assert line(changed_lab, "snapshot", "save", str(redacted), "--redact").status == 0
    assert line(changed_lab, "snapshot", "save", str(plain)).status == 0

    for place in ("registry", "comment", "deleted", "note"):
        assert PLANTED + cache + place in all_text(plain)
    assert leaks(plain, redacted) == []
    assert verdicts(redacted, ["status", "--json"]) == verdicts(plain, ["status", "--json"])


@needs_tmux
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("keys", "is_redacted"), [(("Enter",), True), (("n", "Enter"), False)])
def test_a_terminal_asks_whether_to_redact(
    running_lab: RunningLab, tmp_path: Path, keys: tuple[str, ...], is_redacted: bool
) -> None:
    file = tmp_path / "asked.kosnap"
    command = [*PROGRAM, *cluster(running_lab), "snapshot", "save", str(file)]
    environment = running_lab.environment(XDG_STATE_HOME=str(tmp_path), PYTHONPATH=str(ROOT))
    with Terminal(command, tmp_path, width=140, height=30, environment=environment) as terminal:
        terminal.wait("[Y/n]")
        terminal.keys(*keys)
        until(file.exists, "the snapshot", 120)
    with closing(Archive(file)) as archive:
        assert archive.manifest.redacted is is_redacted
