"""A token that expires while something is under way, and is renewed by a credential plugin: nobody notices."""

import asyncio
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube.client import open_live
from ko_tui.backend.access.source import (
    NODES,
    PODS,
    ApiUnavailableError,
    Cancel,
    PodRef,
    UnauthorizedError,
    WatchEvent,
)
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.util.login import retry_login
from tests.integration.screens.conftest import own_files
from tests.integration.source_lab import changed_config, opened
from tests.support.lab.api.identity import MASTERS, User
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import until
from tests.support.lab.real.server import assets
from tests.support.lab.running import RunningLab
from tests.support.lab.scale import ScaleLab
from tests.support.pods_screen import QUICK, ask, pod, pods_screen

needs_stand_in = pytest.mark.skipif(
    assets() is not None,
    reason="needs the lab's own API server: kube-apiserver caches an accepted token for 10 s",
)

__all__ = ["own_files"]
V1 = "client.authentication.k8s.io/v1"
CLIENT = PodRef("default", "client", "client")
# Prints the token that its issuer holds now, one run after another on file; or complains as a login that has ended.
PLUGIN = f"""#!{sys.executable}
import json, os, sys
here = os.path.dirname(os.path.abspath(__file__))
with open(os.path.join(here, "runs"), "a") as f: f.write("x")
token = open(os.path.join(here, "token")).read()
if not token:
    sys.exit("your login has ended: log in again")
print(json.dumps({{"kind": "ExecCredential", "apiVersion": {V1!r}, "status": {{"token": token}}}}))
"""


class Issuer:
    """Gives tokens to the plugin and takes them back from the API server."""

    def __init__(self, lab: ApiOnlyLab, directory: Path) -> None:
        self._tokens = lab.server.authenticator.tokens
        self._directory = directory
        self._number = 0
        plugin = directory / "plugin"
        plugin.write_text(PLUGIN)
        plugin.chmod(0o700)
        spec = {"apiVersion": V1, "command": str(plugin), "interactiveMode": "Never"}
        self.config = changed_config(lab, f"issued-{id(self)}", {"exec": spec})
        self.renew()

    def renew(self) -> None:
        """The token so far is refused from now on; the plugin gives the next one."""
        self.end()
        self._number += 1
        self._tokens[self._token()] = User("issued", (MASTERS,))
        (self._directory / "token").write_text(self._token())

    def end(self) -> None:
        """The token so far is refused, and the plugin gives none."""
        self._tokens.pop(self._token(), None)
        (self._directory / "token").write_text("")

    @property
    def runs(self) -> int:
        return len((self._directory / "runs").read_text())

    def _token(self) -> str:
        return f"issued-{id(self)}-{self._number}"


@pytest.fixture
def issuer(own_api: ApiOnlyLab, tmp_path: Path) -> Iterator[Issuer]:
    yield Issuer(own_api, tmp_path)


def test_between_two_pages_of_a_list(tmp_path: Path) -> None:
    with ScaleLab(1_100, 2) as lab:
        issuer = Issuer(lab, tmp_path)
        pages: list[int] = []

        def page(items: object) -> None:
            pages.append(len(items))  # type: ignore[arg-type]
            issuer.renew()

        with opened(lab, "x", kubeconfig=issuer.config) as source:
            found = source.list(PODS, on_page=page)
        assert found.complete and len(found.items) == sum(pages) > 1_100
        assert len({f"{p.namespace}/{p.name}" for p in found.items}) == len(found.items)
        assert len(pages) >= 3 and issuer.runs == len(pages)


def test_while_a_watch_holds(own_api: ApiOnlyLab, issuer: Issuer) -> None:
    with opened(own_api, "x", kubeconfig=issuer.config, backoff=QUICK) as source:
        version = source.list(PODS).resource_version
        cancel = Cancel()
        events: list[WatchEvent] = []

        def follow() -> None:
            for event in source.watch(PODS, resource_version=version, cancel=cancel):
                events.append(event)

        follower = threading.Thread(target=follow, daemon=True)
        follower.start()
        names = lambda: [e.object.name for e in events if e.object is not None]  # noqa: E731
        with opened(own_api) as other:
            other.create(PODS, "default", pod("before"))
            until(lambda: "before" in names(), "the first pod")
            issuer.renew()
            own_api.faults.add("drop_watch", after=0, times=1)
            for name in ("cut", "after"):
                other.create(PODS, "default", pod(name))
            until(lambda: "after" in names(), "the pod after it")
        cancel.cancel()
        follower.join(30)
        assert names()[:1] == ["before"] and set(names()) == {"before", "cut", "after"}
        told = [e.type for e in events if e.type in ("LOST", "BACK", "RESYNC")]
        assert told == ["LOST", "BACK"]  # the cut, and no word of the token
        assert issuer.runs == 2


async def test_the_pods_screen_says_that_the_login_has_ended(own_api: ApiOnlyLab, issuer: Issuer) -> None:
    """What was listed stays in sight with its age; r after a new login brings the news back."""
    async with pods_screen(own_api, issuer.config, "x") as (driven, _, screen):
        count = screen.table.count
        with opened(own_api) as other:
            issuer.end()
            own_api.faults.add("drop_watch", after=0, times=1, path="/pods")
            await ask(other.create, PODS, "default", pod("wake"))
            await driven.sees("The login has expired", "your login has ended")
            await driven.until(lambda: not screen.updates.live)
            assert screen.table.count >= count and "client" in driven.text()
            issuer.renew()
            await driven.press("r")
            await driven.sees("live", "wake")
            await asyncio.to_thread(other.create, PODS, "default", pod("after"))
            await driven.sees("after")
            assert not screen.updates.unwatched and "plugin" not in driven.text()


def test_who_logs_in_again_goes_on_in_the_same_session(own_api: ApiOnlyLab) -> None:
    """A token that stands in the kubeconfig itself, as some logins write it there."""
    tokens = own_api.server.authenticator.tokens

    def log_in(token: str) -> str:
        tokens[token] = User("person", (MASTERS,))
        return changed_config(own_api, "logged-in", {"token": token})

    source = open_live(log_in("first"), "x", environment={})
    try:
        assert source.list(NODES).items
        del tokens["first"]
        with pytest.raises(UnauthorizedError, match="Unauthorized"):
            source.list(NODES)
        log_in("second")
        assert source.list(NODES).items and source.exec(CLIENT, ["true"]).exit_code == 0
    finally:
        source.close()


async def test_pods_shows_an_expired_login_while_its_watches_run(own_api: ApiOnlyLab, issuer: Issuer) -> None:
    async with pods_screen(own_api, issuer.config, "x") as (driven, _, screen):
        issuer.end()
        with pytest.raises(UnauthorizedError):
            await ask(screen.session.source.exec, CLIENT, ["true"])
        await driven.until(lambda: isinstance(screen.error_banner.error, UnauthorizedError))
        issuer.renew()
        retry_login()
        await driven.until(lambda: screen.error_banner.error is None)


@pytest.mark.lab
@needs_stand_in
def test_a_login_that_expires_during_a_status_is_not_blamed_on_nodes(
    running_lab: RunningLab, tmp_path: Path
) -> None:
    issuer = Issuer(running_lab, tmp_path)
    with opened(running_lab, "x", kubeconfig=issuer.config) as source, pytest.raises(UnauthorizedError):
        collect_health(Cluster(source, SessionOptions(), audit=lambda *_: issuer.end()))


def test_a_401_for_an_exec_alone_is_not_an_expired_login(own_api: ApiOnlyLab) -> None:
    own_api.faults.add("http_status", code=401, path="/exec")
    with opened(own_api) as source:
        with pytest.raises(UnauthorizedError):
            source.exec(CLIENT, ["true"])
        source.check_login()


async def test_pods_recovers_from_a_failed_login_that_only_a_watch_met(own_api: ApiOnlyLab) -> None:
    async with pods_screen(own_api) as (driven, _, screen):
        screen.error_banner.show(UnauthorizedError("The watch was refused."))
        await driven.until(lambda: screen.error_banner.error is None)


async def test_the_banner_goes_before_a_slow_refresh_ends(own_api: ApiOnlyLab) -> None:
    async with pods_screen(own_api) as (driven, _, screen):
        with own_api.faults.active("hang", path="/pods$"):
            screen.error_banner.show(ApiUnavailableError("Connection refused"))
            await driven.sees("cannot be reached")
            screen.loader.action_refresh()
            await driven.until(lambda: "cannot be reached" not in driven.text())
            assert screen.error_banner.error is not None


def test_a_refused_connection_is_remembered(own_api: ApiOnlyLab) -> None:
    with opened(own_api) as source:
        own_api.server.stop()
        with pytest.raises(ApiUnavailableError):
            source.exec(CLIENT, ["true"])
        own_api.server.start(own_api.server.port)
        source.check_server(float("inf"))
        with pytest.raises(ApiUnavailableError, match="refused"):
            source.check_server(0)
