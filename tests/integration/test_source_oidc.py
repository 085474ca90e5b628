"""A refresh token is sent only once, and only if its successor can be saved."""

from __future__ import annotations

import shutil
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from ko_tui.backend.access.kube import kubeconfig_file
from ko_tui.backend.access.kube.client import credentials_for
from ko_tui.backend.access.kube.credentials import Credentials
from ko_tui.backend.access.kube.kubeconfig import load_kubeconfig
from ko_tui.backend.access.source import LoginError
from tests.support.logins.kubeconfigs import Case, oidc
from tests.support.logins.servers import REFRESHED, Servers, running_servers


@pytest.fixture
def servers(tmp_path: Path) -> Iterator[Servers]:
    with running_servers(tmp_path) as running:
        yield running


@pytest.fixture
def path(servers: Servers, tmp_path: Path) -> Path:
    return Case(oidc()).write(tmp_path, servers.values)


def credentials_of(*paths: Path) -> Credentials:
    return credentials_for(load_kubeconfig(None, {"KUBECONFIG": ":".join(map(str, paths))}).target())


def test_several_sessions_share_one_refresh(servers: Servers, path: Path) -> None:
    sessions = [credentials_of(path) for _ in range(4)]
    with ThreadPoolExecutor(4) as pool:
        headers = {identity.authorization for identity in pool.map(Credentials.identity, sessions)}
    assert headers == {f"Bearer {REFRESHED}"}
    assert len(servers.refreshes) == 1


def test_the_file_of_the_user_is_replaced_and_keeps_its_link_and_mode(path: Path) -> None:
    first, link = path.with_name("first"), path.with_name("link")
    first.write_text("current-context: x")
    link.symlink_to(path)
    path.chmod(0o640)
    with path.open() as earlier_reader:
        credentials_of(first, link).identity()
        assert REFRESHED not in earlier_reader.read()
    assert REFRESHED in path.read_text() and first.read_text() == "current-context: x"
    assert link.is_symlink() and path.stat().st_mode & 0o777 == 0o640


def test_no_token_is_spent_while_kubectl_has_the_lock(
    servers: Servers, path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(kubeconfig_file, "LOCK_WAIT_S", 0)
    lock = path.with_name("kubeconfig.lock")
    lock.touch()
    with pytest.raises(LoginError, match="is locked"):
        credentials_of(path).identity()
    assert lock.exists() and not servers.refreshes


def test_closing_waits_until_the_new_tokens_are_saved(servers: Servers, path: Path) -> None:
    credentials = credentials_of(path)
    has_arrived = threading.Event()

    def respond_after_close() -> None:
        has_arrived.set()
        credentials._closed.wait(60)

    servers.before_refresh = respond_after_close
    with ThreadPoolExecutor(1) as pool:
        pool.submit(credentials.identity)
        assert has_arrived.wait(60)
        credentials.close()
        assert REFRESHED in path.read_text() and not path.with_name("kubeconfig.lock").exists()


@pytest.mark.skipif(not shutil.which("kubectl"), reason="kubectl is not installed")
@pytest.mark.parametrize("command", ["version", "config set-context other"])
def test_what_kubectl_saves_during_a_refresh_is_kept(servers: Servers, path: Path, command: str) -> None:
    def run_kubectl() -> None:
        del servers.before_refresh
        subprocess.run(["kubectl", "--kubeconfig", path, *command.split()], capture_output=True)

    servers.before_refresh = run_kubectl
    assert credentials_of(path).identity().authorization == f"Bearer {REFRESHED}"
    saved = load_kubeconfig(str(path), {})
    assert saved.users["u"].auth_provider.config["refresh-token"] == servers.refresh_token
    assert ("other" in saved.contexts) == ("other" in command)
