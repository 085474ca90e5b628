"""Find the whole name for a name as a screen prints it."""

from collections.abc import Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import NODES, PODS, SERVICES, Resource, UnknownNameError
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import abbreviate, tr
from ko_tui.util.short_names import is_shortened, matching_names
from ko_tui.util.suggestions import did_you_mean

_MAX_LISTED = 5


def whole_name(cluster: Cluster, resource: Resource, text: str) -> str:
    """Return the name of the node, subnet or other object that a text stands for; the text itself if there is none.

    Raises UsageError if there are several.
    """
    if not is_shortened(text) and read_or(None, cluster.source.get, resource, "", text):
        return text
    names = [item.name for item in read_or((), cluster.objects, resource)]
    return _only(cluster, text, matching_names(text.removeprefix("node/"), names)) or text


def unshortened_key(cluster: Cluster, text: str) -> str:
    """Return the key of the endpoint whose name has an ellipsis. Raises UsageError and UnknownNameError."""
    name = text.removeprefix("pod/")
    namespace = "" if "/" in name else cluster.options.namespace
    endpoints = [
        end for end in cluster.inventory().endpoints if not namespace or end.namespace in ("", namespace)
    ]
    forms = {end.key: (end.short_name, end.title, end.display_key) for end in endpoints}
    matches = set(matching_names(name, (form for each in forms.values() for form in each)))
    if key := _only(cluster, text, [key for key, each in forms.items() if matches.intersection(each)]):
        return key
    raise UnknownNameError(tr("No pod or Service is named {name!r}.", name=text))


def key_elsewhere(cluster: Cluster, name: str) -> str:
    """Return the key for a short name of a node, or without -n for a pod or Service of any namespace; else ""."""
    nodes = matching_names(name, (node.name for node in read_or((), cluster.objects, NODES)))
    keys = [f"node/{node}" for node in nodes]
    if not cluster.options.namespace and "." not in name:
        selector = f"metadata.name={name}"
        keys += (pod.key for pod in read_or((), cluster.objects, PODS, field_selector=selector))
        keys += (
            f"svc/{item.key}" for item in read_or((), cluster.objects, SERVICES, field_selector=selector)
        )
    return _only(cluster, name, keys)


def _only(cluster: Cluster, text: str, names: Sequence[str]) -> str:
    """Return the only name, or "". Raises UsageError for several, and in a command that may write."""
    if len(names) > 1:
        raise UsageError(
            tr("{name} matches {count} names.", name=text, count=len(names)),
            tr("Choose one: {keys}.", keys=abbreviate(names, _MAX_LISTED)),
        )
    may_write = cluster.options.mode == "allow-write" and not cluster.options.is_long_lived
    if names and names[0] != text and may_write:
        raise UsageError(tr("--allow-write needs the whole name: {name}.", name=text), did_you_mean(names[0]))
    return "".join(names)
