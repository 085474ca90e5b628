"""No key leads to a screen that breaks a rule of the crawler."""

from __future__ import annotations

import pytest

from tests.integration.screens.crawler.crawl import Limits, assert_no_defects
from tests.integration.screens.crawler.starts import SIZES

SMALL, WIDE = SIZES


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("starts", ["status namespace", "blocked acls"])
async def test_the_keys_of_the_main_screens(starts: str) -> None:
    await assert_no_defects("demo", SMALL, Limits(depth=1, budget=13, rows=4), *starts.split())


async def test_the_first_rows_of_a_recorded_cluster_on_a_wide_terminal() -> None:
    await assert_no_defects("recorded", WIDE, Limits(budget=0, rows=4), "status", "dns", "openflow")
