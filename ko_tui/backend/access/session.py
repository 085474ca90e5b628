"""Open a live or saved cluster."""

from copy import copy
from pathlib import Path
from typing import cast

from msgspec.structs import replace

from ko_tui.backend.access.cluster.audit import AuditLog
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube.kubeconfig import Impersonation
from ko_tui.backend.access.kube.overrides import Overrides
from ko_tui.backend.access.source import Source
from ko_tui.util.login import LoginTerminal
lazy from ko_tui.backend.access.cluster.remote_central import RemoteCentralSource
lazy from ko_tui.backend.access.kube.client import open_live
lazy from ko_tui.backend.access.snapshot.source import demo_path, open_snapshot
lazy from ko_tui.config import ConfigError, config_path, load


def open_session(options: SessionOptions) -> Cluster:
    """Open a live or saved cluster with the guard and the audit log that the options select.

    Raises UsageError for a bad kubeconfig, context or file. No request is sent yet, but in a shell the credentials
    are loaded, which may raise LoginError.
    """
    session = _open_one(options)
    session.earlier_snapshots = [_open_one(SessionOptions(snapshot=file)) for file in options.history]
    return session


def read_only_view(cluster: Cluster, namespace: str = "") -> Cluster:
    """Return an open cluster for one query: with the same connections and cache, but without write access.

    ``namespace`` replaces that of ``-n``. What the query sets on the view, such as contents that were read ahead, does
    not stay on the cluster. The view is not closed.
    """
    options = cluster.options
    mode = "read-only" if options.mode == "allow-write" else options.mode
    view = copy(cluster)
    view.pool = cluster.pool
    view.options = replace(options, mode=mode, namespace=namespace or options.namespace, is_long_lived=False)
    view.runner = cluster.runner.read_only()
    return view


def _open_one(options: SessionOptions) -> Cluster:
    if options.snapshot or options.demo:
        return Cluster(open_snapshot(options.snapshot or demo_path(), *options.more_files), options)
    source = _open_context(options, options.context, options.overrides)
    if central := options.central_context or _configured_central(source.info.label, options.config):
        options = replace(options, central_context=central)
        source = cast(
            "Source",
            RemoteCentralSource(
                source, _open_context(options, central, Overrides()), options.central_namespace
            ),
        )
    return Cluster(source, options, audit=AuditLog(source.info))


def _open_context(options: SessionOptions, context: str, overrides: Overrides) -> Source:
    extra: dict[str, tuple[str, ...]] = {}
    for key, _, value in (pair.partition("=") for pair in options.as_user_extra):
        extra[key] = (*extra.get(key, ()), value)
    impersonation = Impersonation(options.as_user, options.as_groups, options.as_uid, extra)
    source = open_live(
        options.kubeconfig or None,
        context or None,
        impersonation,
        overrides=overrides,
        kuberc=options.kuberc,
        request_timeout=options.request_timeout,
    )
    if LoginTerminal.current and not LoginTerminal.current.has_screen:
        source.log_in()  # before any time limit starts
    return source


def _configured_central(context: str, file: str) -> str:
    """Return the context of ovn-central that a configuration file names for a context; "" for none."""
    path = Path(file) if file else config_path()
    try:
        return load(path).central_contexts.get(context, "") if path.exists() else ""
    except ConfigError:  # the screen reports it; a command needs no other setting
        return ""
