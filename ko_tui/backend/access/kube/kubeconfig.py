"""Read and merge kubeconfig files as kubectl does.

The order is ``--kubeconfig``, every file of ``$KUBECONFIG``, ``~/.kube/config``, and then the service account of the
pod that ko-tui runs in. The first file that defines a cluster, user or context wins. Paths are relative to the file
that contains them (Kubernetes documentation, "Organizing Cluster Access").

``kubernetes.config`` does not read the files: it takes the current context from the last one, so it could open another
cluster than kubectl does, and it ignores impersonation. It provides the tokens, in ``credentials.py``.
"""

from __future__ import annotations

import base64
import os
from collections.abc import Iterable, Mapping
from itertools import chain
from pathlib import Path
from typing import Any

from msgspec import Struct, field

from ko_tui.errors import UsageError, reason_of
from ko_tui.i18n import N_, tr

SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
IN_CLUSTER = "in-cluster"


class KubeconfigError(UsageError):
    """The kubeconfig is missing, unreadable or lacks a required entry."""

    title = N_("The kubeconfig cannot be used")


class Impersonation(Struct, frozen=True):
    """The user to impersonate: the ``--as`` options, or ``as``, ``as-groups`` ... of a kubeconfig user."""

    user: str
    groups: tuple[str, ...] = ()
    uid: str = ""
    extra: Mapping[str, tuple[str, ...]] = field(default_factory=dict)


class ConfigEntry(Struct, frozen=True):
    """The values of one named entry, and the base directory of its relative paths."""

    values: Mapping[str, Any]
    base: Path

    def text(self, key: str) -> str:
        value = self.values.get(key)
        return "" if value is None else str(value)

    def path(self, key: str) -> Path | None:
        name = self.text(key)
        try:
            return self.base / Path(name).expanduser() if name else None
        except RuntimeError:
            raise KubeconfigError(tr("{key} {name}: no such user.", key=key, name=name)) from None

    def content(self, key: str) -> bytes:
        """Return the value of ``<key>-data``, else the content of the file ``<key>``; b"" when neither is set."""
        inline = self.text(f"{key}-data")
        if inline:
            try:
                return base64.b64decode(inline, validate=False)
            except ValueError as error:
                raise KubeconfigError(
                    tr("{key}-data is not base64: {error}.", key=key, error=error)
                ) from None
        path = self.path(key)
        if path is None:
            return b""
        try:
            return path.read_bytes()
        except (OSError, ValueError) as error:
            raise KubeconfigError(
                tr("{key} {path} cannot be read: {reason}.", key=key, path=path, reason=reason_of(error))
            ) from None


class ContextConfig(Struct, frozen=True):
    """The settings of one context: the server, its certificate authority, and the user."""

    context: str
    cluster_name: str
    user_name: str
    server: str
    namespace: str
    cluster: ConfigEntry
    user: ConfigEntry
    impersonate: Impersonation | None = None

    @property
    def insecure(self) -> bool:
        return bool(self.cluster.values.get("insecure-skip-tls-verify"))

    @property
    def tls_server_name(self) -> str:
        return self.cluster.text("tls-server-name")

    @property
    def proxy_url(self) -> str:
        return self.cluster.text("proxy-url")

    @property
    def compression(self) -> bool:
        return not self.cluster.values.get("disable-compression")


class Kubeconfig(Struct, frozen=True):
    """The merged configuration."""

    contexts: Mapping[str, ConfigEntry]
    clusters: Mapping[str, ConfigEntry]
    users: Mapping[str, ConfigEntry]
    current: str
    # Files of KUBECONFIG that do not exist. kubectl ignores them too.
    missing: tuple[Path, ...] = ()

    def _describe_contexts(self) -> str:
        note = ""
        if self.missing:
            note = tr(
                " Files in KUBECONFIG that do not exist: {files}.", files=", ".join(map(str, self.missing))
            )
        return tr("Contexts: {contexts}.{note}", contexts=", ".join(self.contexts) or tr("none"), note=note)

    def target(self, context: str | None = None, impersonate: Impersonation | None = None) -> ContextConfig:
        """Return the server and user of ``context`` (default: the current one). Raises KubeconfigError."""
        name = context or self.current
        if not name:
            raise KubeconfigError(
                tr("No context is selected."),
                tr("Select one with --context. {contexts}", contexts=self._describe_contexts()),
            )
        entry = self.contexts.get(name)
        if entry is None:
            raise KubeconfigError(tr("Context {name!r} not found.", name=name), self._describe_contexts())
        cluster = self.clusters.get(entry.text("cluster"))
        if cluster is None or not cluster.text("server"):
            raise KubeconfigError(
                tr(
                    "The context {name!r} refers to the cluster {cluster!r}, which has no server.",
                    name=name,
                    cluster=entry.text("cluster"),
                ),
                tr("See kubectl config view."),
            )
        user = self.users.get(entry.text("user"), ConfigEntry({}, cluster.base))
        return ContextConfig(
            name,
            entry.text("cluster"),
            entry.text("user"),
            cluster.text("server").rstrip("/"),
            entry.text("namespace") or "default",
            cluster,
            user,
            _impersonation(user, impersonate),
        )


def load_kubeconfig(
    kubeconfig: str | None = None, environment: Mapping[str, str] | None = None
) -> Kubeconfig:
    """Read and merge the files that kubectl would. Raises KubeconfigError.

    Without any file, and inside a pod, the result describes the pod's service account.
    """
    env = os.environ if environment is None else environment
    merged = _merge(_files(kubeconfig, env))
    if kubeconfig and merged.missing:
        raise KubeconfigError(
            tr("The file {path} does not exist.", path=merged.missing[0]), tr("Check --kubeconfig.")
        )
    if not merged.contexts and not kubeconfig and (service_account := in_cluster(env)):
        return service_account
    if not any((merged.contexts, merged.clusters, merged.users)):
        files = kubeconfig or env.get("KUBECONFIG") or "~/.kube/config"
        raise KubeconfigError(
            tr("No cluster is configured: {files} is missing or empty.", files=files),
            tr("Set --kubeconfig or KUBECONFIG, or try the demo with --demo."),
        )
    return merged


def _merge(paths: Iterable[Path]) -> Kubeconfig:
    entries: dict[str, dict[str, ConfigEntry]] = {"contexts": {}, "clusters": {}, "users": {}}
    current = ""
    missing = []
    for path in paths:
        content = _read(path)
        if content is None:
            missing.append(path)
            continue
        current = current or str(content.get("current-context") or "")
        for kind, by_name in entries.items():
            for name, entry in _entries(content, kind, path):
                by_name.setdefault(name, entry)
    return Kubeconfig(entries["contexts"], entries["clusters"], entries["users"], current, tuple(missing))


def in_cluster(env: Mapping[str, str], account: Path = SERVICE_ACCOUNT) -> Kubeconfig | None:
    """Return the service account of the pod that ko-tui runs in; None outside a pod."""
    host = env.get("KUBERNETES_SERVICE_HOST")
    port = env.get("KUBERNETES_SERVICE_PORT")
    if not host or not port or not (account / "token").exists():
        return None
    host = f"[{host}]" if ":" in host else host
    namespace = "default"
    if (account / "namespace").exists():
        namespace = (account / "namespace").read_text().strip() or namespace
    context = {"cluster": IN_CLUSTER, "user": IN_CLUSTER, "namespace": namespace}
    cluster = {"server": f"https://{host}:{port}", "certificate-authority": str(account / "ca.crt")}
    return Kubeconfig(
        {IN_CLUSTER: ConfigEntry(context, account)},
        {IN_CLUSTER: ConfigEntry(cluster, account)},
        {IN_CLUSTER: ConfigEntry({"tokenFile": str(account / "token")}, account)},
        IN_CLUSTER,
    )


def _files(kubeconfig: str | None, env: Mapping[str, str]) -> list[Path]:
    if kubeconfig:
        return [Path(kubeconfig).expanduser()]
    if env.get("KUBECONFIG"):
        names = [name for name in env["KUBECONFIG"].split(os.pathsep) if name]
        return [Path(name) for name in dict.fromkeys(names)]
    home = env.get("HOME")
    return [(Path(home) if home else Path.home()) / ".kube" / "config"]


def _read(path: Path) -> dict[str, Any] | None:
    """Return the content of a file, or None if it does not exist."""
    from ko_tui.util.yaml_reader import YAMLError, read_yaml  # yaml is slow to import

    try:
        text = path.read_text(encoding="utf-8")
    except FileNotFoundError:
        return None
    except (OSError, UnicodeDecodeError) as error:
        raise KubeconfigError(
            tr("{path} cannot be read: {reason}.", path=path, reason=reason_of(error)),
            tr("Run ko-tui as a user who can read it, or specify another file with --kubeconfig."),
        ) from None
    try:
        content = next(iter(read_yaml(text, path)), None)
    except YAMLError as error:
        # Report only the line: the message of a YAML error quotes the file, which contains secrets.
        mark = getattr(error, "problem_mark", None)
        position = tr(" (line {line})", line=mark.line + 1) if mark is not None else ""
        raise KubeconfigError(
            tr("{path} is not valid YAML{position}.", path=path, position=position)
        ) from None
    if content is None:
        return {}
    if not isinstance(content, dict):
        raise KubeconfigError(tr("{path} is not a kubeconfig: it is not a mapping.", path=path))
    return content


def _entries(content: Mapping[str, Any], kind: str, path: Path) -> list[tuple[str, ConfigEntry]]:
    entries = content.get(kind) or []
    if not isinstance(entries, list):
        raise KubeconfigError(tr("{path}: {kind} is not a list.", path=path, kind=kind))
    named_entries = []
    for entry in entries:
        if not isinstance(entry, dict) or not entry.get("name"):
            raise KubeconfigError(tr("{path}: an entry of {kind} has no name.", path=path, kind=kind))
        values = entry.get(kind.removesuffix("s")) or {}
        if not isinstance(values, dict):
            raise KubeconfigError(
                tr("{path}: {kind} {entry!r} is not a mapping.", path=path, kind=kind, entry=entry["name"])
            )
        named_entries.append((str(entry["name"]), ConfigEntry(values, path.absolute().parent)))
    return named_entries


def string_list(value: Any, key: str) -> tuple[str, ...]:
    """Return the items of a list in the kubeconfig as text. Raises KubeconfigError for anything else."""
    if not isinstance(value, list | None):
        raise KubeconfigError(tr("{key} is not a list.", key=key))
    return tuple(str(item) for item in value or ())


def _impersonation(user: ConfigEntry, options: Impersonation | None) -> Impersonation | None:
    """Return whom to impersonate. As in kubectl, each field comes from the command line, else from the kubeconfig."""
    extra = user.values.get("as-user-extra") or {}
    if not isinstance(extra, dict):
        raise KubeconfigError(tr("as-user-extra is not a mapping."))
    options = options or Impersonation("")
    impersonation = Impersonation(
        options.user or user.text("as"),
        options.groups or string_list(user.values.get("as-groups"), "as-groups"),
        options.uid or user.text("as-uid"),
        options.extra
        or {str(key): string_list(value, f"as-user-extra {key}") for key, value in extra.items()},
    )
    if impersonation == Impersonation(""):
        return None
    _check_impersonation(impersonation)
    return impersonation


def _check_impersonation(impersonation: Impersonation) -> None:
    if not impersonation.user:
        raise KubeconfigError(
            tr("Impersonating groups, a UID or extra fields requires a user."),
            tr("Specify the user with --as."),
        )
    extra = impersonation.extra
    names = [impersonation.user, impersonation.uid, *impersonation.groups, *extra, *chain(*extra.values())]
    if any(ord(character) < 32 or ord(character) == 127 for character in chain(*names)):
        raise KubeconfigError(tr("A name to impersonate contains a control character."))
