"""kubectl's global options, and its policy for credential plugins, against the lab's API server."""

import base64
import json
import time
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
import yaml

from ko_tui.backend.access.cluster.discovery import discover
from ko_tui.backend.access.cluster.options import SessionOptions, session_options
from ko_tui.backend.access.cluster.pods import ComponentNotFoundError
from ko_tui.backend.access.kube.plugin_policy import PluginPolicyError
from ko_tui.backend.access.replicas.replica_cache import cache_path
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import NODES, SourceInfo
from ko_tui.cli.parser import parse_screen_args
from ko_tui.cli.signals import TimeLimitError, handle_signals, time_limit
from ko_tui.errors import KoError
from ko_tui.screens.frame.app.session_opener import open_app_session
from ko_tui.util.concealed import conceal
from tests.integration.source_lab import changed_config, lab, module_lab
from tests.support.lab.handle import ApiOnlyLab

__all__ = ["lab", "module_lab"]


def options(*args: str) -> SessionOptions:
    return session_options(parse_screen_args(conceal(args)))


def lists_nodes(*args: str) -> bool:
    with closing(open_session(options(*args))) as cluster:
        return bool(cluster.source.list(NODES).items)


def entries(lab: ApiOnlyLab, kind: str, field: str) -> tuple[str, dict[str, Any]]:
    """Return the name and the fields of the first entry of the lab's kubeconfig that has a field."""
    listed = yaml.safe_load(lab.kubeconfig.read_text())[f"{kind}s"]
    return next((entry["name"], entry[kind]) for entry in listed if field in entry[kind])


def token_of(lab: ApiOnlyLab) -> str:
    return str(entries(lab, "user", "token")[1]["token"])


def test_options_alone_select_a_cluster(
    lab: ApiOnlyLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "missing"))
    _, cluster = entries(lab, "cluster", "certificate-authority-data")
    (tmp_path / "ca").write_bytes(base64.b64decode(cluster["certificate-authority-data"]))
    login = ("--server", cluster["server"], "--token", token_of(lab))
    trust = ("--certificate-authority", str(tmp_path / "ca"))
    assert lists_nodes(*login, *trust) and lists_nodes(*login, "--insecure-skip-tls-verify")
    for wrong in ((), (*trust, "--tls-server-name", "other.invalid"), (*trust, "--token", "a wrong one")):
        with pytest.raises(KoError):
            lists_nodes(*login, *wrong)


def test_options_replace_the_entries_of_a_context(lab: ApiOnlyLab) -> None:
    wrong = changed_config(lab, "wrong-token", {"token": "a wrong one"})
    assert lists_nodes("--kubeconfig", wrong, "--context", "x", "--token", token_of(lab))
    user, _ = entries(lab, "user", "token")
    with closing(open_session(options("--kubeconfig", str(lab.kubeconfig), "--user", user))) as cluster:
        assert cluster.info.user == user
    with pytest.raises(KoError, match="--cluster"):
        lists_nodes("--kubeconfig", str(lab.kubeconfig), "--cluster", "missing")


def test_a_token_stays_with_its_context(lab: ApiOnlyLab) -> None:
    args = parse_screen_args(conceal(["--kubeconfig", str(lab.kubeconfig), "--token", "a wrong one"]))
    with closing(open_app_session(args, "admin")) as cluster:
        assert not cluster.options.overrides.token and cluster.source.list(NODES).items


def test_advice_has_the_options_but_no_secret() -> None:
    given = options("--server", "https://me:secret@host", "--token", "secret", "--as-user-extra", "a=b")
    assert given.add_cluster_flags("ko-tui status") == (
        "ko-tui --as-user-extra a=b --server https://USER:PASSWORD@host --token TOKEN status"
    )


def test_advice_on_a_screen_names_the_current_context() -> None:
    with ApiOnlyLab() as lab, closing(open_session(SessionOptions(str(lab.kubeconfig)))) as session:
        assert session.pinned_options.add_cluster_flags("kubectl get pods").endswith(
            "--context admin get pods"
        )


def test_each_token_has_its_own_cache(tmp_path: Path) -> None:
    given = (options("--token", token, "--cache-dir", str(tmp_path)) for token in ("a", "b"))
    first, second = (cache_path(SourceInfo("live", "x"), each, "nb") for each in given)
    assert first != second and first.is_relative_to(tmp_path)


def test_the_time_limit_stops_a_command() -> None:
    with pytest.raises(TimeLimitError), handle_signals(), time_limit(0.05):
        time.sleep(60)


def test_discovery_waits_only_if_asked() -> None:
    ages: list[float] = []

    def find(age: float) -> str:
        ages.append(age)
        if age:
            raise ComponentNotFoundError("No pod.")
        return "pod"

    with pytest.raises(ComponentNotFoundError):
        discover(0, find, 30)
    assert discover(60, find, 30) == "pod" and ages == [30, 30, 0]


ALLOWLIST = "credentialPluginPolicy: Allowlist\ncredentialPluginAllowlist: "


@pytest.mark.parametrize(
    ("policy", "variables", "runs"),
    [
        ("", {}, True),
        ("credentialPluginPolicy: AllowAll", {}, True),
        ("credentialPluginPolicy: DenyAll", {}, False),
        ("credentialPluginPolicy: DenyAll", {"KUBERC": "off"}, True),
        ("credentialPluginPolicy: DenyAll", {"KUBECTL_KUBERC": "false"}, True),
        ("", {"KUBERC": "missing"}, False),
        ("credentialPluginPolicy: denyall", {}, False),
        ("credentialPluginPolicy: [", {}, False),
        (ALLOWLIST + "[command: login]", {}, True),
        (ALLOWLIST + "[name: FOLDER/login]", {}, True),
        (ALLOWLIST + "[command: /other/login]", {}, False),
        (ALLOWLIST + "[command: FOLDER/./login]", {}, False),
        (ALLOWLIST + "[]", {}, False),
        ("credentialPluginAllowlist: [command: login]", {}, False),
    ],
)
def test_a_plugin_runs_only_if_kuberc_allows_it(
    lab: ApiOnlyLab,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    policy: str,
    variables: dict[str, str],
    runs: bool,
) -> None:
    version = "client.authentication.k8s.io/v1beta1"
    printed = json.dumps(
        {"apiVersion": version, "kind": "ExecCredential", "status": {"token": token_of(lab)}}
    )
    (tmp_path / "login").write_text(f"#!/bin/sh\ntouch {tmp_path}/ran\necho '{printed}'\n")
    (tmp_path / "login").chmod(0o700)
    (tmp_path / ".kube").mkdir()
    heading = "apiVersion: kubectl.config.k8s.io/v1beta1\nkind: Preference\n"
    (tmp_path / ".kube/kuberc").write_text(heading + policy.replace("FOLDER", str(tmp_path)))
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    for name, value in {"HOME": str(tmp_path), "KUBERC": "", "KUBECTL_KUBERC": "", **variables}.items():
        monkeypatch.setenv(name, value)
    file = changed_config(lab, "plugin", {"exec": {"apiVersion": version, "command": "login"}})
    args: tuple[str, ...] = ("--kubeconfig", file, "--context", "x")
    if not runs:
        with pytest.raises(PluginPolicyError):
            lists_nodes(*args)
        assert not (tmp_path / "ran").exists()
        (tmp_path / "empty").touch()
        args += ("--kuberc", str(tmp_path / "empty"))
    assert lists_nodes(*args)
