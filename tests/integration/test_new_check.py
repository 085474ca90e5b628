"""A check in a new module runs in every command, without an edit elsewhere. Each command is a fresh process."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path
from textwrap import dedent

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


def keys(checkout: Path, command: str, cable: str = "") -> set[str]:
    argv = [sys.executable, "-m", "ko_tui", "--demo", *command.split(), "--json"]
    environment = {"PYTHONPATH": str(checkout), "CABLE": cable}
    run = subprocess.run(argv, env=environment, cwd="/", capture_output=True, text=True)
    return {finding["key"] for finding in json.loads(run.stdout)["findings"]}


@pytest.mark.parametrize("command", COMMANDS)
def test_a_command_runs_the_checks_of_a_new_module(checkout: Path, command: str) -> None:
    assert keys(checkout, command) >= KEYS


def test_a_trace_reports_a_failed_read_of_a_new_check(checkout: Path) -> None:
    assert keys(checkout, COMMANDS[-1], "unread") - keys(checkout, COMMANDS[-1]) == {"unread"}


@pytest.mark.parametrize("command", ["status", "why subnet/ovn-default"])
def test_the_example_of_the_manual(checkout: Path, command: str) -> None:
    """The demo has no subnet with that label, so the copy has the opposite condition."""
    assert "subnet.retired" in keys(checkout, command)
