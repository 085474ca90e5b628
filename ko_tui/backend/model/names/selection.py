"""Select endpoints by name, namespace and labels, as the options of commands do."""

import re
from collections.abc import Callable

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import PODS, UnknownNameError
from ko_tui.backend.model.names.name_suggestions import similar_namespace
from ko_tui.backend.model.names.pod_lookup import workload_pods
from ko_tui.backend.model.names.syntax import parse_resource, with_key_prefix
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr
from ko_tui.util.filters import read_filter
from ko_tui.util.suggestions import did_you_mean


class EmptySelectionError(UnknownNameError):
    """A label selector or field selector matches no pod."""


def check_filter(option: str, text: str) -> None:
    """Raise UsageError if the filter that was given for an option is an invalid regular expression."""
    names = read_filter(text)
    try:
        if names.problem:
            re.compile(names.words)
    except re.error as error:
        raise UsageError(
            tr(
                "{option} {text!r} is not a valid expression: {error}.", option=option, text=text, error=error
            ),
            tr("Try {option} '~^prod/'.", option=option),
        ) from error


def endpoint_filter(names: str, namespace: str) -> Callable[[Endpoint], bool]:
    """Return a test for endpoints whose key passes a filter, in ``namespace`` unless that is ""."""
    matches = read_filter(names).test or bool
    return lambda endpoint: namespace in ("", endpoint.namespace) and bool(matches(endpoint.key))


def pod_filter(
    cluster: Cluster, names: str, namespace: str, selector: str = "", field_selector: str = ""
) -> Callable[[Endpoint], bool]:
    """Return :func:`endpoint_filter` for pods that also match the selectors. ``names`` can be a workload too.

    Raises UnknownNameError if the workload or the selector has no pods.
    """
    tests = [_name_filter(cluster, names, namespace)]
    if selector or field_selector:
        pods = cluster.source.list(
            PODS, namespace=namespace or None, label_selector=selector, field_selector=field_selector
        ).items
        if not pods:
            raise EmptySelectionError(
                tr(
                    "No pods match the selector {selector!r}.",
                    selector=",".join(filter(None, (selector, field_selector))),
                ),
                tr("To list the pods with their labels: kubectl get pods -A -o wide --show-labels"),
            )
        tests.append(_is_among({(pod.namespace, pod.name) for pod in pods}))
    return lambda endpoint: all(test(endpoint) for test in tests)


def empty_namespace(cluster: Cluster, namespace: str) -> UsageError:
    """Return the error for a namespace without pods, with a suggestion."""
    similar = similar_namespace(cluster, namespace)
    advice = (
        tr("Omit -n for all namespaces.") if similar in ("", namespace) else did_you_mean(f"-n {similar}")
    )
    return UsageError(tr("No pods found in namespace {name}.", name=namespace), advice)


def _name_filter(cluster: Cluster, names: str, namespace: str) -> Callable[[Endpoint], bool]:
    if pods := workload_pods(cluster, names, cluster.default_namespace):
        return _is_among({(pod.namespace, pod.name) for pod in pods})
    resource = parse_resource(names, cluster.default_namespace)
    if resource and resource.kind == "Pod":
        return _is_among({(resource.namespace, resource.name)})
    as_typed, by_kind = (endpoint_filter(each, namespace) for each in (names, with_key_prefix(names)))
    return lambda endpoint: as_typed(endpoint) or by_kind(endpoint)  # a namespace can be named like a kind


def _is_among(pods: set[tuple[str, str]]) -> Callable[[Endpoint], bool]:
    return lambda endpoint: endpoint.kind != "service" and (endpoint.namespace, endpoint.name) in pods
