"""What only a real kube-apiserver shows: its restart, its limits on CEL, and a profile that kubectl applies in part."""

import hashlib
import json
import random
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

import pytest

from ko_tui.backend.access.guard import probe, tables
from ko_tui.backend.access.guard.expressions import SEPARATOR
from ko_tui.backend.access.guard.rbac import (
    Profile,
    grant_command,
    profile_patterns,
    rbac_objects,
    rbac_yaml,
    with_length_limits,
)
from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.backend.access.kube.kubeconfig import Impersonation
from ko_tui.backend.access.kube.watch import Backoff
from ko_tui.backend.access.source import NAMESPACES, ContainerNotFoundError, ForbiddenError, PodRef
from ko_tui.cli.entry import main
from tests.integration.source_lab import CLIENT, opened
from tests.support.admission import LIMIT
from tests.support.folders import ROOT
from tests.support.lab.handle import TOKENS, ApiOnlyLab
from tests.support.lab.places import until
from tests.support.lab.real.server import VARIABLE, RealServer, assets
from tests.support.prerequisites import needs_kubectl

ASSETS = assets() or ROOT / ".venv/api-server/bin"  # see tests/install-packages

pytestmark = [
    needs_kubectl,
    pytest.mark.skipif(not ASSETS.exists(), reason=f"needs micromamba, or {VARIABLE}"),
]


class RealApiLab(ApiOnlyLab):
    def _server(self) -> RealServer:
        return RealServer(self.directory / "api", ASSETS, self.runtime, dict(TOKENS))

    def start(self) -> None:
        self.server.prepare()
        super().start()


@pytest.fixture(scope="module")
def lab() -> Iterator[RealApiLab]:
    with RealApiLab() as running:
        yield running


def succeeds(lab: RealApiLab, command: str, stdin: str = "") -> bool:
    return not subprocess.run(command, shell=True, input=stdin, text=True, env=lab.environment()).returncode


def refusal(source: LiveSource, argv: Sequence[str], pod: str = "absent") -> str | None:
    """Return why a command is refused; None if it is admitted. The server looks for the pod only after that."""
    try:
        with suppress(ContainerNotFoundError):
            source.exec(PodRef("kube-system", pod), argv)
    except ForbiddenError as error:
        return error.what
    return None


def test_a_watch_continues_after_a_restart(lab: RealApiLab) -> None:
    with opened(lab, backoff=Backoff(initial=0.1, maximum=0.5)) as source:
        events = source.watch(NAMESPACES)
        assert next(events).type == "ADDED"
        with lab.server.stopped():
            assert any(event.type == "LOST" for event in events)
        source.create(
            NAMESPACES, "", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "later"}}
        )
        assert any(event.type == "BACK" for event in events)
        assert any(event.object and event.object.name == "later" for event in events)


def test_50_mb_from_one_exec(lab: RealApiLab, tmp_path: Path) -> None:
    content = random.Random(1).randbytes(50_000_000)
    (tmp_path / "large").write_bytes(content)
    with opened(lab) as source:
        result = source.exec(CLIENT, ["cat", str(tmp_path / "large")], timeout=120)
    assert (result.exit_code, hashlib.sha256(result.stdout).digest()) == (0, hashlib.sha256(content).digest())


def test_exec_is_granted_only_with_the_policy(lab: RealApiLab, capsys: pytest.CaptureFixture[str]) -> None:
    objects = rbac_objects("read-only", group="sre")
    manifests, grant = rbac_yaml(objects), grant_command(objects)

    def preflight() -> tuple[int, list[str]]:
        status = main(
            ["--kubeconfig", str(lab.kubeconfig), "--as", "a", "--as-group", "sre", "preflight", "--json"]
        )
        return status, [finding["key"] for finding in json.loads(capsys.readouterr().out)["findings"]]

    unsupported = manifests.replace("admissionregistration.k8s.io/v1", "admissionregistration.k8s.io/v9")
    assert not succeeds(lab, "kubectl apply -f -", unsupported)
    assert not succeeds(lab, grant)
    assert preflight() == (1, ["preflight.denied"])
    assert succeeds(lab, f"kubectl apply -f - && {grant}", manifests)
    until(lambda: preflight() == (0, []), "the policy")
    assert succeeds(lab, "kubectl delete validatingadmissionpolicy ko-tui-read-only")
    until(lambda: preflight() == (1, ["preflight.no_policy"]), "the end of the policy")
    assert not succeeds(lab, "kubectl apply -f -", unsupported)
    until(lambda: preflight() == (1, ["preflight.denied"]), "the end of the access")


@pytest.mark.parametrize("profile", ["read-only", "probe"])
def test_a_refusal_is_a_403_at_any_length(lab: RealApiLab, profile: Profile) -> None:
    objects = rbac_objects(profile)
    assert succeeds(lab, f"kubectl apply -f - && {grant_command(objects)}", rbac_yaml(objects))
    limits = list(with_length_limits(profile_patterns(profile)))
    commands = [["true", *["x"] * 50_000], ["true", "x" * 900_000], ["timeout", "-k", "2", "0", "free", "-m"]]
    for pattern, length in limits:
        for program in pattern.programs or {other.programs[0] for other, _ in limits[:-1]}:
            start = [*LIMIT, program, "--unknown", pattern.word or "x"]
            commands.append([*start, "x" * (length - len(SEPARATOR.join(start)) - 1)])
    with opened(lab, impersonate=Impersonation("a", (f"ko-tui:{profile}",))) as source:
        until(lambda: "denied request" in (refusal(source, ["true"]) or ""), "the policy")
        earlier = len(lab.audit)
        for argv in commands:
            assert "denied request: ko-tui: " in refusal(source, argv, "kube-ovn-pinger-a"), argv[:6]
        assert refusal(source, ["free", "-m"]) is None
        for argv in (
            [*probe.PROGRAM, "tcp", "127.0.0.1", "9", "1", "a"],
            [*tables.PINGER.words, "--target-ip-ports=tcp-127.0.0.1-9"],
        ):
            assert (refusal(source, argv, "kube-ovn-pinger-a") is None) == (profile == "probe")
    assert {request.code for request in lab.audit[earlier:] if request.path.endswith("/exec")} == {403, 404}


def test_nft_is_admitted_in_kube_proxy(lab: RealApiLab) -> None:
    objects = rbac_objects("capture", namespace="default")
    assert succeeds(lab, f"kubectl apply -f - && {grant_command(objects)}", rbac_yaml(objects))
    listing = ["nft", "-j", "list", "table", "ip", "kube-proxy"]
    with opened(lab, impersonate=Impersonation("a", ("ko-tui:capture",))) as source:
        until(lambda: "only in kube-proxy" in (refusal(source, listing) or ""), "the policy")
        assert refusal(source, listing, "kube-proxy-a") is None
