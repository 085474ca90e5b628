"""``ko-tui explain``: OVN and OVS text in words, without a cluster."""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Iterable, Iterator
from contextlib import nullcontext
from functools import partial
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING

from ko_tui.catalog import text_for
from ko_tui.cli.messages import note
from ko_tui.errors import UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.output.sections import whole_log
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion, known_release

if TYPE_CHECKING:
    from ko_tui.ovn.language.actions import Pipeline


SUMMARY = """Explain traces, flows, lists and logs of OVN and Open vSwitch, the output of conntrack, iptables, nft
and ip, or a single match or action. Reads a file or standard input, and works offline."""
OPTIONS = {
    "file? FILE": "file to explain (default: standard input), or an archive of ko-tui log",
    "--match X=None": "explain one match; with --check, - reads one per line",
    "--action X=None": "explain one action list; with --check, - reads one per line",
    "--check": "validate the match or action, and show where it fails",
    "--against MICROFLOW=None": "test whether this packet matches; with --match - and --against -: "
    'JSON lines {"match", "microflow"}',
    "--stage TABLE": "table of the match or action: ls_in_acl_eval",
    "--ovn-version V": "OVN release, such as 24.03 (default: from the text)",
    "--all": "also show tables without effect, and the purpose of each",
    "--compare FILE": "second trace: show where the two diverge (exit 1)",
    "--json": "print JSON (docs/trace-json.md)",
}
PART = 1_000_000  # characters; a longer log is read part by part


def run(args: argparse.Namespace) -> int:
    """Explain what was given. Exit status: 0 explained (or valid), 1 nothing known in it, 2 usage or invalid."""
    version = known_release(args.ovn_version)
    if args.ovn_version and version is None:
        known = ", ".join(KNOWN)
        raise UsageError(
            tr("Unknown OVN release: {version}.", version=args.ovn_version),
            tr("Known: {versions}.", versions=known),
        )
    if args.match is not None and args.action is not None:
        raise UsageError(tr("Both --match and --action were given."), tr("Give one of them."))
    if args.check:
        return _check(args, version or DEFAULT)
    if args.against is not None:
        return _against(args, version or DEFAULT)
    if args.match is not None or args.action is not None:
        return _one(args, version or DEFAULT)
    if args.compare:
        return _compared(args, version)
    if args.file.endswith(".tar.gz"):
        return _archive(Path(args.file), args)
    parts = _parts(args.file)
    head = next(parts, "")
    if len(head) < PART or args.demo or args.snapshot or not whole_log(head):
        return _text(head + "".join(parts), args, version)
    from msgspec.structs import asdict

    from ko_tui.cli.output import print_result
    from ko_tui.ovn.explain.logs import explain_log
    from ko_tui.render.explain.state import state_lines

    state = explain_log(chain([head], parts))  # it is never in memory as a whole
    print_result(args.json, lambda: asdict(state), lambda: state_lines(state))
    return 0


def _archive(path: Path, args: argparse.Namespace) -> int:
    """Explain the logs of every node, as ``ko-tui log`` collects them."""
    from tarfile import TarError

    from ko_tui.cli.output import print_result
    from ko_tui.ovn.explain.logs import explain_archive
    from ko_tui.render.explain.state import archive_lines

    try:
        found = list(explain_archive(path))
    except (OSError, TarError) as error:
        raise UsageError(
            tr("{name} cannot be read: {strerror}.", name=str(path), strerror=error),
            tr("Name a file, or - for standard input."),
        ) from error
    as_json = lambda: {name: {"summary": state.summary, "problems": state.problems} for name, state in found}  # noqa: E731
    print_result(args.json, as_json, lambda: archive_lines(found))
    return 0


def _parts(name: str) -> Iterator[str]:
    """Yield a file or standard input in parts of whole lines."""
    try:
        with nullcontext(sys.stdin.buffer) if name in ("", "-") else Path(name).open("rb") as file:
            while lines := file.readlines(2 * PART):
                yield b"".join(lines).decode("utf-8", "replace")
    except OSError as error:
        raise UsageError(
            tr("{name} cannot be read: {strerror}.", name=name, strerror=error.strerror),
            tr("Name a file, or - for standard input."),
        ) from error


def _against(args: argparse.Namespace, version: OvnVersion) -> int:
    """Evaluate matches against packets: one of each, or JSON lines from standard input."""
    from ko_tui.cli.language_check import answer_lines, evaluate_line

    lines: Iterable[str] = (line for line in sys.stdin if line.strip())
    if (args.match, args.against) != ("-", "-"):
        if args.match in (None, "-") or args.against == "-":
            raise UsageError(
                tr("--against needs a match."), tr("Give --match X --against MICROFLOW, or - for both.")
            )
        lines = [json.dumps({"match": args.match, "microflow": args.against})]
    return 0 if answer_lines(lines, sys.stdout, partial(evaluate_line, version=version)) else 1


def _check(args: argparse.Namespace, version: OvnVersion) -> int:
    from ko_tui.cli.language_check import answer_lines, check_actions, check_match, tell

    if args.match is None and args.action is None:
        raise UsageError(
            tr("--check needs --match or --action."),
            tr("For example: --match 'ip4 && tcp.dst == 80' --check."),
        )
    pipeline, table = _place(args.stage, version) if args.stage else ("ingress", 0)
    check = partial(check_match, version=version)
    if args.match is None:
        check = partial(check_actions, version=version, pipeline=pipeline, table=table)
    text = args.action if args.match is None else args.match
    if text == "-" or args.json:
        return 0 if answer_lines(sys.stdin if text == "-" else [text], sys.stdout, check) else 2
    answer = check(text)
    tell(text, answer, sys.stdout, sys.stderr)
    return 0 if answer["ok"] else 2


def _place(stage: str, version: OvnVersion) -> tuple[Pipeline, int]:
    """Where a flow of ``stage`` stands: it decides how far ``next`` may go."""
    from ko_tui.ovn.explain.releases import stage_position

    place = stage_position(version, stage)
    if place is None:
        raise UsageError(
            tr("OVN {version} has no table {stage}.", version=version, stage=stage),
            tr("Name one as lflow-list does, such as ls_in_acl_eval."),
        )
    return place


def _one(args: argparse.Namespace, version: OvnVersion) -> int:
    from ko_tui.cli.output import print_result
    from ko_tui.ovn.explain.actions import action_sentences
    from ko_tui.ovn.explain.match import MatchContext, match_sentence
    from ko_tui.ovn.explain.model import sentence_json
    from ko_tui.render.flows.logical import clause_lines

    context = MatchContext(version, args.stage)
    if args.match is not None:
        text = sys.stdin.read().strip() if args.match == "-" else args.match
        sentences = [match_sentence(text, context)]
    else:
        text = sys.stdin.read().strip() if args.action == "-" else args.action
        sentences = action_sentences(text, context)
    print_result(args.json, lambda: list(map(sentence_json, sentences)), lambda: clause_lines(sentences))
    if [sentence.text for sentence in sentences] == [tr("{text} (not recognised)", text=text)]:
        note(N_("--check shows where the syntax is wrong."))
    return 0


def _text(text: str, args: argparse.Namespace, version: OvnVersion | None) -> int:
    """Explain every output within ``text``; several are told apart, with their verdicts first."""
    from ko_tui.cli.options import opened
    from ko_tui.cli.output import layout_width, print_result
    from ko_tui.render.explanation import Known, explain_outputs, several_json, several_lines

    known = Known(version, width=layout_width())
    if args.demo or args.snapshot:
        from ko_tui.backend.flows.text_names import resolve_names

        with opened(args) as session:
            release, names, objects = resolve_names(session, text)
        known = Known(version or release, names, objects, known.width)
    explained = explain_outputs(text, known)
    for _, _, explanation in explained:
        if explanation.left_out:
            print(f"ko-tui: {explanation.left_out}", file=sys.stderr)
    explained = [one for one in explained if not one[2].is_empty]
    if not explained:
        print(f"ko-tui: {text_for('ui.nothing')}", file=sys.stderr)
        return 1
    as_json = explained[0][2].json if len(explained) == 1 else partial(several_json, explained)
    print_result(args.json, as_json, lambda: several_lines(explained, text, args.all))
    return 0


def _compared(args: argparse.Namespace, version: OvnVersion | None) -> int:
    """Two recorded traces, such as a good and a bad one, held against each other."""
    from ko_tui.cli.output import print_comparison
    from ko_tui.ovn.explain.trace import explain_trace
    from ko_tui.ovn.output.ovn_trace import parse
    from ko_tui.render.explanation import outputs

    names = [args.file or "-", args.compare]
    texts = []
    for name in names:
        traces = [section.text for kind, section in outputs("".join(_parts(name))) if kind == "trace"]
        if not traces:
            raise UsageError(
                tr("{name} contains no trace.", name=name), tr("--compare needs two outputs of ovn-trace.")
            )
        texts.append(traces[0])
    a, b = (explain_trace(parse(text), version=version) for text in texts)
    return print_comparison((names[0], names[1]), a, b, as_json=args.json)
