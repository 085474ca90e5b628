"""The whole crawl: no route of three keys leads to a screen that breaks a rule of the crawler."""

import pytest

from tests.integration.screens.conftest import immediate_second_reading, own_files
from tests.integration.screens.crawler.crawl import Limits, assert_no_defects
from tests.integration.screens.crawler.flow_rules import assert_no_cut_words
from tests.integration.screens.crawler.form_rules import form_findings
from tests.integration.screens.crawler.menu_rules import assert_menus_work
from tests.integration.screens.crawler.starts import CLUSTERS, SIZES
from tests.integration.screens.crawler.step_rules import step_findings
from tests.support.step_pages import DEMO_TRACES

__all__ = ["immediate_second_reading", "own_files"]


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("size", SIZES, ids=lambda size: f"{size[0]}x{size[1]}")
@pytest.mark.parametrize("cluster", CLUSTERS)
async def test_three_keys_from_every_start(cluster: str, size: tuple[int, int]) -> None:
    await assert_no_defects(cluster, size, Limits())


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("size", SIZES)
async def test_every_listed_action_runs(size: tuple[int, int]) -> None:
    await assert_menus_work(size, runs=True)


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("line", [":flows ovn-default", ":flows ovn-cluster", ":openflow kube-ovn-worker2"])
async def test_no_word_is_cut_in_any_table_of_flows(line: str) -> None:
    await assert_no_cut_words(CLUSTERS["demo"], [line])


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("line", DEMO_TRACES)
async def test_each_stage_is_explained_and_each_name_opens(line: str, size: tuple[int, int]) -> None:
    assert not [finding async for finding in step_findings(line, size)]


@pytest.mark.timeout(5400)
async def test_the_form_and_the_trace_agree_on_each_pair_of_ends() -> None:
    assert not [finding async for finding in form_findings()]
