"""Parse the output of ovn-trace(8) into a tree.

The forms of OVN 22.03 to 26.03: blocks with a header underlined by dashes, table lines, indented actions, comments,
``LOG:`` lines, OpenFlow lines of ``--ovs``. What is not understood is kept as kind ``other``, and so is what was pasted
together with a trace: the shell's own lines, and the ofproto/trace that ``kubectl ko trace`` prints after it.
"""

import itertools
import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

from ko_tui.ovn.layout.releases import infer_version
from ko_tui.ovn.output.mirror_copies import without_logical_copies
from ko_tui.ovn.output.outcomes import judge
from ko_tui.ovn.output.trace_model import UNNUMBERED, Block, Output, Stage, Trace, TraceLine, TraceNode
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.util.regex import regex

_STAGE = regex(
    r"^ *(?:(?P<table>\d+)\. |(?=l[rs]_))"  # the number can be lost in copying
    r"(?P<name>[A-Za-z0-9_]+|\(no name\)|\S+)(?: \((?P<source>[^()]*)\))?: "
    r"(?P<match>.*), priority (?P<priority>\d+), uuid (?P<uuid>[0-9a-f]{8})$"
)
# The same without its uuid, or with another word for it, as people shorten it.
_SHORTENED = regex(
    r"^ *(?P<table>\d+)\. (?P<name>l[rs]_\w+)(?: \((?P<source>[^()]*)\))?: "
    r"(?P<match>.*), priority (?P<priority>\d+)(?:,.*)?$"
)
_NO_MATCH = regex(r"^ *(?P<table>\d+)\. (?P<name>\S+): no match \(implicit drop\)$")
# A table whose line was cut off at the edge of a window: its name and actions are still known.
_CUT = regex(r"^ *(?P<table>\d+)\. (?P<name>l[rs]_\w+) \((?P<source>[^()]*)\): (?P<match>.*)$")
_OUTPUT = regex(r'^/\* output to "(?P<port>.*)", type "(?P<type>[^"]*)" \*/$')
_PIPELINE = regex(r"^(?P<kind>ingress|egress|multicast)\((?P<arguments>.*)\)$")
_ARGUMENT = regex(r'(?P<name>dp|inport|outport|mcgroup)="(?P<value>.*?)"(?=, \w+="|$)')
# Headers that are recognised without a matching underline: people replace names before they post a trace.
_SURE_HEADER = regex(
    r"^(?:(?:ingress|egress|multicast)\(dp=.*\)|ct_\w+(?:\([^;{}]*\))?(?: /\* (?:default|assuming) .*\*/)?"
    r"|clone|arp|nd_n[as]|nd_na_router|icmp[46](?:_error)?|tcp_reset|sctp_abort|reject"
    r"|select: \w+(?:\[[\d.]+\])? = \d+(?: /\*.*\*/)?)$"
)
_SURE_BEGINNINGS = (
    *("ingress(", "egress(", "multicast(", "ct_", "clone", "arp", "nd_n", "icmp", "tcp_reset", "sctp_abort"),
    *("reject", "select: "),
)
_HEADER = regex(r"^(?P<kind>[a-z]\w*)(?:\((?P<arguments>.*)\))?(?P<rest>(?:: .*)?(?: /\*.*\*/)?)$")
# What ends a trace at the left margin: the shell's echo of a command, an ofproto/trace, or the other forms of --all.
_TRACE_END = regex(r"^(?:\+ |Flow: |bridge\(\"|# Summary trace\.|# Minimal trace\.)")
MAX_DEPTH = 40
"""The maximum nesting of blocks. Deeper blocks stay on this level, in order."""
MAX_HEADER_LENGTH = 4096
"""The maximum length of a header. The patterns would be slow on a longer line."""
# A flow that ovn-trace leaves out, since it cannot read it.
_SKIPPED = regex(
    r"^\S+\|\d+\|ovntrace\|WARN\|(?P<text>.*): parsing (?:expression|actions) failed(?: \((?P<why>.*)\))?$"
)
_ERROR = regex(
    r"^(error parsing flow: .*|unknown datapath .*|microflow does not specify ingress port.*|.*: unknown port.*"
    r"|ovn-trace: .*|.*\|(?:WARN|ERR|EMER)\|.*|.*syntax error.*|.*Syntax error.*)$"
)


_TRACE = regex(
    r"^(?:# \S*[,=]\S*$|error parsing flow|unknown datapath| *\d+\. l[rs]_(?:in|out)_| *output\(\"[^\"\n]*\"\);$)"
    r"|\b(?:in|e)gress\(dp=|^ *l[rs]_(?:in|out)_\w+ \(\S+\.c:\d+\): ",
    re.MULTILINE,
)


def is_trace(text: str) -> bool:
    """Return whether the text holds an ovn-trace, or a part of one."""
    return _TRACE.search(text) is not None


def parse(text: str, version: OvnVersion | None = None) -> Trace:
    """Return the tree of a trace, with its outcomes. Without ``version``, its tables show the release. Never raises."""
    trace = Trace(text)
    builder = Builder(trace)
    text = without_logical_copies(text)
    if is_summary(text):
        trace.flow = next((line[2:].strip() for line in text.splitlines() if line.startswith("# ")), "")
        trace.children = read_summary(text, builder)
    else:
        builder.build(text)
    stages = [stage for _, stage in trace.stages()]
    version = version or infer_version((stage.name, stage.table) for stage in stages) or DEFAULT
    for stage in stages:
        stage.version = version
    if not trace.tool_is_too_old:
        judge(trace)
    return trace


def is_underline(line: str) -> bool:
    """Return whether a line has only dashes."""
    stripped = line.strip()
    return len(stripped) > 1 and set(stripped) == {"-"}


class Builder:
    """Puts each line into the innermost block and stage that it belongs to."""

    def __init__(self, trace: Trace) -> None:
        self._trace = trace
        self._open: list[Block] = []
        self._stage: Stage | None = None
        self._trace_ended = False

    def build(self, text: str) -> None:
        # Not splitlines: it also splits at characters that ovn-trace never ends a line with.
        lines = [line.rstrip("\r") for line in text.split("\n")]
        for line, following in itertools.zip_longest(lines, lines[1:], fillvalue=""):
            if not line.strip():
                continue
            if self._trace_ended and not _PIPELINE.match(line):
                self._trace.children.append(TraceLine("other", line.strip()))
            elif _TRACE_END.match(line) and self._open:
                self._trace_ended = True
                self._stage = None
                self._open.clear()
                self._trace.children.append(TraceLine("other", line.strip()))
            else:
                self._trace_ended = False
                self._take(line, following)

    def _take(self, line: str, following: str) -> None:
        stripped = line.strip()
        if is_underline(line):
            return
        if stripped.startswith("LOG:"):
            self.add(TraceLine("log", stripped))
        elif _is_header(line, following):
            self.begin(len(line) - len(line.lstrip(" ")), stripped)
        elif (stage := _stage(line)) is not None:
            self.place(_indent_of_stage(line), stage)
        elif stripped.startswith("# ") and self._stage is None and not self._open:
            self._trace.flow = self._trace.flow or stripped[2:]
            self.add(TraceLine("flow", stripped))
        else:
            self.add(self.line(stripped))

    def line(self, text: str) -> TraceLine:
        """Return a stripped line that is neither a table nor a header, and record it if it is an error."""
        if text == "*** no OpenFlow flows":
            return TraceLine("openflow", text)
        if text.startswith("***"):
            self._trace.errors.append(text.lstrip("* "))
            return TraceLine("error", text)
        if text.startswith("/*") and text.endswith("*/"):
            return _comment(text)
        if _is_openflow(text):
            return TraceLine("openflow", text)
        if not self._open and self._record_message(text):
            return TraceLine("error", text)
        return TraceLine("action" if self._is_action(text) else "other", text)

    def _record_message(self, text: str) -> bool:
        """Record a warning or error that ovn-trace printed before the trace. Return whether the line is one."""
        if skipped := _SKIPPED.match(text):
            self._trace.skipped.append((skipped["text"], skipped["why"] or ""))  # 26.09 omits the reason
            return True
        if _ERROR.match(text):
            self._trace.errors.append(text)
            return True
        return False

    def _is_action(self, text: str) -> bool:
        if self._stage is not None:
            return text.endswith((";", "*/"))
        return bool(self._open) and text.endswith(";")

    def begin(self, indent: int, header: str) -> None:
        """Begin a block in column ``indent``."""
        block = Block("", header, indent=indent)
        while self._open and self._open[-1].indent >= indent:
            before = self._open.pop()
            if before.indent == indent:
                _inherit(block, before)
        del self._open[MAX_DEPTH - 1 :]
        if self._open and not block.datapath:
            _inherit(block, self._open[-1])
        _describe(block, header)
        self._children().append(block)
        self._open.append(block)
        self._stage = None

    def place(self, indent: int, stage: Stage) -> None:
        """Add a stage. If it is further left than its block, that block ends and the outer one continues."""
        while len(self._open) > 1 and indent < self._open[-1].indent:
            self._open.pop()
        self._children().append(stage)
        self._stage = stage

    def _children(self) -> list[TraceNode]:
        return self._open[-1].children if self._open else self._trace.children

    def add(self, line: TraceLine) -> None:
        """Add a line to the current stage, or else to the current block."""
        if self._stage is not None:
            self._stage.lines.append(line)
        else:
            self._children().append(line)


def _comment(text: str) -> TraceLine:
    output = _OUTPUT.match(text)
    return TraceLine("comment", text, Output(output["port"], output["type"]) if output else None)


def _is_openflow(text: str) -> bool:
    return text.startswith("cookie=") or (" actions=" in text and "table=" in text)


def _is_header(line: str, following: str) -> bool:
    indent = len(line) - len(line.lstrip(" "))
    likely = line.startswith(_SURE_BEGINNINGS, indent) and len(line) <= MAX_HEADER_LENGTH
    if likely and _SURE_HEADER.match(line[indent:]) is not None:
        return True
    return (
        len(line) <= MAX_HEADER_LENGTH
        and is_underline(following)
        and len(following) == len(line)
        and following[indent:] == "-" * (len(line) - indent)
        and _HEADER.match(line[indent:]) is not None
        and not line.startswith("bridge(")
    )


def _indent_of_stage(line: str) -> int:
    """Return the indent of a table line, whose number is padded to two characters."""
    text = line.lstrip(" ")
    return line.index(".") - 2 if text[0].isdigit() else len(line) - len(text)


def _stage(line: str) -> Stage | None:
    """Return the stage of a table line, or None for any other line."""
    matches = (pattern.match(line) for pattern in (_STAGE, _NO_MATCH, _SHORTENED, _CUT))
    match = next(filter(None, matches), None)
    if match is None:
        return None
    parts: dict[str, Any] = match.groupdict("")
    parts |= {name: int(parts[name] or UNNUMBERED) for name in ("table", "priority") if name in parts}
    return Stage(**parts, no_match="match" not in parts)


def _new_block(header: str, parent: Block) -> Block:
    block = Block("", header)
    _inherit(block, parent)
    _describe(block, header)
    return block


def _inherit(block: Block, before: Block) -> None:
    block.datapath = before.datapath
    block.pipeline = before.pipeline
    block.inport = before.inport
    block.outport = before.outport


@lru_cache(maxsize=512)
def _parts(header: str) -> tuple[str, str, Mapping[str, str] | None]:
    """Return kind and arguments of a header, and the arguments of a pipeline by name."""
    pipeline = _PIPELINE.match(header)
    if pipeline is None:
        other = _HEADER.match(header)
        return (
            (other["kind"], other["arguments"] or other["rest"].strip(), None)
            if other
            else (header, "", None)
        )
    named = {m["name"]: m["value"] for m in _ARGUMENT.finditer(pipeline["arguments"])}
    if '"' not in pipeline["arguments"]:  # replaced together with the name
        named = dict(part.split("=", 1) for part in pipeline["arguments"].split(", ") if "=" in part)
    return pipeline["kind"], pipeline["arguments"], named


def _describe(block: Block, header: str) -> None:
    block.kind, block.arguments, named = _parts(header)
    if named is None:
        return
    block.datapath = named.get("dp", block.datapath)
    block.inport = named.get("inport", "")
    block.outport = named.get("outport", "")
    if block.kind == "ingress":
        block.pipeline = "ingress"
    elif block.kind == "egress":
        block.pipeline = "egress"


# Lines of the nested forms, --summary and --minimal.


_BLOCK = regex(r"^ *(?P<header>[a-z]\w*(?:\(.*\))?(?: /\*.*\*/)?) \{$")
_EMPTY = regex(r"^ *(?P<header>(?:in|e)gress\(dp=.*\));$")  # no flow matched: a drop
_END = regex(r"^ *\};?$")
_SENT = regex(r'^output\("(?P<port>.*)"\);$')
_SUMMARY = regex(r'^(?:ingress|egress)\(dp=".*\{$|^(?: {4})*output\("[^"]*"\);$', re.MULTILINE)
_TABLE = regex(r"^ *\d+\. \S+.*(?:, priority \d+|no match)", re.MULTILINE)
INDENT = 4


def is_summary(text: str) -> bool:
    """Return whether a trace has only actions (``--summary``, ``--minimal``). With ``--all`` it has tables too."""
    if "{\n" not in text and 'output("' not in text:
        return False
    return _SUMMARY.search(text) is not None and _TABLE.search(text) is None


def read_summary(text: str, builder: Builder) -> list[TraceNode]:
    """Return the nodes of a summary."""
    root = Block("", "")
    open_blocks = [root]
    for line in filter(str.strip, text.split("\n")):
        line = line.rstrip("\r")
        parent = open_blocks[-1]
        if _END.match(line.strip()):
            if parent is not root:
                open_blocks.pop()
        elif header := _BLOCK.match(line):
            open_blocks.append(_new_block(header["header"], parent))
            parent.children.append(open_blocks[-1])
        elif header := _EMPTY.match(line):
            block = _new_block(header["header"], parent)
            block.children.append(TraceLine("action", "drop;"))
            parent.children.append(block)
        else:
            parent.children.append(_summary_line(line.strip(), builder))
    return _flatten(root.children, 0)


def _summary_line(text: str, builder: Builder) -> TraceLine:
    line = builder.line(text.removesuffix(";") if text.startswith("/*") else text)
    if line.kind == "other" and text.endswith(";"):
        line.kind = "action"
    if (output := _SENT.match(text)) is not None:
        line.output = Output(output["port"])
    return line


def _flatten(nodes: list[TraceNode], indent: int) -> list[TraceNode]:
    """Return the nodes with the last child block of each block moved after it, as in a detailed trace."""
    row: list[TraceNode] = []
    waiting = list(reversed(nodes))
    while waiting:
        node = waiting.pop()
        row.append(node)
        if isinstance(node, Block):
            node.indent = indent
            if node.kind != "multicast" and node.children and isinstance(node.children[-1], Block):
                waiting.append(node.children.pop())
            node.children = _flatten(node.children, indent + INDENT)
    return row
