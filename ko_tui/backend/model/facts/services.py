"""The backends of a load balancer, as a trace names them."""

from collections.abc import Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.errors import UsageError
from ko_tui.ovn.addresses import canonical_text
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_MAX_LISTED = 5
_BACKENDS = regex(r"\bbackends=([^;)]+)")
_LOGICAL_PORT = regex(r'"[^"]*":')  # before each backend of ct_lb_mark_local


def load_balancer_backends(trace: Trace) -> Sequence[str]:
    """Return the backends of the first load balancer in a trace."""
    backends = next(filter(None, map(_BACKENDS.search, trace.actions)), None)
    return split_backends(backends[1]) if backends else []


def split_backends(text: str) -> list[str]:
    """Return the addresses and ports in the argument ``backends`` of an action."""
    return canonical_text(_LOGICAL_PORT.sub("", text)).split(",")


def not_an_endpoint(requested: str, service: Endpoint, endpoints: Sequence[str]) -> UsageError:
    """Return the error for a requested endpoint that a Service does not have."""
    listed = ", ".join(endpoints[:_MAX_LISTED]) + (", …" if len(endpoints) > _MAX_LISTED else "")
    return UsageError(
        tr("{backend} is not an endpoint of {end}.", backend=requested, end=service.key),
        tr("Its endpoints: {endpoints}.", endpoints=listed),
    )
