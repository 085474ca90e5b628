"""The printed RBAC, applied to an API server that enforces it: what ko-tui reads works under it, the rest does not."""

import json
from collections.abc import Iterator

import pytest

from ko_tui.backend.access import source as kinds
from ko_tui.backend.access.guard.permissions import PERMISSIONS, check_permissions
from ko_tui.backend.access.guard.rbac import PROFILES, rbac_objects
from ko_tui.backend.access.kinds.registry import KUBE_OVN_KINDS
from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.backend.access.source import ForbiddenError, PodRef, Resource
from ko_tui.cli.entry import main
from tests.integration.source_lab import changed_config, lab, module_lab, opened
from tests.support.lab.api.identity import User
from tests.support.lab.handle import ApiOnlyLab
from tests.support.rbac_resources import RBAC, WITH_POLICIES

__all__ = ["lab", "module_lab"]
CENTRAL = "ovn-central-5f7b8d9c6d-2kx7p"


@pytest.fixture(scope="module")
def granted(module_lab: ApiOnlyLab) -> ApiOnlyLab:
    """All profiles applied; a token for a member of each group."""
    with opened(module_lab, "admin") as admin:
        for profile in PROFILES:
            for item in rbac_objects(profile):
                if item["kind"] in RBAC:
                    admin.create(RBAC[item["kind"]], item["metadata"].get("namespace", ""), item)
            member = User(f"member-{profile}", (f"ko-tui:{profile}",))
            module_lab.server.authenticator.tokens[f"token-{profile}"] = member
    return module_lab


@pytest.fixture(params=PROFILES)
def member(request: pytest.FixtureRequest, granted: ApiOnlyLab) -> Iterator[tuple[str, LiveSource]]:
    granted.faults.clear()
    config = changed_config(granted, f"config-{request.param}", {"token": f"token-{request.param}"})
    with opened(granted, "x", kubeconfig=config) as source:
        yield request.param, source


def test_everything_that_is_read_can_be_read(member: tuple[str, LiveSource], granted: ApiOnlyLab) -> None:
    _, source = member
    core = (kinds.PODS, kinds.NODES, kinds.NAMESPACES, kinds.SERVICES, kinds.EVENTS, kinds.DEPLOYMENTS,
            kinds.DAEMONSETS, kinds.STATEFULSETS, kinds.ENDPOINT_SLICES, kinds.NETWORK_POLICIES, kinds.CRDS,
            kinds.NET_ATTACH_DEFS, kinds.VMIS)  # fmt: skip
    for resource in (*core, *(kind.resource for kind in KUBE_OVN_KINDS.values())):
        source.list(resource)
    assert next(source.watch(kinds.PODS)).type == "ADDED"
    assert source.list(kinds.LEASES, namespace="kube-system").complete
    granted.faults.exec_needs_create = True  # as Kubernetes 1.35 does
    done = source.exec(PodRef("kube-system", CENTRAL), ["echo", "x"])
    assert done.stdout == b"x\n"


def test_nothing_else_can_be_done(member: tuple[str, LiveSource]) -> None:
    profile, source = member
    with pytest.raises(ForbiddenError):
        source.exec(PodRef("default", "client"), ["true"])
    with pytest.raises(ForbiddenError):
        source.list(Resource("", "v1", "secrets"))
    with pytest.raises(ForbiddenError):
        source.delete(kinds.NODES, "", "worker")
    with pytest.raises(ForbiddenError):
        source.delete(kinds.PODS, "default", "client")
    with pytest.raises(ForbiddenError):
        source.patch(kinds.SUBNETS, "", "ovn-default", {"spec": {"private": True}})
    assert source.may("delete", kinds.PODS, namespace="kube-system") is (profile == "operator")
    assert source.may("patch", kinds.DAEMONSETS, namespace="kube-system") is (profile == "operator")


def test_preflight_tells_what_will_work(member: tuple[str, LiveSource]) -> None:
    profile, source = member
    answers = check_permissions(source, "kube-system")
    assert [a.permission for a in answers] == list(PERMISSIONS)
    assert all(a.allowed for a in answers if a.permission.needed)
    writing = {a.allowed for a in answers if not a.permission.needed}
    assert writing == {profile == "operator"}


def test_preflight_says_when_it_could_not_ask(lab: ApiOnlyLab) -> None:
    lab.faults.add("http_status", code=503, message="away")
    with opened(lab) as source:
        answers = check_permissions(source, "kube-system")
    assert all(a.allowed is None and "away" in a.problem for a in answers)
    assert "is temporarily unavailable" in answers[0].problem


def test_preflight_on_the_command_line(
    lab: ApiOnlyLab, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(lab.directory))
    assert main(["--kubeconfig", str(lab.kubeconfig), "--context", "admin", "preflight", "--json"]) == 0
    told = json.loads(capsys.readouterr().out)
    assert told["audit_log"] == str(lab.directory / "ko-tui" / "audit.jsonl")
    assert told["context"] == "admin" and all(p["allowed"] for p in told["permissions"])
    assert main(["--kubeconfig", str(lab.kubeconfig), "--context", "noexec", "preflight"]) == 1
    shown = capsys.readouterr().out
    assert "no   get pods/exec in kube-system" in shown and "yes  list pods" in shown
    assert "no   actions that write" in shown and "delete pods" not in shown


def test_advice_has_the_namespace_of_kube_ovn(
    lab: ApiOnlyLab, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.access.cluster.connection.Cluster.namespace", "kube-ovn")
    assert main(["--kubeconfig", str(lab.kubeconfig), "--context", "noexec", "preflight"]) == 1
    assert "noexec rbac --read-only --kube-ovn-namespace kube-ovn" in capsys.readouterr().out


def test_preflight_shows_whether_the_policy_is_enforced(capsys: pytest.CaptureFixture[str]) -> None:
    policy, policy_binding, *roles = rbac_objects("read-only")
    reader = ("--as", "alice", "--as-group", "ko-tui:read-only", "--read-only-strict")

    def preflight(*options: str) -> tuple[int, set[bool | None], list[str]]:
        status = main(["--kubeconfig", str(lab.kubeconfig), *options, "preflight", "--json"])
        result = json.loads(capsys.readouterr().out)
        enforced = {test["enforced"] for test in result["admission_policy"]}
        return status, enforced, [finding["key"] for finding in result["findings"]]

    with ApiOnlyLab() as lab, opened(lab) as admin:
        for item in (*roles, policy):
            admin.create(WITH_POLICIES[item["kind"]], item["metadata"].get("namespace", ""), item)
        assert preflight(*reader) == (1, {False}, ["preflight.no_policy"])
        admin.create(WITH_POLICIES[policy_binding["kind"]], "", policy_binding)
        assert preflight(*reader) == (0, {True}, [])
        assert preflight() == (0, {False}, [])  # an administrator
        for message, key in (
            ('admission webhook "other" denied the request', "preflight.policy_unknown"),
            (
                "denied request: ko-tui: this is not a known read-only command.",
                "preflight.outdated_policy",
            ),  # 0.3.0
        ):
            lab.faults.clear()
            lab.faults.add("http_status", code=403, message=message, path="/exec")
            assert preflight(*reader) == (3, {None}, [key])
