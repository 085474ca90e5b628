"""The real kubectl accepts the lab's API where ko-tui's client relies on it: pages, rights and exec."""

import subprocess
from collections.abc import Callable

import pytest

from tests.support.lab.handle import ApiOnlyLab
from tests.support.prerequisites import needs_kubectl

pytestmark = needs_kubectl

Kubectl = Callable[..., "subprocess.CompletedProcess[str]"]


@pytest.fixture
def kubectl(api_lab: ApiOnlyLab) -> Kubectl:
    return lambda *words: subprocess.run(
        ["kubectl", *words], env=api_lab.environment(), input="", capture_output=True, text=True
    )


def test_get_prints_the_columns_of_a_real_server(kubectl: Kubectl) -> None:
    said = kubectl("get", "pods", "-n", "default", "-o", "wide").stdout.splitlines()
    head = "NAME READY STATUS RESTARTS AGE IP NODE NOMINATED NODE READINESS GATES"
    assert said[0].split() == head.split()
    rows = {line.split()[0]: line.split() for line in said[1:]}
    assert rows["client"][1:4] == ["1/1", "Running", "0"]
    assert rows["client"][5:7] == ["10.16.0.10", "kube-ovn-worker"]
    assert rows["completed"][1:3] == ["0/1", "Completed"]
    assert rows["pending"][1:3] == ["0/1", "Pending"]
    assert rows["multi"][1] == "2/2"


def test_pages_add_up_to_the_whole(kubectl: Kubectl, api_lab: ApiOnlyLab) -> None:
    whole = kubectl("get", "pods", "-A", "-o", "name", "--chunk-size=0").stdout
    before = len(api_lab.audit)
    assert kubectl("get", "pods", "-A", "-o", "name", "--chunk-size=7").stdout == whole
    pages = [r for r in api_lab.audit[before:] if r.path == "/api/v1/pods"]
    assert len(pages) == -(-len(whole.split()) // 7)


@pytest.mark.parametrize(
    ("context", "words", "says"),
    [
        ("reader", "get pods -A", ""),
        ("reader", "get secrets", 'User "reader" cannot list resource "secrets"'),
        ("reader", "delete pod client", 'User "reader" cannot delete resource "pods"'),
        ("reader", "exec client -- true", 'cannot create resource "pods/exec" in API group ""'),
        ("noexec", "get subnets", ""),
        ("noexec", "exec -n kube-system ovs-ovn-b7k2m -- true", 'User "noexec" cannot'),
        ("reader", "exec -n kube-system ovs-ovn-b7k2m -- true", ""),
        ("admin-token", "get secrets", ""),
        ("reader", "get pods --as admin", 'User "reader" cannot impersonate resource "users"'),
        ("admin", "get pods --as nobody", 'User "nobody" cannot list resource "pods"'),
        ("admin", "get pods --as reader", ""),
        ("admin", "get pods --token wrong", "You must be logged in to the server (Unauthorized)"),
    ],
)  # fmt: skip
def test_rights_of_users(kubectl: Kubectl, context: str, words: str, says: str) -> None:
    done = kubectl("--context", context, *words.split())
    if says:
        assert done.returncode == 1
        assert says in done.stderr
    else:
        assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("code", [0, 1, 7, 126, 255])
def test_exec_exit_codes(kubectl: Kubectl, code: int) -> None:
    done = kubectl("exec", "client", "--", "sh", "-c", f"echo out; echo err >&2; exit {code}")
    assert done.returncode == code
    assert done.stdout == "out\n"
    # kubectl logs the server's first, empty frame if it arrives before kubectl has set up its streams.
    lines = [line for line in done.stderr.splitlines() if "Unknown stream id" not in line]
    assert lines == ["err", *([f"command terminated with exit code {code}"] if code else [])]


@pytest.mark.parametrize(
    ("words", "says"),
    [
        ("client -- no-such-program", 'exec: "no-such-program": executable file not found in $PATH'),
        ("client -c other -- true", "container other is not valid for pod client"),
        ("nobody -- true", 'pods "nobody" not found'),
        ("pending -- true", "does not have a host assigned"),
        ("completed -- true", "cannot exec into a container in a completed pod"),
    ],
)
def test_exec_that_cannot_start(kubectl: Kubectl, words: str, says: str) -> None:
    done = kubectl("exec", *words.split())
    assert done.returncode == 1
    assert says in done.stderr
