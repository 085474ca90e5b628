"""The outcomes of all connections in one state of the network."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cached_property

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.paths.reach.cluster_sets import senders_of
from ko_tui.backend.paths.reach.network_state import CONNECTED, NetworkState, Traffic, backends_text
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.ovn.packet import split_port
from ko_tui.ovn.sets.connections import ConnectionSets
from ko_tui.ovn.sets.endings import Ending, Fate
from ko_tui.ovn.sets.evaluation import Evaluation, Extent
from ko_tui.ovn.sets.hosts import Hosts
from ko_tui.ovn.sets.labels import Labels
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.util.bit_masks import lowest_bit, masks_by_key, merge_masks, refine, set_bits

_Values = Mapping[Variable, int]


class StateSets:
    """The connections from a roster to its senders and then to ``services``, in the space of a ``base`` if given."""

    def __init__(
        self,
        state: NetworkState,
        roster: Roster,
        services: Sequence[Endpoint],
        family: int,
        base: StateSets | None,
    ) -> None:
        self._state = state
        self._roster = roster
        self._family = family
        nics = [state.changed_nics.get(sender.key, sender) for sender in roster.senders]
        addresses = [endpoint.ip(family) for endpoint in (*nics, *services)]
        hosts = Hosts(family, senders_of(state.cluster, nics, family), addresses)
        self._owners = merge_masks((address, 1 << n) for n, nic in enumerate(nics) for address in nic.ips)
        known = state.connection_sets.get(family)
        if base is not None:
            known = base.sets.updated(state.simulator, hosts)
        elif known is None or known.hosts != hosts:
            known = state.connection_sets[family] = ConnectionSets(
                state.simulator, hosts, checkpoint=check_cancelled
            )
        self.sets: ConnectionSets = known

    @property
    def evaluation(self) -> Evaluation:
        """What is evaluated so far."""
        return self.sets.evaluate(self.sets.space.none)

    def passing(self, connections: PacketSet, extent: Extent = Extent.REPLIES) -> Labels[Ending]:
        """Return the endings of those connections that no flow drops."""
        endings = self.sets.evaluate(connections, extent).endings.within(connections)
        return endings.where(lambda ending: ending.fate is not Fate.DROPPED)

    @cached_property
    def by_snat(self) -> dict[str, int]:
        """The senders by their address on a physical network."""
        return masks_by_key(self._state.snat_address(sender, self._family) for sender in self._roster.senders)

    def shares_address(self, destination: Endpoint) -> bool:
        return self._owners.get(destination.ip(self._family), 0).bit_count() > 1

    def outcomes(
        self, destination: Endpoint, traffic: Traffic, values: _Values, sources: int
    ) -> dict[str, int]:
        """Return sources by the text of their ConnectionOutcome. What the sets cannot decide is simulated."""
        classes = self.evaluation.endings.senders({**values, Variable.BACKEND: 0})
        if destination.kind == "address":
            next_hops = self._senders(self._returning, values)
            blocks = refine(sources, [*classes.values(), *self.by_snat.values(), next_hops])
            texts = [(self._simulate(lowest_bit(block), destination, traffic), block) for block in blocks]
        elif destination.kind == "service":
            texts = self._service_texts(values, sources)
        else:
            texts = [(CONNECTED, _with_fates(classes, Fate.DELIVERED) & self._reaching(destination, values))]
        unknown = sources & self._senders(self.unknown, values)
        texts = [(text, mask & sources & ~unknown) for text, mask in texts]
        texts += ((self._simulate(number, destination, traffic), 1 << number) for number in set_bits(unknown))
        return merge_masks([*texts, ("", sources - sum(mask for _, mask in texts))])

    @cached_property
    def unknown(self) -> PacketSet:
        """The connections with an unknown fate. Read it after all are evaluated."""
        return self.evaluation.with_fate(Fate.UNKNOWN)

    @cached_property
    def _stalled(self) -> PacketSet:
        return self.sets.stalled(self.evaluation)

    @cached_property
    def _returning(self) -> PacketSet:
        """The connections of gateway pods that are routed to themselves. They stand for no other sender."""
        return self.sets.returning(self.evaluation.covered & self.sets.to_outside)

    def _senders(self, connections: PacketSet, values: _Values) -> int:
        space = self.sets.space
        return space.mask(space.project(space.given(connections, values), Variable.SENDER))

    def _reaching(self, destination: Endpoint, values: _Values) -> int:
        """Return the senders whose packets do not go to another port with the same address."""
        if not self.shares_address(destination):
            return -1
        return self._senders(self.sets.reaching([destination.lsp], self.evaluation.covered), values)

    def _simulate(self, sender: int, destination: Endpoint, traffic: Traffic) -> str:
        check_cancelled()
        return self._state.outcome(self._roster.senders[sender], destination, traffic).text

    def _service_texts(self, values: _Values, sources: int) -> list[tuple[str, int]]:
        texts = []
        for (backends, *_), clients in self.evaluation.backends.senders(
            {**values, Variable.BACKEND: 0}
        ).items():
            served = {
                each: self._served(each, {**values, Variable.BACKEND: n}) for n, each in enumerate(backends)
            }
            for block in refine(clients & sources, served.values()):
                texts.append(
                    (backends_text({each: bool(mask & block) for each, mask in served.items()}), block)
                )
        return texts

    def _served(self, backend: str, values: _Values) -> int:
        """Return the senders that a backend responds to. One outside of OVN is taken to, if their packets leave."""
        classes = self.evaluation.endings.senders(values)
        own = self._owners.get(split_port(backend)[0], 0)
        lasting = ~self._senders(self._stalled, values)
        if not own:
            return lasting & _with_fates(classes, Fate.FORWARDED)
        hairpins = self.sets.evaluate(self.sets.space.none, Extent.HAIRPINS).endings.senders(values)
        hairpins = {endings: mask for endings, mask in hairpins.items() if mask & own}
        return lasting & (
            _with_fates(classes, Fate.DELIVERED) & ~own | _with_fates(hairpins, Fate.DELIVERED) & own
        )


def _with_fates(classes: Mapping[tuple[Ending, ...], int], fate: Fate) -> int:
    """Return the senders whose requests have a fate by every next hop, and whose replies are not lost."""
    return sum(
        mask for ends, mask in classes.items() if all(end.fate is fate and not end.is_reply for end in ends)
    )
