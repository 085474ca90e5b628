"""Report a wrong source and a wrong destination in one error."""

from collections.abc import Iterator
from contextlib import contextmanager

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import UnknownNameError
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, TraceRequest
from ko_tui.errors import KoError
from ko_tui.texts.i18n import join

_SENTENCE_ENDS = (".", "?", "\N{IDEOGRAPHIC FULL STOP}", "\N{FULLWIDTH QUESTION MARK}")


@contextmanager
def reporting_both_names(cluster: Cluster, request: TraceRequest) -> Iterator[None]:
    """Replace an UnknownNameError by one that corrects both ends of a request, if neither exists."""
    try:
        yield
    except UnknownNameError as error:
        source = request.source != EVERY_SOURCE and _name_error(cluster, request.source, request.namespace)
        destination = source and _name_error(cluster, request.destination, request.namespace)
        if not source or not destination or request.source == request.destination:
            raise
        problems = join(" ", (source.what, destination.what))
        advice = dict.fromkeys(filter(None, (source.next_step, destination.next_step)))
        sentences = [text for text in advice if text.endswith(_SENTENCE_ENDS)]
        commands = [text for text in advice if text not in sentences]  # nothing may follow a command
        raise UnknownNameError(problems, join(" ", sentences + commands[:1])) from error


def _name_error(cluster: Cluster, name: str, namespace: str) -> UnknownNameError | None:
    try:
        find_endpoint(cluster, name, namespace, prefer_service=True)
    except KoError as error:
        return error if isinstance(error, UnknownNameError) else None
    return None
