"""The rule for the trace form: its fields, its preview and the trace that Enter opens have one packet."""

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import closing
from itertools import product
from typing import Literal, NamedTuple, get_args

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.session import open_session
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.screens.trace.result import TraceScreen
from tests.integration.screens.crawler.program import Program, started
from tests.integration.screens.crawler.starts import CLUSTERS, SIZES
from tests.integration.screens.crawler.view import Finding

Way = Literal["typed", "matched", "from Pods", "edited", "offered"]
WAYS: tuple[Way, ...] = get_args(Way)
USUAL_OFFERS = 4  # the gateway, DNS, the API server and an outside address


class Entry(NamedTuple):
    """Two ends, and the way to enter them. An offered ``destination`` is the number of its row."""

    way: Way
    source: str
    destination: str


def all_entries(endpoints: Sequence[Endpoint]) -> Iterator[Entry]:
    """Yield each pair of ends in one of the ways, and the first offers of each source. Each end gets each way."""
    sources = [end.key for end in endpoints if end.kind != "service" and not end.why_untraceable]
    destinations = [end.key for end in endpoints if end.ips and (end.kind == "service" or end.key in sources)]
    for (row, source), (column, destination) in product(enumerate(sources), enumerate(destinations)):
        yield Entry(WAYS[(row + column) % (len(WAYS) - 1)], source, destination)
    for source, row in product(sources, range(USUAL_OFFERS)):
        yield Entry("offered", source, str(row + 1))


async def form_findings(entries: Sequence[Entry] = ()) -> AsyncIterator[Finding]:
    """Yield the entries on the demo that break the rule; by default, of all entries."""
    with closing(open_session(CLUSTERS["demo"])) as cluster:
        async with started(cluster, SIZES[0]) as program:
            for entry in entries or all_entries(cluster.inventory().endpoints):
                await _enter(program, entry)
                if problem := await _problem(program):
                    yield Finding("form", problem[0], " ".join(entry), problem[1])


async def _enter(program: Program, entry: Entry) -> None:
    way, source, destination = entry
    if way == "from Pods":  # what T and t open
        await program.take(f":trace to {destination}", f":trace from {source}")
        if source == destination:
            await program.take(f"+{destination}")
    elif way == "edited":
        if not isinstance(program.screen, TraceScreen):
            await program.take(":trace client 8.8.8.8")
        await program.take("e", f"source={source}", f"destination={destination}")
    elif way == "typed":
        await program.take(":trace only to x", "destination=", f"source={source}", "enter", f"+{destination}")
    elif way == "offered":
        await program.take(f":trace only from {source}", *["down"] * int(destination))
    else:
        await program.take(f":trace only from {source}", f"+{destination[1:]}")
        choices = program.screen.choices
        await program.take(*["down"] * [item.value for item in choices.items].index(destination))


async def _problem(program: Program) -> tuple[str, str] | None:
    """Press Enter until the trace opens. Return how it differs from what the form showed before, if it does."""
    form = program.screen
    preview = form.previewer.current
    shown = form.field("protocol").value, form.field("port").value
    await program.take("enter")
    if program.screen is form:  # that has accepted a match
        await program.take("enter")
    if not isinstance(program.screen, TraceScreen):
        return ("a preview without a trace", preview.plan.request.line()) if preview else None
    traced = program.screen.result
    request = traced.plan.request
    if preview is None:
        return "a trace without a preview", request.line()
    if preview.result.plan.packet != traced.plan.packet:
        return "another packet", f"{preview.plan.request.line()}, then {request.line()}"
    if _verdict(preview.result) != _verdict(traced):
        return "another verdict", f"{preview.result.headline}, then {traced.headline}"
    if shown != (request.protocol, str(request.dst_port or "")):
        return "a value that was not in its field", f"{shown}, then {request.line()}"
    return None


def _verdict(result: Connection) -> object:
    return result.outcome, result.leg.flows.effect
