"""The rules that the folds, the strip and the pages of a path must keep, without a running screen."""

import shlex
from collections.abc import Iterator
from itertools import groupby

from rich.cells import cell_len

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.model.names.lookup import cached_names
from ko_tui.backend.paths.connection.fitting import fitting_rows
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.backend.paths.debugger.flow_facts import FlowFacts, find_flow_facts
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.trace.rail import RailRow
from ko_tui.ovn.language.match import fields
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.render.lines import plain
from ko_tui.render.trace.flow_code import SELECTED
from ko_tui.render.trace.name_card import StageName
from ko_tui.render.trace.step_page import page_names, step_page
from ko_tui.render.trace.strip import draw_strip, strip_boxes

SMALL_PAGE = (78, 15)  # at 80x24
DEMO_TRACES = (
    "server prod/api tcp 80",
    "client prod/api tcp 80",
    "server svc/kube-system/kube-dns udp 53",
    "web-0 svc/kube-system/kube-dns udp 53",  # rerouted
    "server 8.8.8.8 udp 53",  # lost on the node
    "dhcp-pod 8.8.8.8 tcp 80",  # SNAT, after a wait for ARP
    "203.0.113.1 203.0.113.10 tcp 8080",  # floating IP
    "client svc/web tcp 80",
    "client svc/empty tcp 80",
    "client host-agent tcp 9100",
    "client 10.16.0.1 icmp",  # OVN replies
    "client 10.16.255.255 udp 9",  # flooded
    "client 10.16.9.9 arp-request",
    "vpc2/tenant-b vpc2/tenant-a icmp",
)


def traced_path(cluster: Cluster, line: str) -> tuple[WholePath, FlowFacts]:
    """Return the whole path of a trace, with the facts that step mode finds for it."""
    cluster.inventory()
    result = TraceQuery(words=tuple(shlex.split(line))).run(cluster, Cancel(), Frontend()).trace
    path = WholePath(result)
    return path, find_flow_facts(path, cached_names(cluster, result.plan.source, result.plan.destination))


def listed(path: WholePath) -> list[int]:
    """Return the stages that step mode visits."""
    return [index for index, stage in enumerate(path.stages) if not stage.is_idle_tier]


def fold_defects(path: WholePath) -> Iterator[str]:
    """Yield the heights at which a fold leaves a row blank, miscounts, or hides a pipeline."""
    offset = len(path.request.stages)
    on_path = {*path.request.path, *(offset + index for index in (path.reply.path if path.reply else ()))}
    for room in range(6, len(path.stages) + 20, 3):
        rows = fitting_rows(path, room, {path.deciding_stage()})
        folded = len(path.listed_stages) - sum(row.kind == "stage" for row in rows)
        if folded and len(rows) < room:
            yield f"{room} rows: {folded} stages are folded above a blank row"
        if folded != sum(row.folded for row in rows):
            yield f"{room} rows: the headings do not count {folded} folded stages"
        headings = sum(1 + row.has_egress for row in rows if row.kind == "pipeline")
        pipelines = sum(1 for _ in groupby(id(path.stages[index].block) for index in sorted(on_path)))
        if headings < pipelines and not any(row.kind == "summary" for row in rows):
            yield f"{room} rows: {headings} of {pipelines} pipelines"


def strip_defects(path: WholePath) -> Iterator[str]:
    """Yield the stages of the packet at which the strip is too wide, or lacks the cursor."""
    boxes = strip_boxes(path)
    for index in path.request.path:
        for width in (60, 80, 160):
            top, bottom = map(plain, draw_strip(boxes, RailRow("stage", index), width).lines)
            mark = "[in]" if path.stages[index].pipeline == "ingress" else "[out]"
            if max(cell_len(top), cell_len(bottom)) > width or bottom.count(mark) != 1:
                yield f"stage {index} in {width} cells: {top!r} {bottom!r}"


def page_defects(path: WholePath, facts: FlowFacts) -> Iterator[str]:
    """Yield the stages that lack a part of their page, and the names that cannot be selected or opened."""
    for index in listed(path):
        stage = path.stages[index]
        where = f"{index} {stage.stage.name}"
        page = [plain(row) for row in step_page(path, index, facts, SMALL_PAGE)]
        words = "".join("".join(page).split())
        for part in (meaning_of("stages", stage.stage.name).why, stage.effect.text):
            if "".join(part.split()) not in words:
                yield f"{where}: lacks {part!r}"
        yield from (f"{where}: too wide: {row}" for row in page if cell_len(row.rstrip()) > SMALL_PAGE[0])
        names = page_names(path, index, facts)
        tree = parse_or_none(stage.stage.match, facts.version)
        for field in fields(tree) if tree is not None else ():
            if str(field) not in (name.text for name in names):
                yield f"{where}: {field} is not a name"
        for name in names:
            rows = step_page(path, index, facts, SMALL_PAGE, name)
            if not any(tone == SELECTED for row in rows for _, tone in row):
                yield f"{where}: {name.text} has no cursor"
            card = " ".join(map(plain, StageName(name, path.stages, index, facts).lines(76)))
            if not card.strip() or "Meaning  unknown" in card or "not read" in card:
                yield f"{where}: {name.text} opens as {card!r}"
