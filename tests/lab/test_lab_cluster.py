"""The lab leaves nothing on the machine, and its tests are skipped where it cannot run."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.folders import ROOT
from tests.support.lab import recorded
from tests.support.lab.cluster import Lab, LabFailed, clean_stale
from tests.support.lab.places import NETNS, alive, processes, until
from tests.support.lab.topology import NODES, PODS

pytestmark = pytest.mark.lab


def host_network() -> list[str]:
    """What the machine itself has: devices with addresses, and routes. MAC addresses and statistics are left out."""
    said = []
    for words in (
        ("-br", "addr"),
        ("route", "show", "table", "all"),
        ("-6", "route", "show", "table", "all"),
    ):
        said += subprocess.run(["ip", *words], capture_output=True, text=True, check=True).stdout.splitlines()
    return [line.split(" expires ")[0] for line in said]


def test_two_labs_at_once_and_nothing_left_behind(lab_cluster: Lab) -> None:
    before = host_network()
    with Lab() as other:
        assert other.id != lab_cluster.id
        assert other.ping("default/client", "10.16.0.12")
        assert lab_cluster.ping("default/client", "10.16.0.12")
        assert host_network() == before
        pids = [pid for place in other.places.values() for pid in place.pids()]
        assert len(pids) >= 15
        directory = other.directory
    assert not list(NETNS.glob(f"kl{other.id}-*"))
    assert not [pid for pid in pids if alive(pid)]
    assert not directory.exists()
    assert len(list(NETNS.glob(f"kl{lab_cluster.id}-*"))) == len(NODES) + 2 + sum(p.real for p in PODS)


def test_what_a_killed_run_left_is_cleaned(lab_cluster: Lab) -> None:
    code = (
        "from tests.support.lab.cluster import Lab; import os, signal\n"
        "lab = Lab(); lab.start(); print(lab.id, lab.directory, flush=True)\n"
        "os.kill(os.getpid(), signal.SIGKILL)"
    )
    root = ROOT
    killed = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, cwd=root)
    assert killed.returncode == -9
    identity, directory = killed.stdout.split()
    left = list(NETNS.glob(f"kl{identity}-*"))
    # Another run on this machine may clean it first.
    pids = processes("net", left)
    assert len(pids) >= 15 or not Path(directory).exists()
    clean_stale()
    until(lambda: not Path(directory).exists(), "the directory to be removed")
    assert not list(NETNS.glob(f"kl{identity}-*"))
    assert not [pid for pid in pids if alive(pid)]


def test_a_start_that_fails_half_way_leaves_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recorded, "topology_rows", lambda: [["Port_Group", "a", "", {"no_such_column": 1}]])
    lab = Lab()
    with pytest.raises(LabFailed, match="no_such_column"):
        lab.start()
    assert not list(NETNS.glob(f"kl{lab.id}-*"))
    assert not lab.directory.exists()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("ci", "ended"), [("", "2 skipped"), ("true", "1 failed, 1 error")])
def test_without_the_rights_tests_are_skipped_and_fail_in_ci(lab_cluster: Lab, ci: str, ended: str) -> None:
    """One starts a lab itself, the other has it from a fixture."""
    drop = ["setpriv", "--bounding-set=-sys_admin", "--inh-caps=-sys_admin"]
    test = f"{__file__}::test_a_start_that_fails_half_way_leaves_nothing"
    argv = [
        *drop,
        sys.executable,
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        test,
        f"{__file__}::test_two_labs_at_once_and_nothing_left_behind",
    ]
    done = subprocess.run(argv, capture_output=True, text=True, cwd=ROOT, env={**os.environ, "CI": ci})
    assert f"\n{ended} in " in done.stdout, done.stdout + done.stderr
    assert "network and mount namespaces are not allowed here" in done.stdout
