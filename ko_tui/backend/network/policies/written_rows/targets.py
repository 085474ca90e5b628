"""The pods and Services behind the ports and addresses in the rows of policies."""

from collections.abc import Collection

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.fact import derived
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.network.policies.workloads import pod_addresses, pod_nics

PORTS = "Logical_Switch_Port"


_BY_ADDRESS = Index("Pod", lambda pod: ((address, pod.key) for address in pod_addresses(pod)))
_SERVICE_IPS = Index("Service", lambda item: ((ip, item.key) for ip in item.cluster_ips))


def pods_with_address(model: Model, address: str) -> list[Pod]:
    """Return the pods that have or had an address."""
    return [pod for key in model.lookup(_BY_ADDRESS, address) if (pod := model.object(Pod, key))]


def is_cluster_ip(model: Model, address: str) -> bool:
    """Return whether a Service has an address."""
    services = model.lookup(_SERVICE_IPS, address)
    return bool(services)


@derived
def running_nic(model: Model, port_uuid: str) -> Endpoint | None:
    """Return the NIC of a running pod or VM that has a logical switch port."""
    port = model.row(PORTS, port_uuid, ("name", "addresses"))
    if port is None:
        return None
    keys = (
        key
        for address in " ".join(port["addresses"]).split()[1:]
        for key in model.lookup(_BY_ADDRESS, address)
    )
    nics = (nic for key in keys for nic in pod_nics(model, key))
    return next((nic for nic in nics if nic.lsp == port["name"] and nic.phase == "Running"), None)


def pod_keys(model: Model, port_uuids: Collection[str]) -> list[str]:
    """Return the keys of the running pods that have these ports, sorted."""
    return sorted({nic.pod_key for uuid in port_uuids if (nic := running_nic(model, uuid))})
