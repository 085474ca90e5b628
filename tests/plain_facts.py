"""Facts for the rules of a diagnosis, without a cluster."""

from __future__ import annotations

from typing import Any

from ko_tui.backend.cluster.port_bindings import PortBinding, PortBindings
from ko_tui.backend.diagnosis.facts import NoFacts
from ko_tui.ovn.explain.objects import ObjectNames


class PlainFacts(NoFacts):
    """Facts with these ports and nodes. Each other keyword is a method of ClusterFacts, and what it returns."""

    def __init__(self, *ports: PortBinding, nodes: dict[str, str] | None = None, **results: Any) -> None:
        super().__init__(None)
        self._bindings = PortBindings({port.name: port for port in ports})
        self._node_names = nodes
        defaults = {"names": ObjectNames()}
        for method, result in (defaults | results).items():
            assert hasattr(self, method), method
            setattr(self, method, lambda *_, result=result, **__: result)
