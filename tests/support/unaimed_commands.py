"""Find the commands in an output that would run on the reader's current context. This shares no code with ko-tui."""

import re

from ko_tui.command_list import QUERIES

_KUBECTL_VERBS = (
    "annotate|api-resources|apply|attach|auth|cordon|cp|create|debug|delete|describe|drain|edit|events|exec|expose|"
    "get|label|logs|patch|port-forward|replace|rollout|run|scale|set|taint|top|uncordon|wait"
)
_UNAIMED = re.compile(
    rf"(?<![\w/-])(?:kubectl (?:-n \S+ )?(?:{_KUBECTL_VERBS}) "
    rf"|ko-tui (?:--allow-write |-n \S+ )*(?:{'|'.join(QUERIES)})(?![\w-])).{{0,40}}"
)


def unaimed_commands(output: str) -> list[str]:
    """Return the start of each command without a cluster, also if the output wraps it."""
    return _UNAIMED.findall(" ".join(output.split()))
