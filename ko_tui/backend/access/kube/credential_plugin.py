"""Credential plugins: ``users[].user.exec`` of a kubeconfig (Kubernetes reference, "Client Authentication")."""

from __future__ import annotations

import math
import os
import signal
from datetime import datetime
from pathlib import Path
from typing import Annotated, Any

import msgspec

from ko_tui.backend.access.kube.credentials import RETRY_S, Credentials
from ko_tui.backend.access.kube.identity import Identity, bearer
from ko_tui.backend.access.kube.kubeconfig import ContextConfig
from ko_tui.backend.access.kube.kubeconfig_fields import PLUGIN_API, ClusterEntry, Plugin
from ko_tui.backend.access.kube.plugin_process import OUTPUT_LIMIT, STDIN, PluginProcess
from ko_tui.backend.access.source import LoginError
from ko_tui.errors import UsageError, reason_of
from ko_tui.i18n import tr
from ko_tui.util.decoders import convert
from ko_tui.util.go_yaml import GoLoader
from ko_tui.util.login import LoginTerminal
from ko_tui.util.regex import regex
from ko_tui.util.yaml_reader import YAMLError, read_yaml

UNATTENDED_S = 30.0
ATTENDED_S = 900.0  # a device code is usually valid for up to 15 minutes
MESSAGE_SHOWN = 500  # characters
_CONTROL_SEQUENCE = regex(r"\x1b\[[0-9;?]*[A-Za-z]")


class _Status(msgspec.Struct, rename="camel"):
    token: str | None = None
    client_certificate_data: str | None = None
    client_key_data: str | None = None
    expiration_timestamp: Annotated[datetime, msgspec.Meta(tz=True)] | None = None


class _ExecCredential(msgspec.Struct, rename="camel"):
    api_version: str
    status: _Status
    kind: str = "ExecCredential"


class PluginCredentials(Credentials, eq=False):
    """Credentials from a plugin, cached until they expire. ``timeout`` applies where no user can log in."""

    _config: ContextConfig
    _plugin: Plugin
    timeout: float = UNATTENDED_S
    _has_prompted: bool = False
    _renewed: Identity | None = None  # after a 401
    _renewed_at: float = 0.0

    def renew(self, refused: Identity) -> bool:
        with self._lock:
            if refused is not self._identity:
                return True  # the plugin has run since, even if it printed the same token
            never_worked = refused is self._renewed and refused is not self.accepted
            if never_worked and self.clock() < self._renewed_at + RETRY_S:
                return False  # otherwise each request would start another login
            super().renew(refused)
            self._renewed = self._identity
            self._renewed_at = self.clock()
            return True

    def _retry_delay(self) -> float:
        return math.inf if self._has_prompted else super()._retry_delay()

    def _obtain(self) -> tuple[Identity, float]:
        status = self._parse_status(self._run())
        certificate = (status.client_certificate_data or "").encode()
        key = (status.client_key_data or "").encode()
        if bool(certificate) != bool(key):
            raise self._error(tr("printed only one of a certificate and its key."))
        if not (status.token or certificate):
            raise self._error(tr("printed neither a token nor a certificate with its key."))
        expiry = status.expiration_timestamp
        identity = Identity(bearer(status.token or ""), certificate, key)
        if expiry is None or expiry.year == 1:  # Go's zero time
            return identity, math.inf
        return identity, expiry.timestamp()

    def _run(self) -> bytes:
        """Run the plugin and return its standard output."""
        plugin = self._plugin
        terminal = LoginTerminal.current
        is_interactive = terminal is not None and os.isatty(STDIN) and plugin.interactive_mode != "Never"
        if plugin.interactive_mode == "Always" and not is_interactive:
            raise self._error(
                tr("needs a terminal (interactiveMode: Always), and cannot prompt here."),
                tr("To log in, start ko-tui again from a shell."),
            )
        seconds = self.timeout if terminal is None else ATTENDED_S
        process = PluginProcess(
            (plugin.command, *plugin.args), seconds, self._closed, is_interactive=is_interactive
        )
        try:
            process.run(self._environment(is_interactive=is_interactive), terminal)
        except (OSError, ValueError) as error:
            raise self._error(
                tr(
                    "cannot be started: {reason} ({command}).",
                    reason=reason_of(error),
                    command=plugin.command,
                ),
                plugin.install_hint.strip() or tr("Install it, or correct exec.command in the kubeconfig."),
            ) from None
        self._has_prompted = process.has_prompted
        if process.status != 0:
            raise self._error(_describe_failure(process, seconds))
        return bytes(process.stdout)

    def _environment(self, *, is_interactive: bool) -> dict[str, str]:
        spec: dict[str, Any] = {"interactive": is_interactive}
        if self._plugin.provide_cluster_info:
            spec["cluster"] = _cluster_info(self._config.cluster)
        request = {"kind": "ExecCredential", "apiVersion": self._plugin.api_version, "spec": spec}
        variables = {variable.name: variable.value for variable in self._plugin.env}
        return {**os.environ, **variables, "KUBERNETES_EXEC_INFO": msgspec.json.encode(request).decode()}

    def _parse_status(self, output: bytes) -> _Status:
        """Return the status of the ExecCredential that the plugin printed, as JSON or YAML."""
        try:
            document = next(iter(read_yaml(output.strip(), "", GoLoader)), None)
            credential = convert(document, _ExecCredential)
        except msgspec.ValidationError as error:
            raise self._error(tr("printed an invalid ExecCredential: {error}.", error=error)) from None
        except (YAMLError, UsageError):
            raise self._error(tr("did not print an ExecCredential.")) from None
        if (credential.kind, credential.api_version) != ("ExecCredential", self._plugin.api_version):
            raise self._error(
                tr(
                    "printed {kind} of {api_version} where ExecCredential of {version} was expected.",
                    kind=credential.kind,
                    api_version=credential.api_version,
                    version=self._plugin.api_version,
                )
            )
        return credential.status

    def _error(self, problem: str, next_step: str = "") -> LoginError:
        return LoginError(
            tr(
                "The credential plugin {name} of user {user_name!r} {problem}",
                name=Path(self._plugin.command).name,
                user_name=self._config.user_name,
                problem=problem,
            ),
            next_step or _login_advice(),
            title=tr("The login has expired") if self._identity else "",
        )


def _login_advice() -> str:
    terminal = LoginTerminal.current
    if terminal is None:
        return tr("Log in with kubectl in another terminal, or start ko-tui again.")
    if terminal.has_screen:
        return tr("Refresh or try again to log in.")
    return tr("Run kubectl get --raw /version with the same kubeconfig to see its error.")


def _describe_failure(process: PluginProcess, seconds: float) -> str:
    if process.exceeds_limit:
        return tr("printed more than {limit} MiB.", limit=OUTPUT_LIMIT >> 20)
    if process.status in (-signal.SIGINT, 128 + signal.SIGINT):
        return tr("was cancelled.")
    if process.status is None:
        ending = tr("did not finish within {limit:g} s", limit=seconds)
    else:
        ending = tr("exited with status {code}", code=process.status)
    text = _CONTROL_SEQUENCE.sub("", process.messages.decode("utf-8", "replace"))
    if process.has_prompted:
        text = text.strip().rpartition("\n")[2]  # the user has seen the rest
    message = " ".join(text.split())[-MESSAGE_SHOWN:].rstrip(".:")
    return f"{ending}: {message}." if message else f"{ending}."


def _cluster_info(cluster: ClusterEntry) -> dict[str, Any]:
    """Return ``spec.cluster`` of an ExecCredential."""
    info = {
        "server": cluster.server,
        "tls-server-name": cluster.tls_server_name,
        "insecure-skip-tls-verify": cluster.insecure_skip_tls_verify,
        "certificate-authority-data": bytes(cluster.authority()),
        "proxy-url": cluster.proxy_url,
        "disable-compression": cluster.disable_compression,
    }
    settings = (entry.extension for entry in cluster.extensions if entry.name == f"{PLUGIN_API}/exec")
    return {name: value for name, value in info.items() if value} | {"config": next(settings, None)}
