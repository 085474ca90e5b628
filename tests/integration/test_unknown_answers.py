"""What a cluster does not tell is unknown: no command calls it healthy, critical or "0", and each ends with 3."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.kube import client
from tests.lab.command_line import CommandLine, Done
from tests.lab.conftest import line
from tests.support.lab.handle import ApiOnlyLab

__all__ = ["line"]

FAULTS: dict[str, tuple[Any, dict[str, Any]]] = {
    "every exec fails": ("http_status", {"path": "/exec$", "code": 500}),
    "every exec is refused": ("http_status", {"path": "/exec$", "code": 403}),
    "every stream goes silent": ("silent_peer", {"after": 5}),
    "every stream is cut": ("cut_stream", {"after": 5}),
    "a proxy answers 500": ("http_status", {"code": 500}),
    "no pods may be listed": ("http_status", {"path": "/pods$", "verb": "list", "code": 403}),
}
COMMANDS = (
    "status",
    "nb status",
    "sb dbstatus",
    "why svc/default/web tcp 80",
    "why default/web-0 icmp",
    "drops",
    "pods",
    "pods -n prod",
    "why client -n default",
    "changes",
    "trace default/client 10.16.0.222 icmp",
    "trace default/client 8.8.8.8 icmp",
    "trace default/underlay 8.8.8.8 icmp",
    "trace default/client svc/default/web tcp 80",
    "trace default/client default/server icmp",
    "follow default/client default/server icmp",
    "diagnose node kube-ovn-worker",
    "env-check",
    "tuning check",
    "vsctl kube-ovn-worker show",
    "nbctl show",
    "acl-sample decode 200",
    "log ovn -o {folder}/logs.tar.gz",
    "snapshot save {folder}/cluster.kosnap",
    "nb backup {folder}/nb.db",
)
CLAIMS = re.compile(
    r"critical|(?<!may be )healthy|nb restore|\b0 of \d|no problems|has no network|"
    r"is not running|not respond for",
    re.I,
)


@pytest.fixture(scope="module")
def lab() -> Iterator[ApiOnlyLab]:
    with ApiOnlyLab() as found:
        yield found


@pytest.mark.sample(cases=12)
@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("fault", FAULTS)
def test_nothing_is_claimed(
    lab: ApiOnlyLab,
    line: CommandLine,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    fault: str,
    command: str,
) -> None:
    run = client.run_exec

    def impatient(rest: Any, request: Any, *more: Any) -> Any:
        request.timeout = min(request.timeout, 0.05)  # what is silent stays silent
        return run(rest, request, *more)

    kind, conditions = FAULTS[fault]
    if kind == "silent_peer":
        monkeypatch.setattr(client, "run_exec", impatient)
    with lab.faults.active(kind, **conditions):
        assert_unknown(line(lab, *command.format(folder=tmp_path).split()))


def test_leftovers_are_unknown_without_the_pods(lab: ApiOnlyLab, line: CommandLine) -> None:
    with lab.faults.active("http_status", path="/pods$", verb="list", code=403):
        assert line(lab, "--kube-ovn-namespace", "kube-system", "cleanup").status == 3


@pytest.mark.sample(cases=5)
@pytest.mark.parametrize("command", COMMANDS)
def test_nothing_is_claimed_of_a_namespace_without_kube_ovn(
    lab: ApiOnlyLab, line: CommandLine, tmp_path: Path, command: str
) -> None:
    assert_unknown(line(lab, "--kube-ovn-namespace", "nosuch", *command.format(folder=tmp_path).split()))


def assert_unknown(done: Done) -> None:
    assert (done.status, CLAIMS.findall(done.out + done.err)) == (3, []), done
