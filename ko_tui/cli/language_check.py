"""``ko-tui explain --match X --check``, ``--action X --check`` and ``--match X --against MICROFLOW``.

For a person: one text, its canonical spelling or the place of the error. For programs: one text a line in, one
JSON object a line out, for any number of lines, each answered at once.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from typing import Any, TextIO

from ko_tui.i18n import tr
from ko_tui.ovn.language import actions
from ko_tui.ovn.language.actions import Pipeline, printed
from ko_tui.ovn.language.lexer import LanguageError
from ko_tui.ovn.language.match import ExpressionError, parse
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.util.escaping import json_text, visible

_AROUND = 60
"""Characters shown before and after the place of an error."""
Answer = dict[str, Any]


def answer_lines(lines: Iterable[str], out: TextIO, answer: Callable[[str], Answer]) -> bool:
    """Write the answer to each line as JSON before the next one is read; return whether none is an error."""
    good = True
    for line in lines:
        made = answer(line.rstrip("\r\n"))
        good = good and not made.get("error")
        out.write(json_text(made) + "\n")
        out.flush()
    return good


def check_match(text: str, version: OvnVersion = DEFAULT) -> Answer:
    """Return ``{"ok", "canonical", "error", "offset"}``. ``offset`` counts characters; no text is no valid match."""
    return _checked(lambda: str(parse(text, version=version)))


def check_actions(
    text: str, version: OvnVersion = DEFAULT, pipeline: Pipeline = "ingress", table: int = 0
) -> Answer:
    """As ``check_match`` for a list of actions. No text is a valid list: it drops the packet."""
    return _checked(
        lambda: printed(actions.parse(text, version=version, pipeline=pipeline, table=table), pipeline, table)
    )


def _checked(canonical: Callable[[], str]) -> Answer:
    try:
        return {"ok": True, "canonical": canonical(), "error": None, "offset": None}
    except LanguageError as error:
        return {"ok": False, "canonical": None, "error": error.message, "offset": error.offset}


def evaluate_line(line: str, version: OvnVersion = DEFAULT) -> Answer:
    """Return ``{"value", "clauses"}`` or ``{"error"}`` for a line with ``{"match", "microflow"}``."""
    from ko_tui.ovn.simulate.clauses import MicroflowError, evaluate

    try:
        request = json.loads(line)
    except ValueError as error:
        return {"error": f"not JSON: {error}"}
    if not isinstance(request, dict):
        return {"error": 'a line is an object with "match" and "microflow"'}
    match = request.get("match")
    microflow = request.get("microflow")
    if not isinstance(match, str) or not isinstance(microflow, str):
        return {"error": '"match" and "microflow" are strings'}
    try:
        return evaluate(match, microflow, version=version)
    except ExpressionError as error:
        return {"error": f"match: {error.message}", "offset": error.offset}
    except MicroflowError as error:
        return {"error": f"microflow: {str(error).strip()}"}


def tell(text: str, answer: Answer, out: TextIO, errors: TextIO) -> None:
    """Write the canonical spelling of one text to ``out``, or what is wrong and where to ``errors``."""
    if answer["ok"]:
        out.write(visible(answer["canonical"]) + "\n")
        return
    from rich.cells import cell_len

    offset = answer["offset"]
    start = max(0, offset - _AROUND)
    before = ("..." if start else "") + visible(text[start:offset])
    after = visible(text[offset : offset + _AROUND]) + ("..." if offset + _AROUND < len(text) else "")
    message = visible(tr(answer["error"]))
    errors.write(f"offset {offset}: {message}\n  {before}{after}\n  {' ' * cell_len(before)}^\n")
