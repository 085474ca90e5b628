"""Lists of tens of thousands of pods."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

from ko_tui.backend.access.cluster.inventory import list_inventory
from ko_tui.backend.access.source import (
    PODS,
)
from tests.integration.source_lab import opened, source
from tests.support.lab.handle import ApiOnlyLab
from tests.support.large_lists import many

__all__ = ["many", "source"]


def test_fifty_thousand_pods_come_in_pages(many: ApiOnlyLab) -> None:
    pages: list[int] = []
    with opened(many) as source:
        listed = source.list(PODS, on_page=lambda page: pages.append(len(page)))
    assert len(listed.items) == 50_000 and listed.complete
    assert pages == [500] * 100
    assert [p.name for p in listed.items] == sorted(p.name for p in listed.items)
    asked = [a.query for a in many.audit if a.verb == "list"]
    assert len(asked) == 100 and all("limit=500" in q for q in asked)


def test_an_inventory_is_made_page_by_page_and_begun_again(many: ApiOnlyLab) -> None:
    many.faults.add("expired_continue", times=1)
    counts: list[int] = []
    with opened(many) as source, ThreadPoolExecutor(2) as pool:
        found = list_inventory(source, pool, on_progress=lambda rows: counts.append(len(rows)))
    pods = [e.key for e in found.endpoints if e.kind == "pod"]
    assert len(pods) == len(set(pods)) == 50_000
    assert counts[:3] == [500, 0, 500] and counts[-1] == 50_000
