"""kube-apiserver and etcd as processes, with what the lab's own API server offers to tests."""

import asyncio
import contextlib
import json
import os
import socket
import ssl
import subprocess
import urllib.request
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

import pytest
import yaml
from aiohttp import web
from cryptography.hazmat.primitives import serialization

from tests.support.lab.api import execution, logs, pod_requests, route
from tests.support.lab.api.faults import Fault, Faults, Kind
from tests.support.lab.api.identity import MASTERS, User
from tests.support.lab.api.runtime import Runtime
from tests.support.lab.api.server import ApiServer, Audit
from tests.support.lab.api.status import ApiError
from tests.support.lab.api.store import Change, Object, at
from tests.support.lab.places import LabFailed, until
from tests.support.lab.real.etcd import EtcdStore
from tests.support.lab.real.spdy import SpdySocket
from tests.support.lab.topology import WORKER2

VARIABLE = "KUBEBUILDER_ASSETS"
BINARIES = ("etcd", "kube-apiserver")
# Faults of the stream between kubelet and client; others are those of the lab's own API server.
STREAM_FAULTS = (
    "no_handshake", "cut_stream", "no_status", "freeze_program", "slow_frames", "frame_size", "keep_process",
    "silent_peer",
)  # fmt: skip


def assets() -> Path | None:
    """Return the folder with the binaries; None when the variable is not set. Raises LabFailed when one is missing."""
    folder = os.environ.get(VARIABLE)
    if not folder:
        return None
    missing = [name for name in BINARIES if not os.access(Path(folder) / name, os.X_OK)]
    if missing:
        raise LabFailed(f"{VARIABLE}={folder} has no {' and no '.join(missing)}")
    return Path(folder)


class StreamFaults(Faults):
    """Faults that a kubelet can have; a test that needs another is skipped."""

    def add(self, kind: Kind, **conditions: Any) -> Fault:
        if kind not in STREAM_FAULTS:
            pytest.skip(f"needs the lab's own API server: a real one does not {kind} on request")
        return super().add(kind, **conditions)


class RealServer(ApiServer):
    """The same as ApiServer for tests: ``store``, ``controllers``, ``faults``, ``audit``, tokens that may change."""

    def __init__(self, folder: Path, binaries: Path, runtime: Runtime, tokens: dict[str, User]) -> None:
        super().__init__(runtime, tokens)
        self._folder, self._binaries = folder, binaries
        self._processes: list[subprocess.Popen[bytes]] = []
        self._kubelet_port = 0
        self._audit = folder / "audit.log"
        self.faults = StreamFaults()
        self.etcd = EtcdStore(self.catalogue)
        self.store = self.controllers.store = self.etcd

    # -- life ---------------------------------------------------------------------------------------------

    def prepare(self) -> None:
        """Start etcd, so that objects can be stored before the API server starts."""
        self._folder.mkdir(parents=True, exist_ok=True)
        self.etcd.port, peers = free_port(), free_port()
        client, peer = f"http://127.0.0.1:{self.etcd.port}", f"http://127.0.0.1:{peers}"
        self._start_program(
            "etcd", data_dir=self._folder / "etcd", listen_client_urls=client, advertise_client_urls=client,
            listen_peer_urls=peer, initial_advertise_peer_urls=peer, initial_cluster=f"default={peer}",
        )  # fmt: skip
        self._wait(f"{client}/health", 30)

    def start(self, port: int = 0, *background: Any) -> None:
        super().start(0, *background)  # the kubelets, the webhook for tokens, and the controllers
        self._kubelet_port, self.port = self.port, port or free_port()
        for node in self.store.all(self.controllers.nodes)[0]:
            self.store.update(self.controllers.nodes, "", node.name, self._reachable)
        self.store.listen(self._on_change)
        self.etcd.follow()
        self._start_api_server()

    @contextlib.contextmanager
    def stopped(self) -> Iterator[None]:
        """Kill kube-apiserver, and start it again after the block."""
        process = self._processes.pop()
        process.kill()
        process.wait()
        try:
            yield
        finally:
            self._start_api_server()

    def _start_api_server(self) -> None:
        self._start_program("kube-apiserver", **self._flags())
        context = ssl.create_default_context(cadata=self.authority.certificate.decode())
        self._wait(f"{self.url}/readyz", 180, context)

    def stop(self) -> None:
        self.etcd.close()
        super().stop()
        for process in reversed(self._processes):
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(5)
            process.kill()
            process.wait()
        self._processes.clear()

    def _start_program(self, program: str, **flags: Any) -> None:
        words = [f"--{name.replace('_', '-')}={value}" for name, value in flags.items()]
        with (self._folder / f"{program}.log").open("wb") as log:
            self._processes.append(
                subprocess.Popen(
                    ["setpriv", "--pdeathsig", "KILL", str(self._binaries / program), *words],
                    stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                )
            )  # fmt: skip

    def _wait(self, url: str, seconds: float, context: ssl.SSLContext | None = None) -> None:
        """Wait until the program that was started last is ready. Raises LabFailed with the end of its log."""
        process = self._processes[-1]
        program = Path(process.args[3]).name  # type: ignore[index]
        until(lambda: process.poll() is not None or _answers(url, context), program, seconds, 0.1)
        if process.poll() is not None:
            log = (self._folder / f"{program}.log").read_text()
            raise LabFailed(f"{program} ended with status {process.returncode}: {log[-500:]}")

    def _flags(self) -> dict[str, Any]:
        folder = self._folder
        certificate, key = self.authority.server()
        user_certificate, user_key = self.authority.client("kube-apiserver", (MASTERS,))
        public_key = (
            serialization.load_pem_private_key(key, None)
            .public_key()
            .public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
        )
        webhook = {
            "apiVersion": "v1", "kind": "Config", "current-context": "lab",
            "clusters": [{"name": "lab", "cluster": {
                "server": f"https://127.0.0.1:{self._kubelet_port}/tokenreview",
                "certificate-authority": str(folder / "ca.pem"),
            }}],
            "users": [{"name": "lab", "user": {}}],
            "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "lab"}}],
        }  # fmt: skip
        policy = {
            "apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["RequestReceived", "ResponseStarted"],
            "rules": [{"level": "Metadata"}],
        }  # fmt: skip
        for name, content in {
            "ca.pem": self.authority.certificate, "server.pem": certificate, "server.key": key,
            "accounts.pub": public_key,
            "kubelet-client.pem": user_certificate, "kubelet-client.key": user_key,
            "tokens.yaml": yaml.safe_dump(webhook).encode(), "audit.yaml": yaml.safe_dump(policy).encode(),
        }.items():  # fmt: skip
            (folder / name).write_bytes(content)
        return {
            "etcd_servers": f"http://127.0.0.1:{self.etcd.port}",
            "storage_media_type": "application/json",
            "bind_address": "127.0.0.1",
            "advertise_address": "127.0.0.1",
            "secure_port": self.port,
            "endpoint_reconciler_type": "none",
            "tls_cert_file": folder / "server.pem",
            "tls_private_key_file": folder / "server.key",
            "client_ca_file": folder / "ca.pem",
            "service_account_issuer": "https://kubernetes.default.svc",
            "service_account_key_file": folder / "accounts.pub",
            "service_account_signing_key_file": folder / "server.key",
            "service_cluster_ip_range": "10.96.0.0/16,fd00:10:96::/112",
            "authorization_mode": "RBAC",
            "authentication_token_webhook_config_file": folder / "tokens.yaml",
            "authentication_token_webhook_version": "v1",
            "authentication_token_webhook_cache_ttl": "0s",
            "disable_admission_plugins": "ServiceAccount",
            "allow_privileged": "true",
            "kubelet_client_certificate": folder / "kubelet-client.pem",
            "kubelet_client_key": folder / "kubelet-client.key",
            "kubelet_preferred_address_types": "InternalDNS",
            "audit_policy_file": folder / "audit.yaml",
            "audit_log_path": self._audit,
            "audit_log_mode": "blocking",
        }

    # -- what controllers of a real cluster do -------------------------------------------------------------

    def _reachable(self, node: Object) -> None:
        """Lead the API server to this process. One node has an older kubelet, which speaks SPDY only."""
        status = node["status"]
        status["addresses"] = [*status["addresses"], {"type": "InternalDNS", "address": "127.0.0.1"}]
        status["daemonEndpoints"] = {"kubeletEndpoint": {"Port": self._kubelet_port}}
        if node["metadata"]["name"] != WORKER2:
            status["declaredFeatures"] = ["ExtendWebSocketsToKubelet"]

    def _on_change(self, change: Change) -> None:
        """Schedule pods, collect what belonged to a deleted object, and forward for new Services."""
        entry, kind = change.entry, change.kind
        if change.type == "DELETED":
            self.controllers._delete_owned(entry.uid)
        elif change.type == "ADDED" and kind.kind == "Service":
            self.controllers.services.made.add((entry.namespace, entry.name))
        elif change.type == "ADDED" and kind.kind == "Pod":
            pod = entry.object
            if at(pod, "spec.nodeName") or pod["metadata"].get("ownerReferences"):
                return
            with contextlib.suppress(ApiError):
                self.store.update(
                    kind, entry.namespace, entry.name, lambda item: self.controllers.defaults(kind, item)
                )

    # -- the kubelets and the webhook ----------------------------------------------------------------------

    async def _handle(self, request: web.Request) -> web.StreamResponse:
        words = [unquote(word) for word in request.rel_url.raw_path.strip("/").split("/")]
        try:
            if words == ["tokenreview"]:
                return self._review((await request.json())["spec"]["token"])
            if len(words) == 4 and words[0] in ("exec", "containerLogs"):
                return await self._kubelet(request, *words)
        except ApiError as error:
            return web.Response(text=error.message, status=error.code)
        return web.Response(text="404 page not found", status=404)

    def _review(self, token: str) -> web.Response:
        user = self.authenticator.tokens.get(token)
        status: dict[str, Any] = {"authenticated": user is not None}
        if user is not None:
            status["user"] = {
                "username": user.name,
                "groups": list(user.groups),
                "uid": user.uid,
                "extra": user.extra,
            }
        return web.json_response(
            {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "status": status}
        )

    async def _kubelet(
        self, request: web.Request, what: str, namespace: str, name: str, container: str
    ) -> web.StreamResponse:
        """Answer as the API server would be asked, whose code for commands and logs does the rest."""
        asked = with_api_parameters(request, what, namespace, name, container)
        where = route.parse(asked, self.catalogue)
        loop = asyncio.get_running_loop()
        if what == "containerLogs":
            pod, _, file = await loop.run_in_executor(
                None, lambda: pod_requests.log(asked, where, self.controllers)
            )
            return await logs.answer(asked, pod, container, file)
        command = await loop.run_in_executor(
            None, lambda: pod_requests.command(asked, where, self.controllers)
        )
        if command.refused:
            return web.Response(text=f'container not found ("{container}")', status=500)
        return await serve_exec(asked, command, self.faults)

    # -- what was asked ------------------------------------------------------------------------------------

    @property
    def audit(self) -> list[Audit]:  # type: ignore[override]
        """The requests so far, from the API server's audit log."""
        if not self._audit.exists():
            return []
        return [
            _audited(json.loads(line)) for line in self._audit.read_text().splitlines() if line.endswith("}")
        ]

    @audit.setter
    def audit(self, _: object) -> None:
        """The base class's own log is not used."""


def with_api_parameters(
    request: web.Request, what: str, namespace: str, name: str, container: str
) -> web.Request:
    """Return a request to a kubelet in the form that it had at the API server."""
    query = request.rel_url.query.copy()
    for ours, kubelets in (("stdin", "input"), ("stdout", "output"), ("stderr", "error")):
        if kubelets in query:
            query[ours] = "true"
    query["container"] = container
    path = f"/api/v1/namespaces/{namespace}/pods/{name}/{'exec' if what == 'exec' else 'log'}"
    return request.clone(rel_url=request.rel_url.with_path(path).with_query(query))


async def serve_exec(request: web.Request, command: execution.Command, faults: Faults) -> web.StreamResponse:
    """Run a command over WebSocket or SPDY, as the request asks."""
    if request.headers.get("Upgrade", "").lower() != "spdy/3.1":
        return await execution.execute(request, command, faults, "")
    about = execution.about_exec(request, command, "")
    if faults.take("no_handshake", **about):
        await asyncio.Event().wait()
    socket = await SpdySocket.accept(request)
    await execution.converse(request, socket, command, faults, about)
    return web.Response()  # to nobody: the connection is closed


def _audited(event: Object) -> Audit:
    url = urlsplit(event["requestURI"])
    started = datetime.fromisoformat(event["requestReceivedTimestamp"]).timestamp()
    return Audit(
        event["user"].get("username", ""), (event.get("impersonatedUser") or {}).get("username", ""),
        event["verb"], unquote(url.path), url.query, event.get("userAgent", ""), started,
        (event.get("responseStatus") or {}).get("code", 0),
    )  # fmt: skip


def free_port() -> int:
    """Return a port of 127.0.0.1 that nothing listens on now."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def _answers(url: str, context: ssl.SSLContext | None = None) -> bool:
    with contextlib.suppress(OSError), urllib.request.urlopen(url, context=context, timeout=5) as response:
        return bool(response.status == 200)
    return False
