"""A check in a new module runs in every command, without an edit elsewhere. Each command is a fresh process."""

import json
import re
import shutil
import subprocess
import sys
from functools import partial
from pathlib import Path
from textwrap import dedent
from typing import Any

import pytest

import ko_tui
from tests.support.folders import ROOT

MODULE = "ko_tui/backend/network/ports/brand_new.py"
KEYS = {"new.nic", "new.object", "new.subject"}
COMMANDS = ("status", "why default/web-1", "trace default/web-1 default/server icmp")
SOURCE = """
import os

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.problem import Cost, Problem, Subject
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.objects.subject import ObjectReferences
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.ovn.object_ref import ObjectRef


class Cable(Subject, frozen=True):
    cost = Cost.PATH

    @classmethod
    def all(cls, model):
        return [cls("default/web-1", "")]

    @property
    def owner(self):
        return ObjectRef("Pod", "web-1", namespace="default")


class OfNic(Problem, frozen=True):
    key = "new.nic"
    title = "The NIC of {name} has a new problem"


class OfObject(Problem, frozen=True):
    key = "new.object"
    title = "Pod {name} has a new problem"


class OfCable(Problem, frozen=True):
    key = "new.subject"
    title = "The cable of {name} has a new problem"


@Nic.check
def check_nic(model, nic):
    return [OfNic(nic)] if nic.name == "default/web-1" else []


@ObjectReferences.check_kinds(Pod)
def check_pod(model, subject, pod):
    return [OfObject(subject)] if pod.key == "default/web-1" else []


@Cable.check
def check_cable(model, cable):
    if os.environ.get("CABLE") == "unread":
        raise UnreadError("no response", is_error=True, source="cables")
    return [OfCable(cable)]
"""
LOSSES = {
    "nic": """
from ko_tui.backend.network.ports.subject import Nic


class Loses(Loss, frozen=True):
    def affects(self, path):
        return path.protocol == "udp" and path.destination_port == 53


@Nic.check
def check(model, nic):
    return [Loses(nic)] if nic.name == "default/web-1" else []
""",
    "node": """
from ko_tui.backend.network.nodes.subject import NodeSubject


class Loses(Loss, frozen=True):
    def affects(self, path):
        return self.node in path.tunnel_nodes[:-1]


@NodeSubject.check
def check(model, node):
    return [Loses(node)] if node.name == "kube-ovn-worker2" else []
""",
    "object": """
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.network.objects.subject import ObjectTraffic


@ObjectTraffic.check_kinds(Subnet, Vpc)
def check(model, subject, item):
    return [Loss(subject)] if item.name == os.environ["OBJECT"] else []
""",
}
LOSS = """
import os

from ko_tui.backend.model.problem import Problem
from ko_tui.ovn.effects import Effect


class Loss(Problem, frozen=True):
    key = "new.loss"
    title = "{name} loses packets"
    brief = "loses packets"
    packet_effect = Effect.STOPS
"""


@pytest.fixture(scope="module")
def checkout(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("new-check")
    shutil.copytree(Path(ko_tui.__file__).parent, folder / "ko_tui")
    (folder / MODULE).write_text(SOURCE)
    (example,) = re.findall(r"```python\n(.*?) *```", (ROOT / "docs/architecture.md").read_text(), re.DOTALL)
    (folder / "ko_tui/backend/network/subnets/labels.py").write_text(
        dedent(example).replace(" in subnet", " not in subnet")
    )
    return folder


def answer(checkout: Path, command: str, **variables: str) -> Any:
    argv = [sys.executable, "-m", "ko_tui", "--demo", *command.split(), "--json"]
    environment = {"PYTHONPATH": str(checkout), **variables}
    return json.loads(subprocess.run(argv, env=environment, cwd="/", capture_output=True, text=True).stdout)


def has_loss(result: Any) -> bool:
    return any((each["key"], each["severity"]) == ("new.loss", "critical") for each in result["findings"])


def keys(checkout: Path, command: str, cable: str = "") -> set[str]:
    return {finding["key"] for finding in answer(checkout, command, CABLE=cable)["findings"]}


@pytest.mark.parametrize("command", COMMANDS)
def test_a_command_runs_the_checks_of_a_new_module(checkout: Path, command: str) -> None:
    assert keys(checkout, command) >= KEYS


def test_a_trace_reports_a_failed_read_of_a_new_check(checkout: Path) -> None:
    assert keys(checkout, COMMANDS[-1], "unread") - keys(checkout, COMMANDS[-1]) == {"unread"}


@pytest.mark.parametrize("command", ["status", "why subnet/ovn-default"])
def test_the_example_of_the_manual(checkout: Path, command: str) -> None:
    """The demo has no subnet with that label, so the copy has the opposite condition."""
    assert "subnet.retired" in keys(checkout, command)


@pytest.mark.parametrize(
    ("subject", "name", "lost", "spared"),
    [
        ("nic", "", "default/web-1 default/server udp 53", "default/web-1 default/server icmp"),
        ("node", "", "default/web-1 default/server icmp", "node/kube-ovn-worker2 default/web-1 icmp"),
        (
            "object",
            "ovn-default",
            "default/web-1 default/server icmp",
            "default/dhcp-pod 8.8.8.8 tcp 443",
        ),
        ("object", "ovn-default", "node/kube-ovn-worker2 default/web-1 icmp", ""),
        ("object", "ovn-cluster", "default/web-1 default/server icmp", ""),
    ],
    ids=["nic", "node", "from a subnet", "to a subnet", "vpc"],
)
def test_the_commands_agree_on_a_new_loss(
    tmp_path: Path, subject: str, name: str, lost: str, spared: str
) -> None:
    shutil.copytree(Path(ko_tui.__file__).parent, tmp_path / "ko_tui")
    (tmp_path / MODULE).write_text(LOSS + LOSSES[subject])
    run = partial(answer, tmp_path, OBJECT=name)
    for command in ("status", "why default/web-1", f"trace {lost}"):
        result = run(command)
        assert result["ok"] is False, command
        assert has_loss(result), command
    for command in ("pods", "pods ~^default/web-1$"):
        assert [pod["check"] for pod in run(command)["pods"] if pod["key"] == "default/web-1"] == ["new.loss"]
    assert not (spared and has_loss(run(f"trace {spared}")))
