"""All comparisons. Findings of the same severity keep this order, so causes come before their effects."""

from __future__ import annotations

from ko_tui.backend.drift import ports, unowned_ports
from ko_tui.backend.drift.comparison import Comparison, for_objects, for_rows
from ko_tui.backend.drift.network.registry import NETWORK_COMPARISONS, SERVICE_COMPARISONS
from ko_tui.backend.drift.policies.registry import POLICY_COMPARISONS
from ko_tui.backend.kinds.nodes import Node
from ko_tui.backend.kinds.pods import Pod

COMPARISONS: tuple[Comparison, ...] = (
    *NETWORK_COMPARISONS,
    for_objects(Node, ports.compare_node),
    for_objects(Pod, ports.compare_pod),
    for_rows(ports.PORTS, unowned_ports.compare_port, unowned_ports.COLUMNS),
    # Policies and security groups
    *POLICY_COMPARISONS,
    *SERVICE_COMPARISONS,
)
