"""What a device does with a packet. Not every kernel has these queues and actions, so their texts are given."""

import pytest

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.model import Model
from ko_tui.backend.paths.connection.devices import pass_device
from ko_tui.backend.paths.connection.record import PathRecord
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.linux.packet import KernelPacket


@pytest.mark.parametrize(
    ("link", "qdisc", "action", "is_read"),
    [
        ("", "htb", "", True),
        ("", "ingress", " police 0x1 rate 1Mbit burst 100Kb mtu 64Kb action drop", True),
        ("", "htb", "gact action drop", False),
        ("", "clsact", " nat ingress 10.16.0.8/32 10.16.0.9 pass", False),
        ("", "plug", "", False),
        ("xdpgeneric/id:7 ", "noqueue", "", False),
    ],
)
def test_only_listed_parts_pass(
    link: str, qdisc: str, action: str, is_read: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    outputs = {
        "show": f"2: eth0: <UP> mtu 1500 {link}qdisc {qdisc} state UP\n",
        "qdisc": f"qdisc {qdisc} 1: dev eth0 root refcnt 2\n",
        "filter": action and f"filter protocol all pref 1 matchall\n\taction order 1: {action}\n",
    }
    monkeypatch.setattr(
        Stack, "run", lambda _, *argv: CommandRun(argv, PodRef("", ""), outputs.get(argv[2], ""))
    )
    record = PathRecord()
    packet = KernelPacket("10.16.0.7", "10.16.0.8", "tcp", 80)
    with record.until_end():
        for direction in ("ingress", "egress"):
            pass_device(Stack(Model(None), "a", "", 4), "node/a", "eth0", direction, packet)
    assert [step.effect for step in record.request] == ([] if is_read else [Effect.NOT_READ])
