"""Credential plugins: ``users[].user.exec`` of a kubeconfig.

The official client is not used for them. It lets them take over the terminal, runs several at once, and continues
without credentials when they fail.
"""

from __future__ import annotations

import base64
import json
import math
import os
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import IO, Any

from ko_tui.backend.access.kube.credentials import Credentials, Identity, bearer
from ko_tui.backend.access.kube.kubeconfig import ContextConfig, string_list
from ko_tui.backend.access.source import UnauthorizedError
from ko_tui.i18n import tr

API_GROUP = "client.authentication.k8s.io"
VERSIONS = (f"{API_GROUP}/v1", f"{API_GROUP}/v1beta1")
TIMEOUT_S = 30.0
EXPIRY_MARGIN_S = 10.0
STDERR_SHOWN = 2000  # characters
OUTPUT_LIMIT = 1024 * 1024  # bytes


class PluginCredentials(Credentials, eq=False):
    """Credentials from a plugin, cached until shortly before they expire. Only one plugin runs at a time."""

    _config: ContextConfig
    timeout: float = TIMEOUT_S

    def renew(self, refused: Identity) -> bool:
        super().renew(refused)
        return True

    def _obtain(self) -> tuple[Identity, float]:
        spec = self._checked_spec()
        status = self._parse_status(self._run(spec), spec["apiVersion"])
        return self._identity_of(status), self._expiry_of(status)

    def _checked_spec(self) -> Mapping[str, Any]:
        """Return the user's ``exec`` entry. Raises UnauthorizedError if it is invalid or needs a terminal."""
        spec = self._config.user.values["exec"]
        if not isinstance(spec, dict) or not spec.get("command"):
            raise self._error(tr("has no command."))
        version = str(spec.get("apiVersion") or "")
        if version not in VERSIONS:
            raise self._error(
                tr(
                    "requires apiVersion {version!r}; supported versions: {names}.",
                    version=version,
                    names=" and ".join(VERSIONS),
                )
            )
        mode = str(spec.get("interactiveMode") or "IfAvailable")
        if mode not in ("Never", "IfAvailable", "Always"):
            raise self._error(
                tr(
                    "has the invalid interactiveMode {mode!r}. Use Never, IfAvailable or Always.",
                    mode=mode,
                )
            )
        if mode == "Always":
            raise self._error(
                tr("needs a terminal to prompt for input (interactiveMode: Always), but none is available."),
                tr("Log in with kubectl first, or use a kubeconfig whose plugin can run unattended."),
            )
        return spec

    def _run(self, spec: Mapping[str, Any]) -> bytes:
        """Run the plugin and return its standard output."""
        process = self._start(spec)
        with ThreadPoolExecutor(2) as pool:
            pipes = (process.stdout, process.stderr)
            readers = [pool.submit(_read_limited, pipe, process) for pipe in pipes if pipe]
            ended_in_time = _wait_or_kill(process, readers, self.timeout)
        process.wait()
        if not ended_in_time:
            raise self._error(tr("did not respond within {limit:g} s.", limit=self.timeout))
        stdout, stderr = (reader.result() for reader in readers)
        if max(len(stdout), len(stderr)) > OUTPUT_LIMIT:
            raise self._error(tr("printed more than {limit} MiB.", limit=OUTPUT_LIMIT >> 20))
        if process.returncode != 0:
            message = stderr.decode("utf-8", "replace").strip()[-STDERR_SHOWN:]
            ended = tr("exited with status {code}", code=process.returncode)
            raise self._error(ended + (f": {message}" if message else "."))
        return stdout

    def _start(self, spec: Mapping[str, Any]) -> subprocess.Popen[bytes]:
        command = str(spec["command"])
        if os.sep in command:
            command = str(self._config.user.base / command)
        argv = [command, *string_list(spec.get("args"), "exec.args")]
        environment = self._environment(spec)
        try:
            return subprocess.Popen(
                argv,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                env=environment,
                start_new_session=True,
            )
        except OSError as error:
            raise self._error(
                tr("cannot be started: {reason} ({command}).", reason=error.strerror, command=command),
                str(spec.get("installHint") or "").strip(),
            ) from None
        except ValueError as error:  # a null character in an argument or a variable
            raise self._error(tr("cannot be started: {error}.", error=error)) from None

    def _environment(self, spec: Mapping[str, Any]) -> dict[str, str]:
        environment = dict(os.environ)
        for variable in spec.get("env") or ():
            if not isinstance(variable, dict):
                raise self._error(tr("has an env that is not a list of names and values."))
            environment[str(variable.get("name"))] = str(variable.get("value"))
        info: dict[str, Any] = {"interactive": False}
        if spec.get("provideClusterInfo"):
            info["cluster"] = _cluster_info(self._config)
        request = {"kind": "ExecCredential", "apiVersion": spec["apiVersion"], "spec": info}
        return environment | {"KUBERNETES_EXEC_INFO": json.dumps(request)}

    def _parse_status(self, output: bytes, version: str) -> Mapping[str, Any]:
        """Return the status of the ExecCredential that the plugin printed."""
        try:
            credential = json.loads(output)
            kind = credential["kind"]
            api_version = credential["apiVersion"]
            status = credential.get("status") or {}
        except (ValueError, KeyError, TypeError, RecursionError):
            raise self._error(tr("did not print an ExecCredential.")) from None
        if kind != "ExecCredential" or api_version != version or not isinstance(status, dict):
            raise self._error(
                tr(
                    "printed {kind} of {api_version} where ExecCredential of {version} was expected.",
                    kind=kind,
                    api_version=api_version,
                    version=version,
                )
            )
        return status

    def _identity_of(self, status: Mapping[str, Any]) -> Identity:
        certificate = str(status.get("clientCertificateData") or "").encode()
        key = str(status.get("clientKeyData") or "").encode()
        token = str(status.get("token") or "")
        if not token and not (certificate and key):
            raise self._error(tr("printed neither a token nor a certificate with its key."))
        return Identity(bearer(token), certificate, key)

    def _expiry_of(self, status: Mapping[str, Any]) -> float:
        timestamp = status.get("expirationTimestamp")
        if not timestamp:
            return math.inf
        try:
            return datetime.fromisoformat(str(timestamp)).timestamp() - EXPIRY_MARGIN_S
        except ValueError:
            raise self._error(tr("printed an invalid expiry: {stamp!r}.", stamp=timestamp)) from None

    def _error(self, problem: str, next_step: str = "") -> UnauthorizedError:
        spec = self._config.user.values.get("exec")
        name = Path(str(spec.get("command") or "?")).name if isinstance(spec, dict) else "?"
        return UnauthorizedError(
            tr(
                "The credential plugin {name} of user {user_name!r} {problem}",
                name=name,
                user_name=self._config.user_name,
                problem=problem,
            ),
            next_step or tr("Run kubectl get --raw /version with the same kubeconfig to see its error."),
            title=tr("The credential plugin failed"),
        )


def _cluster_info(config: ContextConfig) -> dict[str, Any]:
    """Return ``spec.cluster`` of an ExecCredential."""
    extensions = (entry for entry in config.cluster.values.get("extensions") or () if isinstance(entry, dict))
    plugin_settings = (
        entry.get("extension") for entry in extensions if entry.get("name") == f"{API_GROUP}/exec"
    )
    info = {
        "server": config.server,
        "tls-server-name": config.tls_server_name,
        "insecure-skip-tls-verify": config.insecure,
        "certificate-authority-data": base64.b64encode(
            config.cluster.content("certificate-authority")
        ).decode(),
        "proxy-url": config.proxy_url,
        "disable-compression": not config.compression,
        "config": next(plugin_settings, None),
    }
    return {name: value for name, value in info.items() if value}


def _read_limited(pipe: IO[bytes], process: subprocess.Popen[bytes]) -> bytes:
    """Return up to OUTPUT_LIMIT + 1 bytes of a pipe. Kill the process if it printed more than the limit."""
    with pipe:
        output = pipe.read(OUTPUT_LIMIT + 1)
    if len(output) > OUTPUT_LIMIT:
        _kill(process)
    return output


def _wait_or_kill(process: subprocess.Popen[bytes], readers: Sequence[Future[bytes]], seconds: float) -> bool:
    """Return whether a process closed its pipes and ended in time. Kill it if it did not, and on Ctrl-C."""
    deadline = time.monotonic() + seconds
    ended = False
    try:
        if not wait(readers, seconds).not_done:
            with suppress(subprocess.TimeoutExpired):
                process.wait(max(0.1, deadline - time.monotonic()))
                ended = True
    finally:
        if not ended:
            _kill(process)
    return ended


def _kill(process: subprocess.Popen[bytes]) -> None:
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
