"""``ko-tui nbctl|sbctl|vsctl|ofctl|dpctl|appctl|icnbctl|icsbctl ...``: the tools of kubectl ko, under the policy."""

from __future__ import annotations

import codecs
import sys
import textwrap
from typing import TYPE_CHECKING, TextIO

from ko_tui.backend.cluster.options import session_options
from ko_tui.backend.source import OnBytes
from ko_tui.cli.messages import confirm, note
from ko_tui.cli.options import opened
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    import argparse

# No option of any tool is called so.
OWN = frozenset(
    {"--allow-write", "--read-only-strict", "--yes", "--kubeconfig", "--context", "--snapshot", "--demo"}
)
HELP_BEHIND = tr("With --no-leader-only it still responds, but its data may be stale.")
HELP_CUT_OFF = tr(
    "OVN's own tools reject its data, even with --no-leader-only. ko-tui status, ko-tui trace and "
    "ko-tui nb backup can still read it. Bring the other ovn-central pods back."
)
TOOL = "OVN and OVS"
SUMMARY = "Run an OVN or OVS tool in the right pod. Options of ko-tui come before the name of the tool."
OPTIONS = {"words ...": ""}


def tool_help(word: str, usual: str) -> str:
    """Return what ``ko-tui WORD --help`` prints: how it is called, what runs read-only, and the ``usual`` options."""
    from ko_tui.backend.cluster.tool_calls import TOOLS
    from ko_tui.backend.guard.check import read_only_commands

    tool = TOOLS[word]
    node = "NODE " if tool.place == "node" else ""
    indent = " " * 4
    lines = [
        f"usage: ko-tui {word} {node}COMMAND [ARGUMENT ...]",
        "",
        tr(
            "Runs {program} in the right pod. Options of ko-tui come before {word}.",
            program=tool.program,
            word=word,
        ),
    ]
    lines += ["", tr("Read-only commands; the others need --allow-write:")]
    fill = textwrap.TextWrapper(78, indent, indent, break_on_hyphens=False).fill
    of_tool = [one for one in read_only_commands().items() if one[0].startswith((tool.program, word))]
    for number, (name, commands) in enumerate(of_tool):
        daemon = name.partition(", ")[2]
        lines += [""] if number else []
        lines += [f"  {daemon}:"] if daemon else []
        lines.append(fill(" ".join(commands)))
    manual = tr("Their arguments: man {program}", program=tool.program)
    return "\n".join([*lines, "", manual, "", "options:" + usual.partition("options:")[2].rstrip()])


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.cluster.tool_calls import prepare_call
    from ko_tui.backend.cluster.tools import run_tool

    words = [w for i, w in enumerate(args.words) if not (i == 0 and w == "--")]
    options = session_options(args)
    own = next((w for w in words if w.partition("=")[0] in OWN), "")
    if own:
        if args.allow_write:
            raise UsageError(
                tr("{own} must come before {words}.", own=own, words=words[0]),
                tr("Write ko-tui {own} {words} ...", own=own, words=words[0]),
            )
        raise UsageError(
            tr("{own} must come before {words}. ko-tui is read-only.", own=own, words=words[0]),
            tr("Write ko-tui {own} {words} ...", own=own, words=words[0]),
        )
    call = prepare_call(words, options.mode)  # before any cluster: a refusal needs none

    with opened(args) as session:
        if call.decision.writes:
            confirm(" ".join(call.argv), target=call.node or call.tool.word, given=args.yes)
        done = run_tool(session, call, on_stdout=_to(sys.stdout), on_stderr=_to(sys.stderr))
        if done.exit_code == 0:
            return 0
        # Its own status would look like ours: 2 is a refusal here, 1 the answer no.
        note(
            tr(
                "{argv} ended with status {status} in {pod}.",
                argv=call.argv[0],
                status=done.exit_code,
                pod=done.pod,
            )
        )
        if call.tool.place in ("nb", "sb"):
            leader = session.leader(call.tool.place)
            if not leader.certain:
                print(f"  {visible(tr(leader.why))}", file=sys.stderr)
                print(f"  {tr(HELP_CUT_OFF if leader.cut_off else HELP_BEHIND)}", file=sys.stderr)
        return 3


def _to(stream: TextIO) -> OnBytes:
    """Bytes as they come: to a pipe untouched, to a terminal with control characters shown."""
    if not stream.isatty():

        def write(part: bytes) -> None:
            stream.buffer.write(part)
            stream.buffer.flush()

        return write
    decoder = codecs.getincrementaldecoder("utf-8")("replace")

    def show(part: bytes) -> None:
        stream.write(visible(decoder.decode(part)))
        stream.flush()

    return show
