"""With a fault present, no missing program and no refused file turns an answer green, or gives it another cause."""

import contextlib
from dataclasses import replace

import pytest

from ko_tui.backend.commands.trace import recent_changes
from ko_tui.backend.model import dependencies
from tests.lab.command_line import CommandLine
from tests.lab.failed_reads import Answer, answer_of, obstacles
from tests.support.faults.making import Fault, made, sending
from tests.support.faults.table import CONTROL, FAULTS, WORKER
from tests.support.lab.running import RunningLab

pytestmark = [pytest.mark.lab, pytest.mark.taped]
BY_NAME = {fault.name: fault for fault in FAULTS}
PORT_DOWN = BY_NAME["interface of the receiver is down"]
OTHER_MAC = BY_NAME["changed MAC of the client"]
REJECTED_REPLIES = replace(
    BY_NAME["iptables of the receiver"],
    name="the sender drops the replies to its pings",
    make=["default/client: iptables -I INPUT -p icmp -j DROP"],
    end=["default/client: iptables -D INPUT -p icmp -j DROP"],
)
NODE_SETTINGS = Fault(
    "a node has a wrong MTU, and runs firewalld",
    "",
    make=[
        f"{WORKER}: ovs-vsctl set interface ovn0 mtu_request=9000; cp /bin/sleep /tmp/firewalld; "
        "/tmp/firewalld 900 >/dev/null 2>&1 & echo $! >/tmp/firewalld.pid"
    ],
    end=[
        f"{WORKER}: ovs-vsctl set interface ovn0 mtu_request=1400; kill $(cat /tmp/firewalld.pid); rm /tmp/firewalld*"
    ],
)
CASES = [
    ("env-check", NODE_SETTINGS),
    ("tuning check", NODE_SETTINGS),
    ("status", NODE_SETTINGS),
    ("status", PORT_DOWN),
    ("why default/web-1", PORT_DOWN),
    ("why default/server", OTHER_MAC),
    (f"diagnose node {CONTROL} --no-probes", PORT_DOWN),
    ("drops", BY_NAME["NetworkPolicy"]),
    (f"trace {PORT_DOWN.packet}", PORT_DOWN),
    (f"trace --ovs {OTHER_MAC.packet}", OTHER_MAC),
    (f"follow {REJECTED_REPLIES.packet}", REJECTED_REPLIES),
    ("follow default/dhcp-pod default/web-1 tcp 8080", BY_NAME["no route back"]),
]
SHARES = 6  # of the programs and files of a command; a case removes those of one share
PROBLEMS = ("critical", "warning", "info")
# A node or path that could not be checked, and a loss whose cause is unknown or known only by the counters of IP.
WITHOUT_CAUSE = {
    "node.unreached",
    "pod.unverified",
    "traffic.unread",
    "follow.no_answer",
    "follow.undelivered",
    "follow.not_watched",
}


@pytest.fixture(autouse=True)
def no_recent_changes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise the answers list what earlier tests have changed in the last hour."""
    for module in (dependencies, recent_changes):
        monkeypatch.setattr(module, "RECENT_SECONDS", 0)


def defect(words: str, whole: Answer, partial: Answer) -> str:
    """Return what is wrong with the answer after a read failed; "" if it is the same, or less certain."""
    if partial.status not in (0, 1, 3) and (words, partial.status) != ("status", 2):
        return f"exit status {partial.status}"
    if invented := {key for key, _ in partial.keys(*PROBLEMS) - whole.keys(*PROBLEMS)} - WITHOUT_CAUSE:
        return f"new findings {sorted(invented)}"
    if passed := (partial.keys("ok", "skipped") - whole.keys("ok", "skipped")) & whole.keys(*PROBLEMS):
        return f"passes {sorted(passed)}"
    is_unreached = any(key == "node.unreached" for key, _ in partial.keys(*PROBLEMS))
    has_more_unread = partial.unread != whole.unread or partial.keys("unknown") - whole.keys("unknown")
    is_unknown = partial.status == 3 or is_unreached or has_more_unread
    if (missed := whole.keys(*PROBLEMS) - partial.keys(*PROBLEMS)) and not is_unknown:
        return f"misses {sorted(missed)} in silence"
    # The verdict of a trace is that of the flows. What it could not read on a node is a finding beside it.
    if whole.status and not partial.status and not (words.startswith("trace") and is_unknown):
        return "exit status 0"
    return ""


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("share", range(SHARES))
@pytest.mark.parametrize(("words", "fault"), CASES, ids=[f"{words}: {fault.name}" for words, fault in CASES])
def test_no_answer_turns_green(
    running_lab: RunningLab, line: CommandLine, words: str, fault: Fault, share: int
) -> None:
    needs_packets = words.startswith(("follow", "drops"))
    defects = {}
    with made(running_lab, fault), sending(running_lab, fault) if needs_packets else contextlib.nullcontext():
        whole = answer_of(line, running_lab, words.split())
        failed = (1, 2) if words == "status" else (1,)
        assert whole.status in failed or any(key == "firewall.agents" for key, _ in whole.keys("info"))
        reads = list(obstacles(running_lab, whole))
        for name, obstacle in reads[share::SHARES]:
            with obstacle:
                partial = answer_of(line, running_lab, words.split())
            defects[name] = defect(words, whole, partial)
    assert len(reads) > 1
    assert not {name: text for name, text in defects.items() if text}
