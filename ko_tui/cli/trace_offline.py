"""``ko-tui trace --datapath D --microflow M`` and ``--batch``: traces on offline, on a saved SB database."""

from __future__ import annotations

import argparse
import json
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, TextIO

from ko_tui.backend.diagnosis.model import note_text
from ko_tui.cli.options import opened, warn_of_file
from ko_tui.errors import KoError, UsageError, reason_of
from ko_tui.i18n import tr
from ko_tui.ovn.output.trace_model import Trace, Verdict
from ko_tui.util.escaping import check_nesting_depth, json_text

if TYPE_CHECKING:
    from ko_tui.ovn.explain.northbound import NbRows
    from ko_tui.ovn.simulate.options import Options
    from ko_tui.ovn.simulate.simulator import Simulation, Simulator


REACHED = frozenset({Verdict.DELIVERED, Verdict.REPLIED})


def run_offline(args: argparse.Namespace) -> int:
    """Trace on the database of ``--snapshot``; gives the exit status (see ko_tui.cli)."""
    from ko_tui.ovn.simulate.options import Options
    from ko_tui.ovn.simulate.simulator import Simulator

    options = Options(
        ct=tuple(args.ct), lb_dst=args.backend, select_id=_select_id(args.select_id or None), version=""
    )
    with _databases(args) as (database, northbound):
        simulator = Simulator(database)
        if args.batch:
            return run_batch(simulator, args.batch, sys.stdout)
        return _one(simulator, args, options, northbound)


@contextmanager
def _databases(args: argparse.Namespace) -> Iterator[tuple[Any, NbRows | None]]:
    """The southbound database of a saved cluster or, fetched whole, of the live one; and the saved northbound rows."""
    if args.snapshot or args.demo:
        from ko_tui.backend.snapshot.source import demo_path, open_snapshot
        from ko_tui.ovn.simulate.drop_reason import saved_rows

        source = open_snapshot(args.snapshot or demo_path())
        warn_of_file(source)
        northbound = None
        try:
            if args.why_not:
                with suppress(KoError):  # there may be none
                    northbound = saved_rows(source.database("nb"))
            yield source.database("sb"), northbound
        finally:
            source.close()
        return
    from ko_tui.backend.cluster.southbound import fetch_southbound

    with opened(args) as session:
        yield fetch_southbound(session), None


def _one(simulator: Simulator, args: argparse.Namespace, options: Options, northbound: NbRows | None) -> int:
    datapath = args.datapath or None
    made = simulator.run(datapath, args.microflow, options)
    if args.raw or args.format == "ovn-trace":
        from ko_tui.cli.output import print_tool_output

        print_tool_output(made.text)
        return 2 if made.failed else _status(made.trace())
    if datapath and not (made.steps and made.steps[0].state["inport"]):
        # A router may have the switch's name: then the port tells the switch.
        by_port = simulator.run(None, args.microflow, options)
        made = made if by_port.failed else by_port
    if made.failed:
        raise UsageError(made.text.strip(), tr("Write the packet as ovn-trace(8) takes it."))

    from ko_tui.backend.trace.local import simulation_notes
    from ko_tui.backend.trace.replay import Replay, why_not_json
    from ko_tui.cli.output import layout_width, print_result
    from ko_tui.ovn.explain.to_json import to_json
    from ko_tui.ovn.explain.trace import explain_trace
    from ko_tui.ovn.simulate.drop_reason import FlowNames
    from ko_tui.ovn.simulate.simulator import in_network
    from ko_tui.render.lines import BLANK, Line
    from ko_tui.render.trace.stages import explained_trace_lines
    from ko_tui.render.trace.why_not import why_not_lines

    made = in_network(simulator, made) or made
    trace = made.trace()
    explained = explain_trace(trace)
    explained.notes[:0] = map(note_text, simulation_notes(simulator, made))
    replay = Replay(simulator, made, FlowNames(northbound)) if args.why_not else None

    def lines() -> Iterator[Line]:
        yield from explained_trace_lines(explained, layout_width())
        if replay is not None:
            yield from [BLANK, *why_not_lines(replay)]

    reasons = {"why_not": why_not_json(replay)} if replay is not None else {}
    print_result(args.json or args.format == "json", lambda: {**to_json(explained), **reasons}, lines)
    return _status(trace)


def run_batch(simulator: Simulator, path: str, out: TextIO) -> int:
    """A JSON line for each line of ``path`` (``-``: standard input); gives 1 when a line was no request."""
    bad = 0
    with _lines(path) as lines:
        for line in lines:
            if not line.strip():
                continue
            answer = answer_line(simulator, line)
            bad |= "error" in answer
            out.write(json_text(answer) + "\n")
            out.flush()
    return 1 if bad else 0


def answer_line(simulator: Simulator, line: str) -> dict[str, Any]:
    """``{"datapath","microflow","ct","lb_dst","select_id"}`` to ``{"verdict","text","ms"}``.

    ``text`` is always what ovn-trace prints. What it refuses has the verdict ``error`` and an ``error`` beside it.
    """
    started = time.perf_counter()
    error = ""
    text = ""
    try:
        datapath, microflow, options = _request(line)
        made: Simulation = simulator.run(datapath, microflow, options)
        text = made.text
        error = text.strip() if made.failed else ""
    except KoError as refused:
        error = refused.what
    ms = round((time.perf_counter() - started) * 1000, 3)
    if error:
        return {"verdict": "error", "text": text, "ms": ms, "error": error}
    return {"verdict": str(made.trace().verdict), "text": text, "ms": ms}


def _request(line: str) -> tuple[str | None, str, Options]:
    from ko_tui.ovn.simulate.options import Options

    try:
        asked = check_nesting_depth(json.loads(line))
    except (ValueError, RecursionError) as error:
        raise UsageError(tr("not JSON: {error}", error=reason_of(error))) from None
    if not isinstance(asked, dict) or not isinstance(asked.get("microflow"), str):
        raise UsageError(tr('a request is an object with a string "microflow"'))
    ct = asked.get("ct") or ()
    if isinstance(ct, str):
        ct = (ct,)
    if not isinstance(ct, list | tuple) or not all(isinstance(state, str) for state in ct):
        raise UsageError(tr('"ct" is a list of states, such as ["new", "est,rpl"]'))
    datapath = asked.get("datapath") or None
    backend = asked.get("lb_dst") or ""
    if not isinstance(datapath, str | None) or not isinstance(backend, str):
        raise UsageError(tr('"datapath" and "lb_dst" are strings'))
    return datapath, asked["microflow"], Options(tuple(ct), backend, _select_id(asked.get("select_id")))


def _select_id(value: Any) -> int:
    if value is None:
        return 0
    if isinstance(value, str) and value.isdecimal():
        value = int(value)
    if isinstance(value, bool) or not isinstance(value, int) or not 0 <= value <= 0xFFFF:
        raise UsageError(tr("select_id is a number from 0 to 65535"))
    return value


@contextmanager
def _lines(path: str) -> Iterator[TextIO]:
    if path == "-":
        yield sys.stdin
        return
    try:
        with Path(path).open(encoding="utf-8", errors="replace") as stream:
            yield stream
    except OSError as error:
        raise UsageError(
            tr("{path} cannot be read: {strerror}.", path=path, strerror=error.strerror)
        ) from None


def _status(trace: Trace) -> int:
    return 0 if trace.verdict in REACHED else 1
