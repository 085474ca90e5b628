"""kubectl refreshes the tokens of the OIDC provider: only once, and only if it can save the new ones."""

import os
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from ko_tui.backend.access.kube.client import credentials_for
from ko_tui.backend.access.kube.credentials import Credentials
from ko_tui.backend.access.kube.kubeconfig import ContextConfig, load_kubeconfig
from ko_tui.backend.access.source import LoginError, RequestCancelledError
from tests.support.logins.kubeconfigs import Case, oidc
from tests.support.logins.servers import REFRESHED, VALID, Servers, running_servers
from tests.support.prerequisites import needs_kubectl


@pytest.fixture
def servers(tmp_path: Path) -> Iterator[Servers]:
    with running_servers(tmp_path) as running:
        yield running


@pytest.fixture
def path(servers: Servers, tmp_path: Path) -> Path:
    return Case(oidc()).write(tmp_path, servers.values)


def credentials_of(*paths: Path) -> Credentials:
    def load() -> ContextConfig:
        return load_kubeconfig(None, {"KUBECONFIG": ":".join(map(str, paths))}).target()

    return credentials_for(load(), load)


@needs_kubectl
def test_several_sessions_share_one_refresh(servers: Servers, path: Path) -> None:
    sessions = [credentials_of(path) for _ in range(4)]
    with ThreadPoolExecutor(4) as pool:
        headers = {identity.authorization for identity in pool.map(Credentials.identity, sessions)}
    assert headers == {f"Bearer {REFRESHED}"}
    assert len(servers.refreshes) == 1


@needs_kubectl
def test_the_tokens_are_saved_in_the_file_of_the_user(path: Path) -> None:
    first = path.with_name("first")
    first.write_text("current-context: x")
    assert credentials_of(first, path).identity().authorization == f"Bearer {REFRESHED}"
    assert REFRESHED in path.read_text() and first.read_text() == "current-context: x"


def test_without_kubectl_no_token_is_spent_and_no_file_is_written(
    servers: Servers, path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(path.parent))
    original = path.read_bytes()
    with pytest.raises(LoginError, match="Install kubectl"):
        credentials_of(path).identity()
    assert path.read_bytes() == original and not servers.refreshes
    Case(oidc(f"id-token: {VALID}")).write(path.parent, servers.values)
    assert credentials_of(path).identity().authorization == f"Bearer {VALID}"


def test_no_token_is_spent_while_kubectl_has_the_lock(servers: Servers, path: Path) -> None:
    lock = path.with_name("kubeconfig.lock")
    lock.touch()
    with pytest.raises(LoginError, match="is locked"):
        credentials_of(path).identity()
    assert lock.exists() and not servers.refreshes


@pytest.mark.parametrize("name", ["kubeconfig", "."])
def test_no_token_is_spent_for_a_read_only_file(
    servers: Servers, path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    monkeypatch.setattr(os, "access", lambda file, _: file != path.parent / name)  # root ignores the mode
    with pytest.raises(LoginError, match="is read-only"):
        credentials_of(path).identity()
    assert not servers.refreshes


@needs_kubectl
def test_a_refresh_is_completed_after_its_session_has_closed(servers: Servers, path: Path) -> None:
    interrupted, later = credentials_of(path), credentials_of(path)
    has_closed = threading.Event()

    def respond_after_close() -> None:
        interrupted.close()
        has_closed.wait(60)

    servers.before_refresh = respond_after_close
    with pytest.raises(RequestCancelledError):
        interrupted.identity()
    has_closed.set()
    assert later.identity().authorization == f"Bearer {REFRESHED}"
    assert len(servers.refreshes) == 1
