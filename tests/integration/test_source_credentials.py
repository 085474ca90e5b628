"""Credentials: tokens, token files, and credential plugins that are real programs here."""

import json
import sys
import threading
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
import pytest

from ko_tui.backend.access.kube.client import credentials_for
from ko_tui.backend.access.kube.credential_plugin import PluginCredentials
from ko_tui.backend.access.kube.credentials import KubeconfigCredentials
from ko_tui.backend.access.kube.kubeconfig import ContextConfig, load_kubeconfig
from ko_tui.backend.access.source import UnauthorizedError
from ko_tui.errors import KoError
from tests.integration.source_lab import lab, module_lab
from tests.support.lab.api.certificates import Authority
from tests.support.lab.places import until
from tests.support.logins.servers import encoded

__all__ = ["lab", "module_lab"]

V1 = "client.authentication.k8s.io/v1"
# Counts its runs, keeps what it was told, and answers with what its ANSWER says.
PLUGIN = f"""#!{sys.executable}
import os, sys
here = os.path.dirname(os.path.abspath(__file__))
with open(os.path.join(here, "runs"), "a") as f: f.write("x")
with open(os.path.join(here, "info"), "w") as f: f.write(os.environ["KUBERNETES_EXEC_INFO"])
with open(os.path.join(here, "stdin"), "w") as f: f.write(sys.stdin.read() if not sys.stdin.isatty() else "TTY")
with open(os.path.join(here, "args"), "w") as f: f.write(" ".join(sys.argv[1:]) + os.environ.get("EXTRA", ""))
sys.stderr.write(os.environ.get("COMPLAINT", ""))
sys.stdout.write(os.environ.get("ANSWER", ""))
sys.exit(int(os.environ.get("STATUS", "0")))
"""


def answer(token: str = "t1", version: str = V1, **status: Any) -> str:
    return json.dumps({"kind": "ExecCredential", "apiVersion": version, "status": {"token": token, **status}})


def target_with(directory: Path, cluster: dict[str, Any] | None = None, **spec: Any) -> ContextConfig:
    path = directory / "plugin"
    path.write_text(PLUGIN)
    path.chmod(0o700)
    described = {"apiVersion": V1, "command": "./plugin", "interactiveMode": "Never", **spec}
    return context_of(directory, {"exec": described}, cluster)


def context_of(directory: Path, user: dict[str, Any], cluster: dict[str, Any] | None = None) -> ContextConfig:
    content = {
        "contexts": [{"name": "x", "context": {"cluster": "c", "user": "me"}}],
        "clusters": [{"name": "c", "cluster": cluster or {"server": "https://127.0.0.1:1"}}],
        "users": [{"name": "me", "user": user}],
    }
    (directory / "config").write_text(json.dumps(content))
    return load_kubeconfig(str(directory / "config"), {}).target("x")


def plugin_of(config: ContextConfig, **options: Any) -> PluginCredentials:
    return PluginCredentials(config.user.plugin, config=config, **options)


def env(**values: str) -> list[dict[str, str]]:
    return [{"name": k, "value": v} for k, v in values.items()]


def test_a_plugin_gives_a_token_and_no_terminal(tmp_path: Path) -> None:
    spec = {"args": ["get", "token"], "env": env(ANSWER=answer(), EXTRA="!")}
    credentials = credentials_for(target_with(tmp_path, **spec))
    assert credentials.identity().authorization == "Bearer t1"
    assert (tmp_path / "stdin").read_text() == ""
    assert (tmp_path / "args").read_text() == "get token!"
    info = json.loads((tmp_path / "info").read_text())
    assert info == {"apiVersion": V1, "kind": "ExecCredential", "spec": {"interactive": False}}


def test_the_plugin_is_told_of_the_cluster_when_it_asks(tmp_path: Path) -> None:
    authority = encoded(Authority().certificate)
    cluster = {
        "server": "https://127.0.0.1:1",
        "tls-server-name": "name",
        "certificate-authority-data": authority,
        "extensions": [{"name": "client.authentication.k8s.io/exec", "extension": {"audience": "x"}}],
    }
    spec = {"provideClusterInfo": True, "env": env(ANSWER=answer())}
    credentials_for(target_with(tmp_path, cluster, **spec)).identity()
    assert json.loads((tmp_path / "info").read_text())["spec"]["cluster"] == {
        "server": "https://127.0.0.1:1",
        "tls-server-name": "name",
        "certificate-authority-data": authority,
        "config": {"audience": "x"},
    }


def test_the_answer_is_kept_until_it_expires(tmp_path: Path) -> None:
    now = [1_000_000.0]
    stamp = answer(expirationTimestamp="1970-01-12T13:47:40Z")  # 1,000,060
    plugin = plugin_of(target_with(tmp_path, env=env(ANSWER=stamp)), clock=lambda: now[0])
    for at, runs in ((0, 1), (59, 1), (60, 2)):
        now[0] = 1_000_000.0 + at
        plugin.identity()
        assert (tmp_path / "runs").read_text() == "x" * runs


def test_many_threads_share_one_run_and_one_renewal(tmp_path: Path) -> None:
    plugin = plugin_of(target_with(tmp_path, env=env(ANSWER=answer())))
    barrier = threading.Barrier(8)

    def ask() -> None:
        barrier.wait()
        plugin.identity()

    threads = [threading.Thread(target=ask) for _ in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert (tmp_path / "runs").read_text() == "x"
    stale = plugin.identity()
    assert plugin.renew(stale)
    assert (tmp_path / "runs").read_text() == "xx"


def test_a_client_certificate_from_a_plugin(tmp_path: Path) -> None:
    certificate, key = Authority().client("alice")
    status = answer("", clientCertificateData=certificate.decode(), clientKeyData=key.decode())
    identity = credentials_for(target_with(tmp_path, env=env(ANSWER=status))).identity()
    assert (identity.authorization, identity.certificate) == ("", certificate)


@pytest.mark.parametrize(
    ("spec", "what"),
    [
        ({"env": env(STATUS="3", COMPLAINT="please log in")}, "status 3: please log in"),
        ({"env": env(ANSWER="hello")}, "invalid ExecCredential"),
        ({"env": env(ANSWER="[]")}, "invalid ExecCredential"),
        (
            {"env": env(ANSWER=answer(version="client.authentication.k8s.io/v1beta1"))},
            "where ExecCredential of",
        ),
        ({"env": env(ANSWER=answer(""))}, "neither a token nor a certificate"),
        ({"env": env(ANSWER=answer(expirationTimestamp="soon"))}, "expirationTimestamp"),
        ({"interactiveMode": "Always"}, "needs a terminal"),
        ({"command": "./missing", "installHint": "install it from the shop"}, "install it from the shop"),
    ],
)
def test_a_plugin_that_fails_is_an_error_that_says_why(
    tmp_path: Path, spec: dict[str, Any], what: str
) -> None:
    with pytest.raises(UnauthorizedError) as caught:
        credentials_for(target_with(tmp_path, **spec)).identity()
    assert what in str(caught.value)
    assert caught.value.title == "The login failed"


def test_a_plugin_that_hangs_is_ended_with_its_children(tmp_path: Path) -> None:
    target = target_with(tmp_path)
    script = "#!/bin/sh\nsleep 1000 &\necho $! > child\nwait\n".replace("child", str(tmp_path / "child"))
    (tmp_path / "plugin").write_text(script)
    with pytest.raises(UnauthorizedError, match=r"within 0\.5 s"):
        plugin_of(target, timeout=0.5).identity()
    child = int((tmp_path / "child").read_text())
    with suppress(psutil.NoSuchProcess):
        until(lambda: psutil.Process(child).status() == psutil.STATUS_ZOMBIE, "the child to end")


@pytest.mark.parametrize(("content", "sent"), [("file\n", "file"), ("", "static"), (None, "static")])
def test_a_token_file_wins_over_a_token(tmp_path: Path, content: str | None, sent: str) -> None:
    if content is not None:
        (tmp_path / "token").write_text(content)
    config = context_of(tmp_path, {"tokenFile": "token", "token": "static"})
    assert KubeconfigCredentials(config=config).identity().authorization == f"Bearer {sent}"


def test_a_token_file_is_read_again_after_a_minute_and_when_refused(tmp_path: Path) -> None:
    path = tmp_path / "token"
    path.write_text("one\n")
    now = [0.0]
    credentials = KubeconfigCredentials(
        config=context_of(tmp_path, {"tokenFile": "token"}), clock=lambda: now[0]
    )
    first = credentials.identity()
    assert first.authorization == "Bearer one"
    path.write_text("two")
    assert credentials.identity() == first
    now[0] = 61
    second = credentials.identity()
    assert second.authorization == "Bearer two"
    path.write_text("three")
    assert credentials.renew(second) and credentials.identity().authorization == "Bearer three"
    assert not credentials.renew(credentials.identity())
    path.unlink()
    now[0] = 200
    with pytest.raises(UnauthorizedError, match="cannot be read"):
        credentials.identity()


def test_static_credentials(tmp_path: Path) -> None:
    def identity(**values: str) -> str:
        return KubeconfigCredentials(config=context_of(tmp_path, values)).identity().authorization

    assert identity(token="abc") == "Bearer abc"
    assert identity(username="u", password="p") == "Basic dTpw"
    assert identity() == ""


def test_rotated_certificate_files_are_seen_when_refused(tmp_path: Path) -> None:
    first, second = (b"".join(Authority().client(name)) for name in ("old", "new"))
    (tmp_path / "crt").write_bytes(first)
    credentials = KubeconfigCredentials(
        config=context_of(tmp_path, {"client-certificate": "crt", "client-key": "crt"})
    )
    old = credentials.identity()
    assert not credentials.renew(old)
    (tmp_path / "crt").write_bytes(second)
    assert credentials.renew(old) and credentials.identity().certificate == second


def test_a_failed_plugin_runs_again_only_after_a_growing_pause(tmp_path: Path) -> None:
    now = [0]
    plugin = plugin_of(target_with(tmp_path, env=env(STATUS="1")), clock=lambda: now[0])
    for now[0], runs in ((0, 1), (9, 1), (10, 2), (29, 2), (30, 3)):
        with pytest.raises(UnauthorizedError):
            plugin.identity()
        assert (tmp_path / "runs").read_text() == "x" * runs


def test_a_new_token_that_is_refused_too_starts_no_further_login(tmp_path: Path) -> None:
    plugin = plugin_of(target_with(tmp_path, env=env(ANSWER=answer())), clock=lambda: 0)
    assert [plugin.renew(plugin.identity()) for _ in range(3)] == [True, False, False]
    assert (tmp_path / "runs").read_text() == "xx"


@pytest.mark.parametrize("stream", ["stdout", "stderr"])
def test_a_plugin_that_prints_without_end_is_stopped(tmp_path: Path, stream: str) -> None:
    target = target_with(tmp_path)
    (tmp_path / "plugin").write_text(f"#!/bin/sh\nexec yes >/dev/{stream}\n")
    with pytest.raises(UnauthorizedError, match="printed more than 1 MiB"):
        credentials_for(target).identity()


def test_a_plugin_that_closes_its_output_and_runs_on_is_stopped(tmp_path: Path) -> None:
    target = target_with(tmp_path)
    (tmp_path / "plugin").write_text("#!/bin/sh\nexec sleep 1000 >&- 2>&-\n")
    with pytest.raises(UnauthorizedError, match=r"within 0\.5 s"):
        plugin_of(target, timeout=0.5).identity()


@pytest.mark.parametrize(
    "spec",
    [
        {"env": env(ANSWER="[" * 100_000)},
        {"env": env(ANSWER=answer("a\nb"))},
        {"env": ["ANSWER=x"]},
        {"args": 5},
        {"args": ["\0"]},
    ],
)
def test_a_malformed_plugin_is_a_typed_error(tmp_path: Path, spec: dict[str, Any]) -> None:
    with pytest.raises(KoError):
        credentials_for(target_with(tmp_path, **spec)).identity()


@pytest.mark.parametrize("token", ["a\r\nX: y", "a\0", "a\x7f"])
def test_a_token_that_no_header_can_carry(tmp_path: Path, token: str) -> None:
    with pytest.raises(UnauthorizedError, match="control character"):
        credentials_for(context_of(tmp_path, {"token": token})).identity()


def test_the_output_of_a_plugin_may_come_from_a_child_that_outlives_it(tmp_path: Path) -> None:
    target = target_with(tmp_path, env=env(ANSWER=answer()))
    (tmp_path / "plugin").write_text('#!/bin/sh\n(while kill -0 $$ 2>&-; do :; done; echo "$ANSWER") &\n')
    assert credentials_for(target).identity().authorization == "Bearer t1"
