"""No key leads to a screen that breaks a rule of the crawler."""

import pytest

from tests.integration.screens.crawler.crawl import Limits, assert_no_defects
from tests.integration.screens.crawler.flow_rules import assert_no_cut_words
from tests.integration.screens.crawler.menu_rules import assert_menus_work
from tests.integration.screens.crawler.starts import CLUSTERS, SIZES
from tests.integration.screens.crawler.step_rules import step_findings

SMALL, WIDE = SIZES


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("starts", ["status namespace", "blocked acls"])
async def test_the_keys_of_the_main_screens(starts: str) -> None:
    await assert_no_defects("demo", SMALL, Limits(depth=1, budget=13, rows=4), *starts.split())


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("line", [":flows ovn-default", ":flows ovn-cluster", ":openflow kube-ovn-worker2"])
async def test_no_word_is_cut_in_flows(line: str) -> None:
    await assert_no_cut_words(CLUSTERS["demo"], [line], every=11)


async def test_the_first_rows_of_a_recorded_cluster_on_a_wide_terminal() -> None:
    await assert_no_defects("recorded", WIDE, Limits(budget=0, rows=4), "status", "dns", "openflow")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("size", SIZES)
async def test_each_stage_of_a_blocked_trace_is_explained_and_the_last_names_open(
    size: tuple[int, int],
) -> None:
    assert not [finding async for finding in step_findings("server prod/api tcp 80", size, names_from=16)]


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    "screens",
    [
        "status",
        "pods,groups",
        "blocked,dns,tables,outside",
        "datapaths,acls,openflow,logical openflow,registers",
        "fork,why,subnet,output",
        "changes,drops,netpol",
    ],
)
async def test_every_row_opens_and_every_action_is_listed(screens: str) -> None:
    await assert_menus_work(SMALL, *screens.split(","))
