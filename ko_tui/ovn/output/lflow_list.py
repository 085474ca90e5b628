"""Logical flows as ``ovn-sbctl lflow-list`` prints them (ovn-sbctl(8)).

A large cluster has a million of them. They are kept as lines by table, and a flow is parsed when it is needed.
"""

from collections import defaultdict
from collections.abc import Iterator

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.util.regex import regex

_HEADER = regex(
    r'^Datapath: (?:"(?P<name>.*)" )?\(?(?P<uuid>[0-9a-f-]+)\)?\s+Pipeline: (?P<pipeline>ingress|egress)'
)
_FLOW = regex(  # the first "), action=(" ends the match: an action may hold another
    r"^\s*(?:uuid=(?:0x)?(?P<uuid>[0-9a-f-]+),\s*)?table=(?P<table>\d+)\s*\(\s*(?P<stage>[^)]*?)\s*\),\s*"
    r"priority=(?P<priority>\d+)\s*,\s*match=\((?P<match>.*?)\),\s*action=\((?P<actions>.*)\)\s*$"
)
_TABLE = regex(rb"table=(?P<table>\d+) *\((?P<stage>.*?) *$")


class Flow(Struct, frozen=True):
    """One logical flow. ``uuid`` is the first eight hexadecimal digits, or ""; ``known`` is False for a line that
    could not be parsed and is kept as ``raw``. ``datapath`` is a name, a UUID, or a group's UUID."""

    datapath: str
    pipeline: str
    table: int
    stage: str
    priority: int
    match: str
    actions: str
    uuid: str = ""
    raw: str = ""
    known: bool = True


def parse_flow(line: str) -> Flow:
    """Return the flow on a line, without its datapath and pipeline. Never raises."""
    parts = _FLOW.match(line)
    if parts is None:
        return Flow("", "", 0, "", 0, "", "", raw=line, known=False)
    return Flow(
        datapath="",
        pipeline="",
        table=int(parts["table"]),
        stage=parts["stage"],
        priority=int(parts["priority"]),
        match=parts["match"],
        actions=parts["actions"],
        uuid=parts["uuid"] or "",
        raw=line,
    )


def parse_flows(text: str) -> Iterator[Flow]:
    """Yield the flows among the lines of ``text``; skip other lines."""
    datapath = pipeline = ""
    for line in text.splitlines():
        if header := _HEADER.match(line):
            datapath = header["name"] or header["uuid"]
            pipeline = header["pipeline"]
        elif (flow := parse_flow(line)).known:
            yield replace(flow, datapath=datapath, pipeline=pipeline)


class StageFlows(Struct, frozen=True):
    """The lines of one table of a datapath."""

    pipeline: str
    table: int
    stage: str
    lines: list[bytes]


_Tables = defaultdict[bytes, list[bytes]]
"""The lines of each table, by its number and name as printed."""


class FlowStore:
    """The flows of lflow-list, by datapath and table."""

    def __init__(self) -> None:
        self._pipelines: dict[tuple[str, str, str], _Tables] = {}  # by UUID, name and pipeline of a datapath
        self._tables: _Tables = defaultdict(list)  # of the pipeline that is being read

    def feed(self, part: bytes) -> None:
        """Take the next whole lines."""
        tables = self._tables
        for line in part.split(b"\n"):
            if line.startswith((b"  table=", b"  uuid=")):
                tables[line[line.find(b"table=") : line.find(b")")]].append(line)
            elif header := _HEADER.match(line.decode(errors="replace")):
                place = header["uuid"], header["name"] or "", header["pipeline"]
                tables = self._tables = self._pipelines.setdefault(place, defaultdict(list))

    def stages(self, datapath: str) -> list[StageFlows]:
        """Return the tables of a datapath (by name or UUID): ingress, then egress, each by number."""
        stages = [
            StageFlows(pipeline, int(table["table"]), table["stage"].decode(errors="replace"), lines)
            for (uuid, name, pipeline), tables in self._pipelines.items()
            if datapath in (uuid, name)
            for text, lines in tables.items()
            if (table := _TABLE.match(text))
        ]
        return sorted(stages, key=lambda table: (table.pipeline == "egress", table.table))
