"""No key leads to a screen that breaks a rule of the crawler."""

from __future__ import annotations

import pytest

from tests.integration.screens.crawler.crawl import Limits, crawl
from tests.integration.screens.crawler.report import Report
from tests.integration.screens.crawler.starts import CLUSTERS, SIZES

SMALL, WIDE = SIZES


async def assert_no_defects(cluster: str, size: tuple[int, int], limits: Limits, *starts: str) -> None:
    report = Report()
    await crawl(report, cluster, size, limits, starts)
    assert report.states.total() > len(starts), "no key had an effect"
    assert not report.defects, "\n".join([report.summary(), *report.lines()])


async def test_the_keys_of_the_four_screens() -> None:
    limits = Limits(depth=1, budget=13, rows=4)
    await assert_no_defects("demo", SMALL, limits, "status", "namespace", "blocked", "acls")


async def test_the_first_rows_of_a_recorded_cluster_on_a_wide_terminal() -> None:
    await assert_no_defects("recorded", WIDE, Limits(budget=0, rows=4), "status", "dns", "openflow")


@pytest.mark.sample(cases=1)
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("size", SIZES, ids=lambda size: f"{size[0]}x{size[1]}")
@pytest.mark.parametrize("cluster", CLUSTERS)
async def test_three_keys_from_every_start(cluster: str, size: tuple[int, int]) -> None:
    await assert_no_defects(cluster, size, Limits())
