"""Explain a text with the names of a cluster's objects."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.explain.destinations import with_destinations
from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.commands.explain.text import ExplainContext, explain_text
from ko_tui.backend.model.flows.text_names import resolve_names
from ko_tui.ovn.versions import OvnVersion


def explain_with_names(cluster: Cluster, text: str, *, version: OvnVersion | None = None) -> ExplainResult:
    """Explain the outputs in a text. ``version`` overrides the cluster's OVN release."""
    cluster_version, names, objects = resolve_names(cluster, text)
    result = explain_text(text, ExplainContext(version or cluster_version, names, objects))
    return with_destinations(result, text)
