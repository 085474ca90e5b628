"""What a VM has without a pod: its definition, and the addresses that Kube-OVN keeps for it."""

from collections.abc import Sequence
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.vms import VirtualMachine, VmDefinition
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.kinds import list_optional
from ko_tui.backend.model.names.syntax import VM_KINDS, ResourceName, parse_resource
from ko_tui.backend.model.unread import read_if_available, read_or
from ko_tui.backend.model.vms.guest import vm_definition


class StoppedVm(NamedTuple):
    namespace: str
    name: str
    definition: VmDefinition | None
    ips: Sequence[IP]

    @property
    def key(self) -> str:
        return f"{self.namespace}/{self.name}"

    @property
    def ports(self) -> list[Endpoint]:
        """The NICs that its IP objects describe."""
        return [
            Endpoint(
                "vm",
                self.name,
                self.namespace,
                ips=tuple(ip.addresses),
                mac=ip.spec.mac_address,
                switch=ip.subnet,
                lsp=ip.name,
                provider=ip.name.removeprefix(f"{self.name}.{self.namespace}").lstrip(".")
                or DEFAULT_PROVIDER,
            )
            for ip in self.ips
        ]


def is_deleted(model: Model, vm: str) -> bool:
    """Return whether ``NAMESPACE/NAME`` certainly has neither a definition nor an instance. Raises UnreadError."""
    kinds = VmDefinition, VirtualMachine
    if any(read_if_available(True, model.object, kind, vm) for kind in kinds):
        return False
    # A snapshot may have only some objects of a kind, which then cannot be listed.
    return model.cluster.live or all(
        read_if_available(None, model.objects, kind) is not None for kind in kinds
    )


def find_stopped_vm(cluster: Cluster, text: str) -> StoppedVm | None:
    """Return the VM for ``[vm/][NAMESPACE/]NAME``, a name that no pod has, or None. Raises ClusterError."""
    given, _, last = text.rpartition("/")
    plain = ResourceName("", given or cluster.default_namespace, last)
    kind, namespace, name = parse_resource(text, cluster.default_namespace) or plain
    if kind not in ("", *VM_KINDS) or "/" in namespace or not name:
        return None
    definition = vm_definition(current_model(cluster), namespace, name)
    if not (kind or definition or read_or(None, cluster.source.get, IP.resource, "", f"{name}.{namespace}")):
        return None  # a mistyped name is not worth a list of all addresses
    if any(pod.vm == name and not pod.has_ended for pod in list_optional(cluster, Pod, namespace)):
        return None
    ips = [ip for ip in list_optional(cluster, IP) if ip.is_of_vm and ip.pod == f"{namespace}/{name}"]
    return StoppedVm(namespace, name, definition, ips) if definition or ips else None
