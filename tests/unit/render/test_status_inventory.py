"""The nodes and the tree of subnets on the Status screen, also of a large cluster."""

import pytest
from rich.cells import cell_len

from ko_tui.backend.commands.status.model import ChassisHealth, Health
from ko_tui.backend.commands.status.overview import Overview
from ko_tui.backend.commands.status.subnets import NetworkUse, SubnetUse
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import plain
from ko_tui.render.status.items import Block, line_count
from ko_tui.render.status.model import StatusModel
from ko_tui.render.status.network import NetworkTree
from tests.support.faults_for_tests import AnyFault

SUBNETS = [
    SubnetUse(
        f"net-{number:04}", f"vpc-{number // 4}", "10.0.0.0/24", *((253, 0) if number == 777 else (3, 250))
    )
    for number in range(1000)
]
NETWORK = NetworkUse(sorted({subnet.vpc for subnet in SUBNETS}), SUBNETS)


def node(number: int) -> ChassisHealth:
    name = f"ip-10-0-{number // 250}-{number % 250}.eu-west-1.compute.internal"
    if number == 1500:
        return ChassisHealth(name, registered=False)
    return ChassisHealth(name, True, "10.0.0.1", controller="connected" if number > 1996 else "")


def large_model(network: NetworkUse | None = NETWORK) -> StatusModel:
    health = Health(0, chassis=list(map(node, range(2000))), network=network)
    return StatusModel(Overview(0, health, health))


def texts(blocks: list[Block]) -> list[str]:
    return [plain(line) for _, lines in blocks for line in lines]


@pytest.mark.parametrize(("width", "height"), [(66, 18), (76, 41), (116, 60), (56, 5), (76, 3)])
def test_a_large_cluster_fills_the_room_and_no_more(width: int, height: int) -> None:
    blocks = large_model().inventory_blocks(width, height)
    assert height - 3 <= line_count(blocks) <= height
    assert all(cell_len(text.rstrip()) <= width for text in texts(blocks))


def test_what_needs_attention_is_listed_and_the_rest_is_counted() -> None:
    blocks = large_model().inventory_blocks(76, 41)
    nodes, subnets = (
        [item.object.name for item, _ in blocks if item.object and item.object.kind == kind]
        for kind in ("Node", "Subnet")
    )
    assert nodes[0] == node(1500).node and "net-0777" in subnets
    shown = "\n".join(texts(blocks))
    assert f"{2000 - len(nodes):,} more nodes" in shown and f"{1000 - len(subnets)} more subnets" in shown


@pytest.mark.parametrize("is_old", [False, True])
def test_only_a_node_that_was_just_queried_is_green(is_old: bool) -> None:
    model = large_model()
    model.is_old = is_old
    blocks = model.inventory_blocks(76, 41)
    green = [item.key for item, lines in blocks if any(tone == "good" for line in lines for _, tone in line)]
    assert green == ([] if is_old else [node(number).node for number in (1997, 1998, 1999)])


def test_subnets_that_were_not_read_are_not_an_empty_network() -> None:
    model = large_model(None)
    assert not [item for item, _ in model.inventory_blocks(76, 41) if item.section == "network"]
    [row] = texts([block for block in model.blocks(76, 20) if block[0].opens_network])
    assert row.split()[1:] == ["Network", "not", "checked"]


def test_the_subnet_of_a_failing_pod_is_marked_and_kept() -> None:
    finding = Finding(
        AnyFault("port"), Severity.CRITICAL, "a/b has no network", cause=ObjectRef("Pod", "b", namespace="a")
    )
    blocks = NetworkTree(NETWORK, [finding], {"a/b": "net-0900"}).section(76, 6)
    [row] = [text for text in texts(blocks) if glyphs().bad in text]
    assert "net-0900" in row


@pytest.mark.parametrize(
    ("used", "free", "filled", "text"),
    [
        (252, 1, 7, "252 of 253"),
        (253, 0, 8, "253 of 253"),
        (5, 2**64, 0, "5 used"),
        (None, None, 0, "not counted"),
    ],
)
def test_the_bar_is_full_only_without_free_addresses(used: int, free: int, filled: int, text: str) -> None:
    network = NetworkUse(["v"], [SubnetUse("net", "v", "10.0.0.0/24", used, free)])
    _, row = texts(NetworkTree(network, (), {}).blocks(76))
    assert (row.count(glyphs().bar), row.rstrip().endswith(text)) == (filled, True)
