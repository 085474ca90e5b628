"""Without --allow-write every command passes the guard, and the tests notice one that does not."""

import re
from pathlib import Path

import pytest

import ko_tui
from ko_tui.backend.access.cluster.runner import CommandRunner
from ko_tui.backend.access.guard.modes import Mode
from ko_tui.backend.access.source import PODS, PodRef
from ko_tui.errors import PolicyRefusal
from tests.support import exec_check
from tests.unit.scripted_cluster import scripted

POD = PodRef("kube-system", "ovn-central-0", "ovn-central")
UNLISTED = ("ovn-nbctl", "ls-add", "new")


@pytest.mark.parametrize("mode", ["read-only", "strict"])
def test_a_command_marked_as_writing_is_refused(mode: Mode) -> None:
    session, source = scripted(mode=mode)
    with pytest.raises(PolicyRefusal):
        session.run(POD, UNLISTED, writes=True)
    assert source.ran == []


def test_allow_write_runs_only_what_is_marked() -> None:
    session, source = scripted(mode="allow-write")
    session.run(POD, UNLISTED, writes=True)
    with pytest.raises(PolicyRefusal):
        session.run(POD, UNLISTED)
    assert source.ran == [UNLISTED]


def test_only_the_runner_and_sources_call_exec() -> None:
    root = Path(ko_tui.__file__).parent
    callers = {
        file.name
        for file in root.rglob("*.py")
        if re.search(rb"\.exec\(|exec_without_keys", file.read_bytes())
    }
    assert callers == {"runner.py", "remote_central.py", "recording.py", "ipsec_keys.py"}


def test_only_the_cluster_writes_to_its_source() -> None:
    root = Path(ko_tui.__file__).parent
    write = re.compile(rb"(?:source|uncached|_tenant)\.(?:create|patch|delete)\(")
    callers = {file.name for file in root.rglob("*.py") if write.search(file.read_bytes())}
    assert callers == {"connection.py", "object_cache.py", "remote_central.py"}


@pytest.mark.parametrize("mode", ["read-only", "strict"])
def test_a_write_through_the_api_is_refused(mode: Mode) -> None:
    with pytest.raises(PolicyRefusal):
        scripted(mode=mode)[0].delete(PODS, POD.namespace, POD.name)


def test_the_check_notices_a_command_that_passed_a_broken_guard() -> None:
    CommandRunner(scripted()[1], guard=lambda _: None).run(POD, UNLISTED)  # type: ignore[arg-type]
    assert exec_check.violations.pop() == "Refused by the guard (read-only): ovn-nbctl ls-add new"


def test_the_check_notices_a_command_that_only_the_policy_refuses() -> None:
    scripted()[0].run(POD, ("ovsdb-client", "query", '["OVN_Southbound"]'))
    assert exec_check.violations.pop().startswith("Refused by the admission policy")
