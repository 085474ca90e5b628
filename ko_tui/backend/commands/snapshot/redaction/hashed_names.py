"""Find the hashes in the names of rows, which must follow the new names of their objects."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import product

from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.policies import NetworkPolicy
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import VpcEgressGateway
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.network.writers.egress_gateways import egress_group_name
from ko_tui.errors import KoError
from ko_tui.ovn.row_names import for_named_port, service_proxy_group

type Objects = Callable[[str], Sequence[KubeObject]]
"""Returns the saved objects of a resource, by its plural."""


def renamed_hashes(objects: Objects, rename: Callable[[str], str]) -> Iterator[tuple[str, str]]:
    """Yield each hash that a row's name can end in, with the hash for the new names."""
    return ((old.rpartition(".")[2], new.rpartition(".")[2]) for old, new in _row_names(objects, rename))


def _row_names(objects: Objects, rename: Callable[[str], str]) -> Iterator[tuple[str, str]]:
    for gateway in objects(VpcEgressGateway.resource.plural):
        renamed = KubeObject(Metadata(rename(gateway.name), rename(gateway.namespace)))
        yield egress_group_name(gateway), egress_group_name(renamed)
    subnets = objects(Subnet.resource.plural)
    centralized = [item.name for item in subnets if item.spec.get("gatewayType") == "centralized"]
    for subnet, node in product(centralized, objects(Node.resource.plural) if centralized else ()):
        yield service_proxy_group(subnet, node.name), service_proxy_group(rename(subnet), rename(node.name))
    with suppress(KoError):  # the rows of an object that cannot be decoded are not compared
        for name, *rest in _named_port_keys(objects):
            yield for_named_port("", name, *rest), for_named_port("", rename(str(name)), *rest)


def _named_port_keys(objects: Objects) -> Iterator[tuple[str | int, ...]]:
    policies = (decode_policy(NetworkPolicy.kind, item) for item in objects(NetworkPolicy.resource.plural))
    uses = {
        (port.port, port.protocol, (rule.index,) if rule.direction == "egress" else ())
        for policy in policies
        for rule in policy.all_rules
        for port in rule.ports
        if isinstance(port.port, str)
    }
    pods = map(Pod, objects(Pod.resource.plural) if uses else ())
    containers = (container for pod in pods for container in (*pod.sidecars, *pod.containers))
    numbers = {(port.name, port.port) for container in containers for port in container.ports}
    for (name, protocol, index), (declared, number) in product(sorted(uses), numbers):
        if declared == name:
            yield name, protocol, number, *index
