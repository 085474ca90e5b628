"""Parsed traces against the text that they were made from: nothing of the output may get lost."""

import re

from ko_tui.ovn.output.ofproto_trace import OfTrace
from ko_tui.ovn.output.ovn_trace import is_underline
from ko_tui.ovn.output.trace_model import Block, Trace, TraceLine

_LOOKUP = re.compile(r"^ *\d+\. ", re.MULTILINE)


def holds_lookups(trace: OfTrace, text: str) -> bool:
    """Return whether the trace has each lookup of the text with what it did."""
    rules = [rule for block in trace.blocks for rule in block.rules]
    return len(rules) == len(_LOOKUP.findall(text)) and all(rule.actions or rule.no_match for rule in rules)


def holds_lines(trace: Trace, text: str) -> bool:
    """Return whether the tree has each line of the text, in order: blank ones and dashes aside."""
    kept: list[str] = []
    for node in trace.walk():
        if isinstance(node, TraceLine):
            kept.append(node.text)
        elif isinstance(node, Block):
            kept.append(node.header)
        else:
            kept += [node.match, *(line.text for line in node.lines)]
    kept = [part for part in kept if not is_underline(part)]
    printed = [line.strip() for line in text.split("\n") if line.strip() and not is_underline(line)]
    return len(kept) == len(printed) and all(map(str.__contains__, printed, kept, strict=False))
