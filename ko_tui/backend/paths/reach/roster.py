"""Number the endpoints that can send, so that a set of them is a bit mask."""

from collections.abc import Collection, Iterable, Iterator

from ko_tui.backend.access.cluster.endpoints import Endpoint, by_address, has_own_port
from ko_tui.ovn.packet import split_port
from ko_tui.util.bit_masks import mask_of, masks_by_key, set_bits


class Roster:
    """The ``senders`` among some ``endpoints``: those with their own port. The pods of a workload are adjacent."""

    def __init__(self, endpoints: Collection[Endpoint]) -> None:
        self.endpoints = {endpoint.key: endpoint for endpoint in endpoints}
        self.senders = sorted(filter(has_own_port, self.endpoints.values()), key=_by_workload)
        self.numbers = {endpoint.key: number for number, endpoint in enumerate(self.senders)}
        self.all = (1 << len(self.senders)) - 1
        self._owners = by_address(self.endpoints.values())
        self.on_node = masks_by_key(sender.node for sender in self.senders)
        self.on_switch = masks_by_key(sender.switch for sender in self.senders)
        self.with_groups = masks_by_key(sender.security_groups for sender in self.senders)
        self.nodes = self.mask(sender for sender in self.senders if sender.kind == "node")
        self.with_nics = self.mask(sender for sender in self.senders if sender.attached)
        self.with_family = {
            family: self.mask(each for each in self.senders if each.ip(family)) for family in (4, 6)
        }
        self._of_pod = masks_by_key(
            each.uid if each.attached or each.kind == "attachment" else "" for each in self.senders
        )

    def bit(self, endpoint: Endpoint) -> int:
        """Return the mask of one endpoint; 0 if it is not a sender."""
        number = self.numbers.get(endpoint.key)
        return 0 if number is None else 1 << number

    def mask(self, senders: Iterable[Endpoint]) -> int:
        return mask_of(self.numbers[sender.key] for sender in senders)

    def members(self, mask: int) -> Iterator[Endpoint]:
        return map(self.senders.__getitem__, set_bits(mask))

    def same_host(self, destination: Endpoint) -> int:
        """Return the senders that have an address of a destination, or are NICs of the same pod."""
        mask = self._of_pod.get(destination.uid, 0) if destination.uid else 0
        for address in destination.ips:
            mask |= self.with_address(address)
        return mask

    def with_address(self, address: str) -> int:
        """Return the senders that have an address."""
        return sum(map(self.bit, self._owners.get(address, ())))

    def receiver(self, backend: str) -> Endpoint:
        """Return the owner of a backend's address; only the address unless there is exactly one."""
        address = split_port(backend)[0]
        owners = self._owners.get(address, ())
        return owners[0] if len(owners) == 1 else Endpoint("address", address, ips=(address,))


def _by_workload(endpoint: Endpoint) -> tuple[str, ...]:
    return endpoint.vpc, endpoint.switch, endpoint.namespace, endpoint.workload, endpoint.key
