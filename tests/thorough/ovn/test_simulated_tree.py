"""A simulated trace has the tree that the parser of ovn-trace's output makes of its text."""

from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.output.trace_model import Block, Stage, Trace, TraceNode
from tests.support.recorded_traces import VERSIONS, asked, runs, simulator


def shape(nodes: list[TraceNode]) -> list[Any]:
    """Return the nodes without how they are printed."""
    found: list[Any] = []
    for node in nodes:
        if isinstance(node, Block):
            found.append((replace(node, children=[]), shape(node.children)))
        elif isinstance(node, Stage):
            found.append((replace(node, lines=[]), shape([*node.lines])))
        elif node.kind != "flow":
            found.append(node)
    return found


def ends(trace: Trace) -> list[Any]:
    """Return the outcomes with the tables where they were decided."""
    return [(replace(end, stage=None, decided=None), end.stage and end.stage.uuid) for end in trace.outcomes]


@pytest.mark.parametrize("version", VERSIONS)
def test_the_tree_is_that_of_the_text(version: str) -> None:
    compared = 0
    for _, run in (each.values for each in runs() if each.values[0] == version):
        if run["exit_code"]:
            continue
        datapath, microflow, options = asked(run["argv"])
        made = simulator(version).run(datapath, microflow, options)
        if made.failed:
            continue
        mine, read = made.tree(), parse(made.text)
        assert shape(mine.children) == shape(read.children), run["id"]
        assert (mine.verdict, ends(mine), mine.flow) == (read.verdict, ends(read), read.flow), run["id"]
        assert mine.errors == read.errors
        compared += 1
    assert compared > 100
