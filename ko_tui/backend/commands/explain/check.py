"""``explain --check``: validate a match or a list of actions.

One text gets its canonical spelling or the position of its error. Standard input is checked line by line, and each
line gets one JSON object at once.
"""

from collections.abc import Callable, Iterable
from functools import partial
from unicodedata import east_asian_width

from msgspec import Struct

from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.commands.query import Frontend
from ko_tui.errors import UsageError
from ko_tui.ovn.language import action_parser, actions, match_parser
from ko_tui.ovn.language.lexer import LanguageError
from ko_tui.ovn.layout.releases import stage_position
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import visible

_CONTEXT = 60  # characters that are shown before and after an error
_INVALID_STATUS = 2


class SyntaxCheck(Struct, frozen=True):
    """The canonical spelling of a valid text, or the error of an invalid one at the character ``offset``."""

    ok: bool
    canonical: str | None = None
    error: str | None = None
    offset: int | None = None


def check_match(text: str, version: OvnVersion = DEFAULT) -> SyntaxCheck:
    """Validate a match. An empty text is invalid."""
    try:
        return SyntaxCheck(True, str(match_parser.parse(text, version=version)))
    except LanguageError as error:
        return SyntaxCheck(False, error=error.message, offset=error.offset)


def check_actions(text: str, version: OvnVersion = DEFAULT, stage: str = "") -> SyntaxCheck:
    """Validate a list of actions. An empty text is valid, and drops the packet.

    ``stage`` decides which tables ``next`` may name. Raises UsageError if the release has no such stage.
    """
    pipeline, table = _position(stage, version)
    try:
        parsed = action_parser.parse(text, version=version, pipeline=pipeline, table=table)
        return SyntaxCheck(True, actions.to_trace_text(parsed, pipeline, table))
    except LanguageError as error:
        return SyntaxCheck(False, error=error.message, offset=error.offset)


def run_check(
    text: str, frontend: Frontend, *, is_match: bool, version: OvnVersion, stage: str, as_json: bool
) -> ExplainResult:
    """Check a text, or each line of standard input for ``-``, and write the outcome to the front end."""
    _position(stage, version)  # an unknown stage is refused before any input is read
    check = (
        partial(check_match, version=version)
        if is_match
        else partial(check_actions, version=version, stage=stage)
    )
    if as_json:
        is_valid = check_lines(frontend.input_lines() if text == "-" else [text], check, frontend.emit)
        return ExplainResult(ok=is_valid, failure_status=_INVALID_STATUS)
    outcome = check(text)
    write = frontend.write if outcome.ok else frontend.write_error
    write(format_check(text, outcome).encode())
    return ExplainResult(ok=outcome.ok, failure_status=_INVALID_STATUS)


def check_lines(
    lines: Iterable[str], check: Callable[[str], SyntaxCheck], emit: Callable[[SyntaxCheck], None]
) -> bool:
    """Emit the outcome for each line before the next is read. Return whether all lines are valid."""
    all_valid = True
    for line in lines:
        outcome = check(line.rstrip("\r\n"))
        emit(outcome)
        all_valid = all_valid and outcome.ok
    return all_valid


def format_check(text: str, outcome: SyntaxCheck) -> str:
    """Return the canonical spelling of a text, or its error with a caret below the position."""
    if outcome.canonical is not None:
        return f"{visible(outcome.canonical)}\n"
    offset = outcome.offset or 0
    start = max(0, offset - _CONTEXT)
    before = ("..." if start else "") + visible(text[start:offset])
    after = visible(text[offset : offset + _CONTEXT]) + ("..." if offset + _CONTEXT < len(text) else "")
    indent = sum(2 if east_asian_width(character) in ("W", "F") else 1 for character in before)
    return f"offset {offset}: {visible(tr(outcome.error or ''))}\n  {before}{after}\n  {' ' * indent}^\n"


def _position(stage: str, version: OvnVersion) -> tuple[actions.Pipeline, int]:
    if not stage:
        return "ingress", 0
    position = stage_position(version, stage)
    if position is None:
        raise UsageError(
            tr("OVN {version} has no table {stage}.", version=version, stage=stage),
            tr("Use a name from lflow-list, such as ls_in_acl_eval."),
        )
    return position
