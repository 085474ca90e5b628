"""Select endpoints by a regular expression and a namespace, as the options of commands do."""

from __future__ import annotations

import re
from collections.abc import Callable

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.errors import UsageError
from ko_tui.i18n import tr


def compile_pattern(option: str, text: str) -> re.Pattern[str]:
    """Return the regular expression that was given for an option. Raises UsageError."""
    try:
        return re.compile(text)
    except re.error as error:
        raise UsageError(
            tr(
                "{option} {text!r} is not a valid expression: {error}.", option=option, text=text, error=error
            ),
            tr("Try {option} '^prod/'.", option=option),
        ) from error


def endpoint_filter(names: re.Pattern[str], namespace: str) -> Callable[[Endpoint], bool]:
    """Return a test for endpoints whose key matches, in ``namespace`` unless that is ""."""
    return lambda endpoint: namespace in ("", endpoint.namespace) and bool(names.search(endpoint.key))
