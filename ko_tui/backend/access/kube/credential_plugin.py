"""Credential plugins: ``users[].user.exec`` of a kubeconfig (Kubernetes reference, "Client Authentication").

The package ``kubernetes`` runs the first login on a terminal. It has no limits, cannot be cancelled, and always takes
the terminal, so every other run is a :class:`PluginProcess`.
"""

import base64
import math
import os
import signal
import sys
from contextlib import redirect_stdout
from datetime import datetime
from pathlib import Path
from typing import Annotated, Any

import msgspec
from kubernetes.config import ConfigException
from kubernetes.config.exec_provider import ExecProvider
from kubernetes.config.kube_config import ConfigNode
from msgspec.structs import replace

from ko_tui.backend.access.kube.api_errors import JSON_ERRORS
from ko_tui.backend.access.kube.credentials import RETRY_S, Credentials
from ko_tui.backend.access.kube.identity import Identity, load_identity
from ko_tui.backend.access.kube.kubeconfig_fields import ClusterEntry, KubeconfigError, Plugin, UserEntry
from ko_tui.backend.access.kube.plugin_process import OUTPUT_LIMIT, STDERR, STDIN, PluginProcess, find_program
from ko_tui.backend.access.source import LoginError
from ko_tui.errors import reason_of
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import convert, json_decoder
from ko_tui.util.login import LoginTerminal
from ko_tui.util.regex import regex

UNATTENDED_S = 30.0
ATTENDED_S = 900.0  # a device code is usually valid for up to 15 minutes
MESSAGE_SHOWN = 500  # characters
_EXTENSION = "client.authentication.k8s.io/exec"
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

    _plugin: Plugin
    timeout: float = UNATTENDED_S
    _has_prompted: bool = False
    _renewed: Identity | None = None  # after a 401
    _renewed_at: float = 0.0

    def renew(self, refused: Identity) -> bool:
        with self._lock:
            if refused is not self.current:
                return True  # the plugin has run since, even if it printed the same token
            never_worked = refused is self._renewed and refused is not self.accepted
            if never_worked and self.clock() < self._renewed_at + RETRY_S:
                return False  # otherwise each request would start another login
            super().renew(refused)
            self._renewed = self.current
            self._renewed_at = self.clock()
            return True

    def _retry_delay(self) -> float:
        return math.inf if self._has_prompted else super()._retry_delay()

    def _obtain(self) -> tuple[Identity, float]:
        status = self._run()
        certificate = base64.b64encode((status.client_certificate_data or "").encode()).decode()
        key = base64.b64encode((status.client_key_data or "").encode()).decode()
        if bool(certificate) != bool(key):
            raise self._error(tr("printed only one of a certificate and its key."))
        if not (status.token or certificate):
            raise self._error(tr("printed neither a token nor a certificate with its key."))
        user = UserEntry(token=status.token or "", client_certificate_data=certificate, client_key_data=key)
        try:
            identity = load_identity(self.config.cluster, user)
        except KubeconfigError as error:  # a LoginError delays the next run of the plugin
            raise LoginError(error.what, error.next_step) from None
        expiry = status.expiration_timestamp
        if expiry is None or expiry.year == 1:  # Go's zero time
            return identity, math.inf
        return identity, expiry.timestamp()

    def _run(self) -> _Status:
        """Run the plugin and return the credentials that it prints. Raises LoginError."""
        plugin = self._plugin
        terminal = LoginTerminal.current
        is_interactive = terminal is not None and os.isatty(STDIN) and plugin.interactive_mode != "Never"
        if plugin.interactive_mode == "Always" and not is_interactive:
            raise self._error(
                tr("needs a terminal (interactiveMode: Always), and cannot prompt here."),
                tr("To log in, start ko-tui again from a shell."),
            )
        is_first_on_terminal = self.current is None and is_interactive and os.isatty(STDERR)
        try:
            provider = _exec_provider(plugin, self.config.cluster)
            if terminal and not terminal.has_screen and is_first_on_terminal:
                return self._run_by_package(provider, terminal)
            return self._run_with_limits(provider, terminal, is_interactive=is_interactive)
        except (ConfigException, *JSON_ERRORS, TypeError) as error:
            reason = reason_of(error).removeprefix("exec: ")
            raise self._error(tr("printed an invalid ExecCredential: {error}.", error=reason)) from None
        except (OSError, ValueError) as error:
            raise self._error(
                tr(
                    "cannot be started: {reason} ({command}).",
                    reason=reason_of(error),
                    command=plugin.command,
                ),
                plugin.install_hint.strip() or tr("Install it, or correct exec.command in the kubeconfig."),
            ) from None

    def _run_by_package(self, provider: ExecProvider, terminal: LoginTerminal) -> _Status:
        printed = []
        try:
            # The package shows prompts and login URLs only if standard output is a terminal, so not before a pipe.
            with redirect_stdout(sys.stderr):
                terminal.lend(lambda: printed.append(provider.run()))
        except AttributeError:  # kubernetes 37 raises this if a plugin fails on a terminal
            raise self._error(tr("exited with an error.")) from None
        return convert(printed[0], _Status)

    def _run_with_limits(
        self, provider: ExecProvider, terminal: LoginTerminal | None, *, is_interactive: bool
    ) -> _Status:
        seconds = self.timeout if terminal is None else ATTENDED_S
        process = PluginProcess(provider.args, seconds, self._closed, is_interactive=is_interactive)
        process.run(_environment(provider, is_interactive=is_interactive), terminal)
        self._has_prompted = process.has_prompted
        if process.status != 0:
            raise self._error(_describe_failure(process, seconds))
        credential = json_decoder(_ExecCredential).decode(process.stdout)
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
                user_name=self.config.user_name,
                problem=problem,
            ),
            next_step or _login_advice(),
            title=tr("The login has expired") if self.current else "",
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


def _exec_provider(plugin: Plugin, cluster: ClusterEntry) -> ExecProvider:
    """Return the package's runner, which has the arguments and the environment. Raises FileNotFoundError."""
    fields = msgspec.to_builtins(replace(plugin, command=find_program(plugin.command)))
    settings = next((entry.extension for entry in cluster.extensions if entry.name == _EXTENSION), None)
    info = msgspec.to_builtins(replace(cluster, extensions=[])) | {"config": msgspec.to_builtins(settings)}
    return ExecProvider(ConfigNode("exec", fields), None, ConfigNode("cluster", info))


def _environment(provider: ExecProvider, *, is_interactive: bool) -> dict[str, str]:
    spec: dict[str, Any] = {"interactive": is_interactive}
    if provider.cluster:
        spec["cluster"] = provider.cluster.value
    request = {"kind": "ExecCredential", "apiVersion": provider.api_version, "spec": spec}
    return {**provider.env, "KUBERNETES_EXEC_INFO": msgspec.json.encode(request).decode()}
