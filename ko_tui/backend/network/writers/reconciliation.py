"""What the writers of Services and of Kube-OVN's own kinds work with: the objects, the rows, and the flags."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from functools import cached_property
from typing import Any
from zlib import crc32

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.base import ObjectT
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import PODS
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.findings import known_objects
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError
from ko_tui.backend.network.writers.manifests import ObjectManifest, outside_ovn
from ko_tui.backend.network.writers.northbound import VENDOR_IDS, NorthboundTransaction
from ko_tui.backend.network.writers.northbound_draft import NorthboundDraft
from ko_tui.texts.i18n import tr

STAND_IN_PREFIX = "02:00:"  # of the MAC addresses that stand for random ones


class Reconciliation:
    """The work of kube-ovn-controller for one object. ``cluster`` has the objects after the change."""

    def __init__(
        self, cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction
    ) -> None:
        self.cluster = cluster
        self.manifest = manifest
        self.release = transaction.release
        self.flags = controller_flags(cluster)
        self.draft = NorthboundDraft(transaction.database)
        self.notes = transaction.notes
        self.findings = transaction.findings
        self._by_name: dict[str, dict[str, Any]] = {}

    def objects(self, kind: type[ObjectT]) -> Collection[ObjectT]:
        """Return the objects of a kind. A failure to list them goes to ``findings``."""
        return known_objects(self.cluster, kind, self.findings)

    def object(self, kind: type[ObjectT], name: str) -> ObjectT | None:
        """Return a cluster-scoped object, or None."""
        if kind.kind not in self._by_name:
            self._by_name[kind.kind] = {item.name: item for item in self.objects(kind)}
        return self._by_name[kind.kind].get(name)

    def subnet(self, name: str) -> Subnet | None:
        return self.object(Subnet, name)

    def subnets_of(self, vpc: str) -> list[Subnet]:
        return [subnet for subnet in self.objects(Subnet) if subnet.spec.vpc == vpc]

    def pods(self, namespace: str) -> list[Pod]:
        """Return the pods of a namespace. Raises ClusterError."""
        return [Pod(item) for item in self.cluster.source.list(PODS, namespace=namespace).items]

    @property
    def endpoints(self) -> Sequence[Endpoint]:
        """The pods and nodes that can become members of a port group."""
        return self.cluster.inventory().endpoints

    @cached_property
    def nodes(self) -> list[Node]:
        return sorted(self.objects(Node), key=lambda node: node.name)

    @property
    def vendor_ids_since_1_15(self) -> dict[str, str]:
        """The external IDs of static routes, load balancers and address sets, which older releases leave empty."""
        return dict(VENDOR_IDS) if self.release >= (1, 15) else {}

    def report_node_fields(self, *fields: str) -> None:
        """Add a finding if one of these fields of an existing object changes. They take effect outside OVN."""
        changed = [f"spec.{name}" for name in fields if name in self.manifest.changed_fields]
        if changed and not self.manifest.is_new:
            self.findings.append(outside_ovn(self.manifest, changed))


@contextmanager
def reconciling(
    cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction
) -> Iterator[Reconciliation]:
    """Add the changes of a draft to ``transaction``. InvalidFieldError ends the work, and keeps the earlier steps."""
    work = Reconciliation(cluster, manifest, transaction)
    try:
        yield work
    except InvalidFieldError as error:
        work.notes.append(
            tr(
                "Kube-OVN applies only part of {name}: {problem}.",
                name=manifest.title,
                problem=error.problem,
            )
        )
    transaction.operations += work.draft.operations()


def stand_in_mac(name: str) -> str:
    """Return a MAC address for a port. Kube-OVN chooses one at random."""
    return f"{STAND_IN_PREFIX}{crc32(name.encode()).to_bytes(4).hex(':')}"
