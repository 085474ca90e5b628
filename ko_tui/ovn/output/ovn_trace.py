"""What ovn-trace(8) prints in its detailed form, as a tree.

The forms of OVN 22.03 to 26.03: blocks with a header underlined by dashes, table lines, indented actions, comments,
``LOG:`` lines, OpenFlow lines of ``--ovs``. What is not understood is kept as kind ``other``, and so is what was pasted
together with a trace: the shell's own lines, and the ofproto/trace that ``kubectl ko trace`` prints after it.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

from ko_tui.ovn.output.trace_model import Block, Line, Node, Output, Stage, Trace
from ko_tui.util.regex import regex

_STAGE = regex(
    r"^ *(?P<table>\d+)\. (?P<name>[A-Za-z0-9_]+|\(no name\)|\S+)(?: \((?P<source>[^()]*)\))?: "
    r"(?P<match>.*), priority (?P<priority>\d+), uuid (?P<uuid>[0-9a-f]{8})$"
)
# The same without its uuid, or with another word for it, as people shorten it.
_SHORTENED = regex(
    r"^ *(?P<table>\d+)\. (?P<name>l[rs]_\w+)(?: \((?P<source>[^()]*)\))?: "
    r"(?P<match>.*), priority (?P<priority>\d+)(?:,.*)?$"
)
_NO_MATCH = regex(r"^ *(?P<table>\d+)\. (?P<name>\S+): no match \(implicit drop\)$")
# A table whose line was cut off at the edge of a window: what it is called and does is known all the same.
_CUT = regex(r"^ *(?P<table>\d+)\. (?P<name>l[rs]_\w+) \((?P<source>[^()]*)\): (?P<match>.*)$")
_OUTPUT = regex(r'^/\* output to "(?P<port>.*)", type "(?P<type>[^"]*)" \*/$')
_PIPELINE = regex(r"^(?P<kind>ingress|egress|multicast)\((?P<arguments>.*)\)$")
_ARGUMENT = regex(r'(?P<name>dp|inport|outport|mcgroup)="(?P<value>.*?)"(?=, \w+="|$)')
# Headers that are known without their underline, or with one of another length: names are replaced before a post.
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
_OVER = regex(r"^(?:\+ |Flow: |bridge\(\"|# Summary trace\.|# Minimal trace\.)")
DEEPEST = 40
"""Blocks within blocks that are kept as such (ovn-trace nests a few); what is deeper stays on this level, in order."""
LONGEST_HEADER = 4096
"""Characters: a longer line is no header, but made to be slow to read."""
# A flow that ovn-trace leaves out, since it cannot read it.
_SKIPPED = regex(
    r"^\S+\|\d+\|ovntrace\|WARN\|(?P<text>.*): parsing (?:expression|actions) failed \((?P<why>.*)\)$"
)
_ERROR = regex(
    r"^(error parsing flow: .*|unknown datapath .*|microflow does not specify ingress port.*|.*: unknown port.*"
    r"|ovn-trace: .*|.*\|(?:WARN|ERR|EMER)\|.*|.*syntax error.*|.*Syntax error.*)$"
)


_TRACE = regex(
    r"^(?:# \S*[,=]\S*$|error parsing flow|unknown datapath| *\d+\. l[rs]_(?:in|out)_| *output\(\"[^\"\n]*\"\);$)"
    r"|\b(?:in|e)gress\(dp=",
    re.MULTILINE,
)


def is_trace(text: str) -> bool:
    """Whether the text holds an ovn-trace, or a part of one."""
    return _TRACE.search(text) is not None


def parse(text: str) -> Trace:
    """The tree of a trace; never raises."""
    from ko_tui.ovn.output.trace_model import judge

    trace = Trace(text)
    builder = Builder(trace)
    if is_summary(text):
        trace.flow = next((line[2:].strip() for line in text.splitlines() if line.startswith("# ")), "")
        trace.children = read_summary(text, builder)
    else:
        builder.build(text)
    judge(trace)
    return trace


def is_underline(line: str) -> bool:
    """A line of dashes only."""
    stripped = line.strip()
    return len(stripped) > 1 and set(stripped) == {"-"}


class Builder:
    """Puts each line into the innermost block and stage that it belongs to."""

    def __init__(self, trace: Trace) -> None:
        self._trace = trace
        self._open: list[Block] = []
        self._stage: Stage | None = None
        self._over = False

    def build(self, text: str) -> None:
        # Not splitlines: it also splits at characters that ovn-trace never ends a line with.
        lines = [line.rstrip("\r") for line in text.split("\n")]
        for line, following in itertools.zip_longest(lines, lines[1:], fillvalue=""):
            if not line.strip():
                continue
            if self._over and not _PIPELINE.match(line):
                self._trace.children.append(Line("other", line.strip()))
            elif _OVER.match(line) and self._open:
                self._over = True
                self._stage = None
                self._open.clear()
                self._trace.children.append(Line("other", line.strip()))
            else:
                self._over = False
                self._take(line, following)

    def _take(self, line: str, following: str) -> None:
        stripped = line.strip()
        if is_underline(line):
            return
        if stripped.startswith("LOG:"):
            self.add(Line("log", stripped))
        elif _is_header(line, following):
            self.begin(len(line) - len(line.lstrip(" ")), stripped)
        elif (stage := _stage(line)) is not None:
            self.place(_indent_of_stage(line), stage)
        elif stripped.startswith("# ") and self._stage is None and not self._open:
            self._trace.flow = self._trace.flow or stripped[2:]
            self.add(Line("flow", stripped))
        else:
            self.add(self.line(stripped))

    def line(self, stripped: str) -> Line:
        """One line that is neither a table nor a header."""
        if stripped == "*** no OpenFlow flows":
            return Line("openflow", stripped)
        if stripped.startswith("***"):
            self._trace.errors.append(stripped.lstrip("* "))
            return Line("error", stripped)
        if stripped.startswith("/*") and stripped.endswith("*/"):
            output = _OUTPUT.match(stripped)
            if output is None:
                return Line("comment", stripped)
            return Line("comment", stripped, Output(output["port"], output["type"]))
        if stripped.startswith("cookie=") or (" actions=" in stripped and "table=" in stripped):
            return Line("openflow", stripped)
        if not self._open and (skipped := _SKIPPED.match(stripped)):
            self._trace.skipped.append((skipped["text"], skipped["why"]))
            return Line("error", stripped)
        if not self._open and _ERROR.match(stripped):
            self._trace.errors.append(stripped)
            return Line("error", stripped)
        if (stripped.endswith((";", "*/", "};")) and self._stage is not None) or (
            self._open and stripped.endswith(";")
        ):
            return Line("action", stripped)
        return Line("other", stripped)

    def begin(self, indent: int, header: str) -> None:
        """Begin a block in column ``indent``."""
        block = Block("", header, indent=indent)
        while self._open and self._open[-1].indent >= indent:
            before = self._open.pop()
            if before.indent == indent:
                _inherit(block, before)
        del self._open[DEEPEST - 1 :]
        if self._open and not block.datapath:
            _inherit(block, self._open[-1])
        _describe(block, header)
        self._children().append(block)
        self._open.append(block)
        self._stage = None

    def place(self, indent: int, stage: Stage) -> None:
        """A table line further left than its block ends that block: it goes on where the block was begun."""
        while len(self._open) > 1 and indent < self._open[-1].indent:
            self._open.pop()
        self._children().append(stage)
        self._stage = stage

    def _children(self) -> list[Node]:
        return self._open[-1].children if self._open else self._trace.children

    def add(self, line: Line) -> None:
        """Add a line to the table at hand, else to the block."""
        if self._stage is not None:
            self._stage.lines.append(line)
        else:
            self._children().append(line)


def _is_header(line: str, following: str) -> bool:
    indent = len(line) - len(line.lstrip(" "))
    likely = line.startswith(_SURE_BEGINNINGS, indent) and len(line) <= LONGEST_HEADER
    if likely and _SURE_HEADER.match(line[indent:]) is not None:
        return True
    return (
        len(line) <= LONGEST_HEADER
        and is_underline(following)
        and len(following) == len(line)
        and following[indent:] == "-" * (len(line) - indent)
        and _HEADER.match(line[indent:]) is not None
        and not line.startswith("bridge(")
    )


def _indent_of_stage(line: str) -> int:
    """The number is printed two wide, so the line of table 7 begins with a space of its own."""
    return len(line[: line.index(".")]) - 2


def _stage(line: str) -> Stage | None:
    """Return the table that a line is about; None when it begins with the number of none."""
    matches = (pattern.match(line) for pattern in (_STAGE, _NO_MATCH, _SHORTENED, _CUT))
    found = next(filter(None, matches), None)
    if found is None:
        return None
    parts: dict[str, Any] = found.groupdict("")
    parts |= {name: int(parts[name]) for name in ("table", "priority") if name in parts}
    return Stage(**parts, no_match="match" not in parts)


def _new_block(header: str, around: Block | None) -> Block:
    block = Block("", header)
    if around is not None:
        _inherit(block, around)
    _describe(block, header)
    return block


def _inherit(block: Block, before: Block) -> None:
    block.datapath = before.datapath
    block.pipeline = before.pipeline
    block.inport = before.inport
    block.outport = before.outport


@lru_cache(maxsize=4096)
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


# -- The nested forms of --summary and --minimal: actions without their tables --
# They become the tree of a detailed trace, in which the last block of a block stands behind it: that is how the packet
# goes on.


_BLOCK = regex(r"^ *(?P<header>[a-z]\w*(?:\(.*\))?(?: /\*.*\*/)?) \{$")
_EMPTY = regex(r"^ *(?P<header>(?:in|e)gress\(dp=.*\));$")  # no flow matched: a drop
_END = regex(r"^ *\};?$")
_SENT = regex(r'^output\("(?P<port>.*)"\);$')
_SUMMARY = regex(r'^(?:ingress|egress)\(dp=".*\{$|^(?: {4})*output\("[^"]*"\);$', re.MULTILINE)
_TABLE = regex(r"^ *\d+\. \S+.*(?:, priority \d+|no match)", re.MULTILINE)
COLUMNS = 4


def is_summary(text: str) -> bool:
    """Whether a trace shows actions alone; ``--all`` prints the tables too, and those tell more."""
    if "{\n" not in text and 'output("' not in text:
        return False
    return _SUMMARY.search(text) is not None and _TABLE.search(text) is None


def read_summary(text: str, builder: Builder) -> list[Node]:
    """Return the nodes of a summary."""
    top: list[Node] = []
    around: list[Block] = []
    for line in text.split("\n"):
        stripped = line.strip()
        if _END.match(stripped):
            del around[-1:]
        elif (found := _BLOCK.match(line.rstrip("\r"))) is not None:
            block = _new_block(found["header"], around[-1] if around else None)
            (around[-1].children if around else top).append(block)
            around.append(block)
        elif (empty := _EMPTY.match(line.rstrip("\r"))) is not None:
            block = _new_block(empty["header"], around[-1] if around else None)
            block.children.append(Line("action", "drop;"))
            (around[-1].children if around else top).append(block)
        elif stripped:
            node = builder.line(stripped.removesuffix(";") if stripped.startswith("/*") else stripped)
            if node.kind == "other" and stripped.endswith(";"):
                node.kind = "action"
            if (sent := _SENT.match(stripped)) is not None:
                node.output = Output(sent["port"])
            (around[-1].children if around else top).append(node)
    return _in_a_row(top, 0)


def _in_a_row(nodes: list[Node], indent: int) -> list[Node]:
    """The nodes with the last block of each block behind it, as ovn-trace prints them in detail."""
    row: list[Node] = []
    waiting = list(reversed(nodes))
    while waiting:
        node = waiting.pop()
        row.append(node)
        if isinstance(node, Block):
            node.indent = indent
            if node.kind != "multicast" and node.children and isinstance(node.children[-1], Block):
                waiting.append(node.children.pop())
            node.children = _in_a_row(node.children, indent + COLUMNS)
    return row
