"""The lines above the rail of a trace: its verdict, the cause, a Service's endpoints, and what is in doubt."""

from collections.abc import Iterator, Mapping, Sequence

from rich.cells import cell_len

from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.judge import path_outcome
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.ovn.effects import Basis, Effect
from ko_tui.ovn.explain.model import EndpointRemark, Remark
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.render.folding import fold
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, plain, text_lines, warnings
from ko_tui.render.outcome import outcome_sign
from ko_tui.render.trace.verdict import (
    entry_point_lines,
    outcome_line,
    replace_options_with_keys,
)
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.util.escaping import one_line, visible
lazy from ko_tui.backend.paths.connection.data import Path, ServiceEndpoint
lazy from ko_tui.backend.paths.connection.model import Connection

MAX_WARNINGS = 3
INDENT = 3  # cells before the text, after the sign of a line
_ROW_NAMES = {"Logical_Router_Static_Route": N_("the route"), "Logical_Router_Policy": N_("the policy")}


def head_lines(
    result: Connection, width: int, rows: int, keys: Mapping[str, str], *, is_provisional: bool = False
) -> list[Line]:
    """Return the verdict, its cause and all doubts; advice and remarks follow as far as they fit in ``rows``.

    ``keys`` are the keys of the screen's shortcuts, by their ids. ``is_provisional``: only the flows are read.
    """
    lines = [
        *_verdict_lines(result, is_provisional),
        *_endpoint_lines(result, width),
        *_doubt_lines(result, keys),
    ]
    shown = [row for line in lines for row in fold(line, width, hanging=INDENT)]
    for line in _optional_lines(result, keys):
        more = fold(line, width, hanging=INDENT)
        if len(shown) + len(more) <= rows:
            shown += more
    return shown


def verdict_facts(result: Connection, keys: Mapping[str, str]) -> list[Line]:
    """Return what the head may lack the room for: the next steps, and the notes that are not doubts shown there."""
    explained = result.explained
    doubts = [note for note in explained.notes if not isinstance(note, Remark)]
    remarks = (note for note in explained.notes if isinstance(note, Remark))
    steps = (f"{glyphs().arrow} {step}" for step in explained.next_steps)
    return [
        *warnings((replace_options_with_keys(note, keys) for note in doubts[MAX_WARNINGS:]), ""),
        *text_lines(*(replace_options_with_keys(step, keys) for step in steps)),
        *text_lines(*(replace_options_with_keys(remark, keys) for remark in remarks), tone="dim"),
    ]


def _verdict_lines(result: Connection, is_provisional: bool) -> list[Line]:
    explained = result.explained
    lines: list[Line] = [[(" ", ""), *outcome_line(result, is_provisional=is_provisional)]]
    lines += [[("   ", ""), *line] for line in entry_point_lines(result)]
    return lines + text_lines(*explained.cause.splitlines(), indent="   ")


def _doubt_lines(result: Connection, keys: Mapping[str, str]) -> list[Line]:
    doubts = [note for note in result.explained.notes if not isinstance(note, Remark)]
    lines = warnings(replace_options_with_keys(note, keys) for note in doubts[:MAX_WARNINGS])
    if (count := len(doubts) - MAX_WARNINGS) > 0:
        more = plural(count, "{count} more note: open the verdict", "{count} more notes: open the verdict")
        lines += text_lines(more, tone="dim", indent="   ")
    return lines


def _optional_lines(result: Connection, keys: Mapping[str, str]) -> Iterator[Line]:
    explained = result.explained
    if advice := _advice(result, keys):
        yield [(f" {glyphs().arrow} ", "dim"), (visible(advice), "dim")]
    hidden = EndpointRemark if result.endpoints else ()
    remarks = [note for note in explained.notes if isinstance(note, Remark) and not isinstance(note, hidden)]
    yield from text_lines(
        *(replace_options_with_keys(remark, keys) for remark in remarks), tone="dim", indent="   "
    )


def _advice(result: Connection, keys: Mapping[str, str]) -> str:
    """Return what to do next; "" where a named pod or Service gets the packet, since OVN has done its part."""
    explained = result.explained
    if WholePath(result).deciding_row().step:  # the card of that row has it
        return ""
    if result.works is False and explained.cause_object is not None and "object" in keys:
        return _advice_to_open(explained.cause_object, keys)
    is_named = result.plan.destination.kind not in ("address", "node")
    if not explained.next_steps or (
        is_named and result.works and explained.effect is Effect.PASSES and explained.arrives
    ):
        return ""
    return replace_options_with_keys(explained.next_steps[0], keys)


def _advice_to_open(cause: ObjectRef, keys: Mapping[str, str]) -> str:
    name = f"{cause.kind} {cause.path}".strip()
    if "_" in cause.kind:  # a northbound row, which has no name of its own
        name = tr(_ROW_NAMES.get(cause.kind, N_("its database row")))
    return tr("[{press}] open {name}", press=keys["object"], name=name)


def _endpoint_lines(result: Connection, width: int) -> list[Line]:
    """Return the endpoints of a Service in one line, the shown one in brackets and always visible."""
    if not result.endpoints:
        return []
    hint = "  " + tr("Endpoint {number} of {count}", number=result.shown + 1, count=len(result.paths))
    room = width - cell_len(hint) - 3
    items = [_endpoint_pieces(result, path, path.endpoint) for path in result.paths if path.endpoint]
    pieces = _window(items, result.shown, room)
    return [[("  ", ""), *pieces, (" " * (room - cell_len(plain(pieces))), ""), (hint, "dim")]]


def _endpoint_pieces(result: Connection, path: Path, choice: ServiceEndpoint) -> Line:
    signs = glyphs()
    by_state: dict[bool | None, Piece] = {
        True: outcome_sign(Outcome.of(True, is_end_to_end=result.outcome is Outcome.DELIVERED)),
        False: outcome_sign(Outcome.of(False, is_by_policy=path_outcome(path) is Outcome.BLOCKED)),
        None: (signs.unknown, "warn"),
    }
    is_refuted = result.diagnosis.hop.basis is Basis.OBSERVED and not (result.works and path.responds)
    name = one_line(choice.pod.rpartition("/")[2] or choice.address)
    return [
        (" ", ""),
        by_state[None if is_refuted else path.responds],
        (f" [{name}] ", "strong") if path is result.path else (f" {name} ", "dim"),
    ]


def _window(items: Sequence[Line], position: int, room: int) -> list[Piece]:
    """Return the page of items that has the one at ``position`` and fits in ``room`` cells."""
    page: list[Piece] = []
    for number, item in enumerate(items):
        if page and cell_len(plain([*page, *item])) > room:
            if number > position:
                break
            page = []
        page += item
    return page
