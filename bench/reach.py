"""Who reaches a Service: sources that are alike traced once, against each source traced alone, in the same run.

Goals: 2,000 sources at least 25 times faster than each alone, with at most 1.2 times the memory. Alone is measured on a
few sources, which tells the time of all.
"""

from __future__ import annotations

import re
import subprocess
import sys
import time
from typing import Any

import msgspec
from msgspec.structs import replace

from bench.simulate import line, resident
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.reach.reachability import MIN_SOURCES_TO_GROUP, Reachability
from ko_tui.backend.session import Session
from ko_tui.backend.trace.request import parse_words
from tests.saved import open_model

SOURCES = 2000
MODEL = "default/multi-peer"  # the pod that all others are like
REQUEST = "everybody svc/default/web tcp 80"


def grown(count: int) -> Session:
    """The saved model with ``count`` more pods, which the flows name as they name the model."""
    session = open_model()
    inventory = session.inventory()
    model = next(end for end in inventory.endpoints if end.key == MODEL)
    database: Any = session.source
    southbound = database.database("sb")
    stored = {
        (table, uuid): text
        for table in ("Logical_Flow", "Port_Binding")
        for uuid, row in southbound.tables[table]._rows.items()
        if _names(model).search(text := row if isinstance(row, str) else bytes(msgspec.Raw(row)).decode())
    }
    ends: list[Endpoint] = []
    changes = []
    for number in range(count):
        name, address = f"more-{number}", f"10.16.{100 + number // 250}.{number % 250 + 1}"
        mac = f"0a:00:00:00:{number // 256:02x}:{number % 256:02x}"
        v6 = f"fd00:10:16::f{number:x}"
        end = replace(
            model, name=name, lsp=f"{name}.default", ips=(address, v6)[: len(model.ips)], mac=mac, uid=name
        )
        ends.append(end)
        words = dict(zip((model.lsp, model.mac, *model.ips), (end.lsp, mac, *end.ips), strict=True))
        for index, ((table, _), text) in enumerate(stored.items()):
            row = msgspec.json.decode(_names(model).sub(lambda found, w=words: w[found[0]], text))  # type: ignore[misc]
            if table == "Port_Binding":
                row["tunnel_key"] = 1000 + number
            changes.append((table, f"{index:08x}-0000-4000-8000-{number:012x}", row))
    database._databases["sb"] = southbound.changed(changes)
    session.cache.forget("inventory")
    session.cache.get("inventory", lambda: replace(inventory, endpoints=(*inventory.endpoints, *ends)))
    return session


def _names(end: Endpoint) -> re.Pattern[str]:
    words = "|".join(re.escape(word) for word in (end.lsp, end.mac, *end.ips))
    return re.compile(rf"(?<![\w.:])(?:{words})(?![\w.:])")


def measure(way: str) -> None:
    """In a process of its own: seconds for all sources, and megabytes."""
    session = grown(SOURCES)
    reachability, request = Reachability(session), parse_words(REQUEST.split())
    few = {f"default/more-{number}" for number in range(MIN_SOURCES_TO_GROUP - 1)}
    chosen = (lambda end: end.key in few) if way == "alone" else lambda end: end.name.startswith("more-")
    reachability.to(request, is_source=lambda end: end.key == MODEL)  # loads the databases
    begun = time.perf_counter()
    found = reachability.to(request, is_source=chosen)
    seconds = (time.perf_counter() - begun) * SOURCES / len(found)
    reached = len({one.reached for one in found}) == 1 and found[0].reached
    print(seconds, resident(), int(bool(reached)))


def main() -> None:
    if len(sys.argv) > 1:
        measure(sys.argv[1])
        return
    figures = {}
    for way in ("alone", "grouped"):
        command = [sys.executable, "-m", "bench.reach", way]
        printed = subprocess.run(command, capture_output=True, text=True, check=True).stdout
        figures[way] = [float(word) for word in printed.split()]
    (alone, memory_alone, reached), (grouped, memory, same) = figures["alone"], figures["grouped"]
    print(f"# {SOURCES} sources: {alone:.0f} s each alone, {grouped:.1f} s grouped")
    line("reach_same_result", float(reached == same == 1), "1", reached == same == 1)
    line("reach_faster_than_alone", alone / grouped, ">=25", alone / grouped >= 25)
    line("reach_memory_of_alone", memory / memory_alone, "<=1.2", memory <= 1.2 * memory_alone)


if __name__ == "__main__":
    main()
