"""``explain --against``: evaluate a match against a packet. Each result is one JSON object."""

import json
from collections.abc import Iterable
from typing import Any

from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.commands.query import Frontend
from ko_tui.errors import UsageError
from ko_tui.ovn.language.match_parser import ExpressionError
from ko_tui.ovn.simulate.clauses import MicroflowError, evaluate
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.i18n import tr


def run_against(match: str | None, microflow: str, version: OvnVersion, frontend: Frontend) -> ExplainResult:
    """Evaluate one match, or each line of standard input if both are ``-``. Raises UsageError."""
    results: Iterable[dict[str, Any]]
    if match == microflow == "-":
        results = (evaluate_line(line, version) for line in frontend.input_lines() if line.strip())
    elif match is None or "-" in (match, microflow):
        raise UsageError(
            tr("--against needs a match."), tr("Specify --match X --against MICROFLOW, or - for both.")
        )
    else:
        results = [_evaluate(match, microflow, version)]
    all_evaluated = True
    for result in results:
        frontend.emit(result)
        all_evaluated = all_evaluated and "error" not in result
    return ExplainResult(ok=all_evaluated)


def evaluate_line(line: str, version: OvnVersion = DEFAULT) -> dict[str, Any]:
    """Return ``{"value", "clauses"}`` or ``{"error"}`` for a JSON object with ``match`` and ``microflow``."""
    try:
        request = json.loads(line)
    except ValueError as error:
        return {"error": f"not JSON: {error}"}
    if not isinstance(request, dict):
        return {"error": 'each line must be an object with "match" and "microflow"'}
    match = request.get("match")
    microflow = request.get("microflow")
    if not isinstance(match, str) or not isinstance(microflow, str):
        return {"error": '"match" and "microflow" are strings'}
    return _evaluate(match, microflow, version)


def _evaluate(match: str, microflow: str, version: OvnVersion) -> dict[str, Any]:
    try:
        return evaluate(match, microflow, version=version)
    except ExpressionError as error:
        return {"error": f"match: {error.message}", "offset": error.offset}
    except MicroflowError as error:
        return {"error": f"microflow: {str(error).strip()}"}
