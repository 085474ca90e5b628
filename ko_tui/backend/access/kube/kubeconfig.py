"""Read and merge kubeconfig files as kubectl does.

The order is ``--kubeconfig``, every file of ``$KUBECONFIG``, ``~/.kube/config``, and then the service account of the
pod that ko-tui runs in. The first file that defines a cluster, user or context wins. Paths are relative to the file
that contains them (Kubernetes documentation, "Organizing Cluster Access").
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from itertools import chain
from pathlib import Path
from typing import TypeVar

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.kube.kubeconfig_fields import (
    ClusterEntry,
    ConfigFile,
    ContextEntry,
    KubeconfigError,
    UserEntry,
)
from ko_tui.i18n import tr
from ko_tui.util.login import kubeconfig_paths

EntryT = TypeVar("EntryT", bound=Struct)

SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
IN_CLUSTER = "in-cluster"


class Impersonation(Struct, frozen=True):
    """The user to impersonate: the ``--as`` options, or ``as``, ``as-groups`` ... of a kubeconfig user."""

    user: str
    groups: tuple[str, ...] = ()
    uid: str = ""
    extra: Mapping[str, tuple[str, ...]] = field(default_factory=dict)


class ContextConfig(Struct, frozen=True):
    """The settings of one context, with absolute paths. ``user_file`` is the file that defines the user."""

    context: str
    cluster_name: str
    user_name: str
    namespace: str
    cluster: ClusterEntry
    user: UserEntry
    impersonate: Impersonation | None = None
    user_file: Path = Path()


class Kubeconfig(Struct):
    """The merged configuration."""

    contexts: dict[str, ContextEntry] = {}
    clusters: dict[str, ClusterEntry] = {}
    users: dict[str, UserEntry] = {}
    current: str = ""
    user_files: dict[str, Path] = {}
    missing: list[Path] = []  # files of KUBECONFIG that do not exist; kubectl ignores them too

    def add(self, file: ConfigFile, path: Path) -> None:
        """Add the entries of a file that no earlier one has."""
        self.current = self.current or file.current_context
        for context in file.contexts:
            self.contexts.setdefault(context.name, context.context)
        for cluster in file.clusters:
            self.clusters.setdefault(cluster.name, _resolve(cluster.cluster, path, "certificate_authority"))
        for user in file.users:
            self.users.setdefault(user.name, _resolve_user(user.user, path))
            self.user_files.setdefault(user.name, path)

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
        cluster = self.clusters.get(entry.cluster)
        if cluster is None or not cluster.server:
            raise KubeconfigError(
                tr(
                    "The context {name!r} refers to the cluster {cluster!r}, which has no server.",
                    name=name,
                    cluster=entry.cluster,
                ),
                tr("See kubectl config view."),
            )
        user = self.users.get(entry.user, UserEntry())
        if mistake := next(chain(cluster.mistakes(), user.mistakes()), ""):
            raise KubeconfigError(tr("Context {name!r}: {mistake}", name=name, mistake=mistake))
        return ContextConfig(
            name,
            entry.cluster,
            entry.user,
            entry.namespace or "default",
            cluster,
            user,
            _impersonation(user, impersonate),
            self.user_files.get(entry.user, Path()),
        )


def load_kubeconfig(
    kubeconfig: str | None = None, environment: Mapping[str, str] | None = None
) -> Kubeconfig:
    """Read and merge the files that kubectl would. Raises KubeconfigError.

    Without any file, and inside a pod, the result describes the pod's service account.
    """
    env = os.environ if environment is None else environment
    merged = _merge(kubeconfig_paths(kubeconfig, env))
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
    from ko_tui.backend.access.kube.kubeconfig_file import read_config  # yaml is slow to import

    merged = Kubeconfig()
    for path in paths:
        if file := read_config(path):
            merged.add(file, path.absolute())
        else:
            merged.missing.append(path)
    return merged


def _resolve(entry: EntryT, file: Path, *fields: str) -> EntryT:
    """Return an entry with absolute paths in some of its fields."""
    paths = {name: getattr(entry, name) for name in fields}
    return replace(
        entry, **{name: os.path.normpath(file.parent / path) for name, path in paths.items() if path}
    )


def _resolve_user(user: UserEntry, file: Path) -> UserEntry:
    if user.plugin and os.sep in user.plugin.command:
        user = replace(user, plugin=_resolve(user.plugin, file, "command"))
    return _resolve(user, file, "client_certificate", "client_key", "token_file")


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
    return Kubeconfig(
        {IN_CLUSTER: ContextEntry(IN_CLUSTER, IN_CLUSTER, env.get("POD_NAMESPACE") or namespace)},
        {IN_CLUSTER: ClusterEntry(f"https://{host}:{port}", certificate_authority=str(account / "ca.crt"))},
        {IN_CLUSTER: UserEntry(token_file=str(account / "token"))},
        IN_CLUSTER,
    )


def _impersonation(user: UserEntry, options: Impersonation | None) -> Impersonation | None:
    """Return whom to impersonate. As in kubectl, each field comes from the command line, else from the kubeconfig."""
    options = options or Impersonation("")
    impersonation = Impersonation(
        options.user or user.as_user,
        options.groups or user.as_groups,
        options.uid or user.as_uid,
        options.extra or user.as_user_extra,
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
