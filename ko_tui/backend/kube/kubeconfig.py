"""Kubeconfig as kubectl reads it: which files, how they merge, and what a context stands for.

Order: ``--kubeconfig``, then every file of ``$KUBECONFIG``, then ``~/.kube/config``, then the service account of
the pod that we run in. In a merge the first file that names a cluster, user or context wins, and relative
paths belong to the file that holds them (Kubernetes documentation, "Organizing Cluster Access").
"""

from __future__ import annotations

import base64
import os
from collections.abc import Mapping
from itertools import chain
from pathlib import Path
from typing import Any

from msgspec import Struct, field

from ko_tui.errors import UsageError, reason_of
from ko_tui.i18n import N_, tr

SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
IN_CLUSTER = "in-cluster"


class KubeconfigError(UsageError):
    """The kubeconfig is missing, unreadable or does not hold what was asked for."""

    title = N_("The kubeconfig cannot be used")


class Impersonation(Struct, frozen=True):
    """The user to impersonate: the ``--as`` options, or ``as``, ``as-groups`` ... of a kubeconfig user."""

    user: str
    groups: tuple[str, ...] = ()
    uid: str = ""
    extra: Mapping[str, tuple[str, ...]] = field(default_factory=dict)


class ConfigEntry(Struct, frozen=True):
    """The values of one named entry, and the directory that its relative paths start from."""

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
                tr("{key} {path} cannot be read: {why}.", key=key, path=path, why=reason_of(error))
            ) from None


class ContextConfig(Struct, frozen=True):
    """What a connection needs: the server, its certificate authority, and the user."""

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
    # Files that KUBECONFIG names and that do not exist: kubectl passes over them too.
    missing: tuple[Path, ...] = ()

    def _known(self) -> str:
        gone = ", ".join(map(str, self.missing))
        more = tr(" Files of KUBECONFIG that do not exist: {gone}.", gone=gone) if gone else ""
        return tr(
            "Contexts: {contexts}.{more}",
            contexts=", ".join(self.contexts) or tr("none"),
            more=more,
        )

    def target(self, context: str | None = None, impersonate: Impersonation | None = None) -> ContextConfig:
        """Return the server and user of ``context`` (default: the current one). Raises KubeconfigError."""
        name = context or self.current
        if not name:
            raise KubeconfigError(
                tr("No context is selected."), tr("Name one with --context. {known}", known=self._known())
            )
        section = self.contexts.get(name)
        if section is None:
            raise KubeconfigError(tr("Context {name!r} not found.", name=name), self._known())
        cluster = self.clusters.get(section.text("cluster"))
        if cluster is None or not cluster.text("server"):
            raise KubeconfigError(
                tr(
                    "The context {name!r} names the cluster {value!r}, which has no server.",
                    name=name,
                    value=section.text("cluster"),
                ),
                tr("See kubectl config view."),
            )
        user = self.users.get(section.text("user"), ConfigEntry({}, cluster.base))
        return ContextConfig(
            name,
            section.text("cluster"),
            section.text("user"),
            cluster.text("server").rstrip("/"),
            section.text("namespace") or "default",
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
    merged: dict[str, dict[str, ConfigEntry]] = {"contexts": {}, "clusters": {}, "users": {}}
    current = ""
    missing: list[Path] = []
    for path in _files(kubeconfig, env):
        content = _read(path)
        if content is None:
            if kubeconfig:
                raise KubeconfigError(
                    tr("The file {path} does not exist.", path=path), tr("Check --kubeconfig.")
                )
            missing.append(path)
            continue
        current = current or str(content.get("current-context") or "")
        for kind, into in merged.items():
            for name, section in _entries(content, kind, path):
                into.setdefault(name, section)
    if not merged["contexts"] and not kubeconfig and (pod := in_cluster(env)) is not None:
        return pod
    if not any(merged.values()):
        where = kubeconfig or env.get("KUBECONFIG") or "~/.kube/config"
        raise KubeconfigError(
            tr("No cluster is configured: {where} is missing or empty.", where=where),
            tr("Set --kubeconfig or KUBECONFIG, or try the demo with --demo."),
        )
    return Kubeconfig(merged["contexts"], merged["clusters"], merged["users"], current, tuple(missing))


def in_cluster(env: Mapping[str, str], account: Path = SERVICE_ACCOUNT) -> Kubeconfig | None:
    """Return the service account of the pod that ko-tui runs in; None outside a pod."""
    host = env.get("KUBERNETES_SERVICE_HOST")
    port = env.get("KUBERNETES_SERVICE_PORT")
    if not host or not port or not (account / "token").exists():
        return None
    shown = f"[{host}]" if ":" in host else host
    namespace = "default"
    if (account / "namespace").exists():
        namespace = (account / "namespace").read_text().strip() or namespace
    context = {"cluster": IN_CLUSTER, "user": IN_CLUSTER, "namespace": namespace}
    cluster = {"server": f"https://{shown}:{port}", "certificate-authority": str(account / "ca.crt")}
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
    from ko_tui.util.yaml_reader import YAMLError, read_yaml  # yaml is slow to import

    try:
        text = path.read_text(encoding="utf-8")
    except FileNotFoundError:
        return None
    except (OSError, UnicodeDecodeError) as error:
        raise KubeconfigError(
            tr("{path} cannot be read: {why}.", path=path, why=reason_of(error)),
            tr("Run ko-tui as a user who may read it, or name another with --kubeconfig."),
        ) from None
    try:
        content = next(iter(read_yaml(text, path)), None)
    except YAMLError as error:
        # The problem alone: the context of a YAML error quotes the file, and with it secrets.
        mark = getattr(error, "problem_mark", None)
        where = tr(" (line {line})", line=mark.line + 1) if mark is not None else ""
        raise KubeconfigError(tr("{path} is not valid YAML{where}.", path=path, where=where)) from None
    if content is None:
        return {}
    if not isinstance(content, dict):
        raise KubeconfigError(tr("{path} is not a kubeconfig: it holds no mapping.", path=path))
    return content


def _entries(content: Mapping[str, Any], kind: str, path: Path) -> list[tuple[str, ConfigEntry]]:
    entries = content.get(kind) or []
    if not isinstance(entries, list):
        raise KubeconfigError(tr("{path}: {kind} is not a list.", path=path, kind=kind))
    sections = []
    for entry in entries:
        if not isinstance(entry, dict) or not entry.get("name"):
            raise KubeconfigError(tr("{path}: an entry of {kind} has no name.", path=path, kind=kind))
        values = entry.get(kind.removesuffix("s")) or {}
        if not isinstance(values, dict):
            raise KubeconfigError(
                tr("{path}: {kind} {entry!r} is not a mapping.", path=path, kind=kind, entry=entry["name"])
            )
        sections.append((str(entry["name"]), ConfigEntry(values, path.absolute().parent)))
    return sections


def texts(value: Any, key: str) -> tuple[str, ...]:
    """Return the items of a list in the kubeconfig as text. Raises KubeconfigError for anything else."""
    if not isinstance(value, list | None):
        raise KubeconfigError(tr("{key} is not a list.", key=key))
    return tuple(str(each) for each in value or ())


def _impersonation(user: ConfigEntry, options: Impersonation | None) -> Impersonation | None:
    """Return whom to impersonate: each field from the command line, else from the kubeconfig, as in kubectl."""
    extra = user.values.get("as-user-extra") or {}
    if not isinstance(extra, dict):
        raise KubeconfigError(tr("as-user-extra is not a mapping."))
    options = options or Impersonation("")
    person = Impersonation(
        options.user or user.text("as"),
        options.groups or texts(user.values.get("as-groups"), "as-groups"),
        options.uid or user.text("as-uid"),
        options.extra or {str(k): texts(v, f"as-user-extra {k}") for k, v in extra.items()},
    )
    if not (person.user or person.groups or person.uid or person.extra):
        return None
    if not person.user:
        raise KubeconfigError(
            tr("Groups, a UID or extra fields are to be impersonated, but no user."),
            tr("Name the user with --as."),
        )
    words = [person.user, person.uid, *person.groups, *person.extra, *chain(*person.extra.values())]
    if any(ord(c) < 32 or ord(c) == 127 for c in chain(*words)):
        raise KubeconfigError(tr("A name to impersonate holds a control character."))
    return person
