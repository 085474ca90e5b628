"""Find how the connections of all sources to a destination end, in one pass, and diagnose each ending once."""

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from functools import cache, partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import step
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.names.lookup import service_ports
from ko_tui.backend.network.services.endpoints import ready_endpoints
from ko_tui.backend.network.services.proxy import proxy_class, service_proxy
from ko_tui.backend.paths.reach.cluster_sets import connection_sets
from ko_tui.backend.paths.reach.examples import Endings, Examples, Way
from ko_tui.backend.paths.reach.likeness import kinds_of
from ko_tui.backend.paths.reach.named_senders import NamedSenders
from ko_tui.backend.paths.reach.results import Branch
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.reach.tracer import DestinationTracer, TargetPort
from ko_tui.ovn.addresses import is_plain_address
from ko_tui.ovn.packet import Protocol, split_port
from ko_tui.ovn.sets.endings import Ending, Fate
from ko_tui.ovn.sets.evaluation import Evaluation
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.texts.i18n import N_
from ko_tui.util.bit_masks import masks_by_key, refine

_Values = Mapping[Variable, int]
_UNKNOWN = (Ending(Fate.UNKNOWN),)


class Survey:
    """The connections of a roster in one IP family. The methods raise KoError.

    The ``expected`` targets are evaluated together. See ``kinds_of`` for ``unusual``.
    """

    def __init__(
        self,
        cluster: Cluster,
        roster: Roster,
        family: int,
        expected: Iterable[TargetPort],
        unusual: Container[str] = (),
    ) -> None:
        self._cluster = cluster
        self._roster = roster
        self._family = family
        self._unusual = unusual
        self._sets = connection_sets(cluster, roster, family)
        self._space = self._sets.space
        self._named = NamedSenders(self._sets)
        self._examples: dict[Budget | None, Examples] = {}
        self._evaluated: Evaluation | None = None
        with self._space.bounded():
            self._wanted = self._connections(expected)
            self._sending = self._space.mask(self._space.project(self._sets.stacks.every, Variable.SENDER))

    def pools(self, tracer: DestinationTracer, sources: int) -> Iterator[tuple[int, Sequence[Branch]]]:
        """Yield masks of sources, each with its branches: one for each backend if a load balancer takes its packets."""
        destination, protocol, port = tracer.target
        values = self._values(destination.ip(self._family), protocol, port)
        examples = self._current_examples(tracer)
        if destination.kind == "service" and service_proxy(self._cluster):
            yield sources, [self._through_proxy(examples, tracer, values, sources)]
            return
        balanced = self._balanced(values) if destination.kind in ("service", "address") else {}
        for backends, clients in balanced.items():
            if clients := clients & sources:
                sources ^= clients
                ways = (self._way(tracer, backend) for backend in backends)
                branches = [
                    self._branch(examples, way, {**values, Variable.BACKEND: n}, clients)
                    for n, way in enumerate(ways)
                ]
                yield clients, list({branch.backend: branch for branch in branches}.values())
        way = Way(tracer, destination, "", tracer.target)
        yield sources, [self._branch(examples, way, {**values, Variable.BACKEND: 0}, sources)]

    def _values(self, address: str, protocol: Protocol, port: int) -> _Values:
        """Return the variables of a destination, and include it in the next evaluations."""
        values = self._sets.values(address, protocol, port)
        with self._space.bounded():
            if not self._space.given(self._wanted, values):
                self._wanted |= self._space.point(values)
                self._evaluated = None
        return values

    def _connections(self, targets: Iterable[TargetPort]) -> PacketSet:
        on = cache(self._sets.on)
        ports = ((end.ip(self._family), protocol, port) for end, protocol, port in targets)
        return self._space.union(
            self._sets.to(address) & on(protocol, port)
            for address, protocol, port in ports
            if is_plain_address(address)
        )

    def _evaluation(self) -> Evaluation:
        if self._evaluated is None:
            with step(N_("evaluating the flows")):
                self._evaluated = self._sets.evaluate(self._wanted & self._sets.from_inside)
        return self._evaluated

    def _balanced(self, values: _Values) -> dict[Sequence[str], int]:
        with self._space.bounded():
            senders = self._evaluation().backends.senders({**values, Variable.BACKEND: 0})
        return {pools[0]: mask for pools, mask in senders.items() if len(pools) == 1}

    def _classes(self, values: _Values, sources: int) -> list[tuple[Endings, int]]:
        """Return the sources by their endings. Those that meet a tie between flows are simulated one by one."""
        space = self._space
        with space.bounded():
            evaluation = self._evaluation()
            senders = evaluation.endings.senders(values)
            tied = space.mask(space.project(space.given(evaluation.contested, values), Variable.SENDER))
        known = sources & self._sending & ~tied
        return [*((endings, mask & known) for endings, mask in senders.items()), (_UNKNOWN, sources ^ known)]

    def _branch(self, examples: Examples, way: Way, values: _Values, sources: int) -> Branch:
        """The sets do not cover the connection of a backend to itself."""
        own = sources & self._roster.with_address(split_port(way.backend)[0]) if way.backend else 0
        parts = examples.parts(way, [*self._classes(values, sources ^ own), (_UNKNOWN, own)])
        return Branch(way.receiver, way.backend, parts)

    def _way(self, tracer: DestinationTracer, backend: str) -> Way:
        receiver = self._roster.receiver(backend)
        address, port = split_port(backend)
        place = "" if self._roster.bit(receiver) and receiver.ip(self._family) == address else address
        return Way(tracer, receiver, backend, (tracer.target, port, place))

    def _through_proxy(
        self, examples: Examples, tracer: DestinationTracer, values: _Values, sources: int
    ) -> Branch:
        """Return the branch for a Service whose address a proxy translates, before or after OVN."""
        service, protocol, port = tracer.target
        names = (
            each.name for each in service_ports(service) if (each.protocol, each.number) == (protocol, port)
        )
        ready = (
            split_port(each.address)
            for name in names
            for each in ready_endpoints(self._cluster, service, name)
        )
        direct = [
            self._values(host, protocol, int(number))
            for host, number in ready
            if (":" in host) == (self._family == 6)
        ]
        classes = [
            each for to in (values, *direct) for each in self._classes({**to, Variable.BACKEND: 0}, sources)
        ]
        by_proxy = masks_by_key(
            map(partial(proxy_class, self._cluster, service=service), self._roster.senders)
        )
        parts = []
        for block in refine(sources, [*by_proxy.values(), *(mask for _, mask in classes)]):
            endings = tuple(ending for some, mask in classes if mask & block for ending in some)
            parts += examples.parts(Way(tracer, service, "", (tracer.target, block)), [(endings, block)])
        return Branch(service, "", parts)

    def _current_examples(self, tracer: DestinationTracer) -> Examples:
        """Return the examples for the nodes that may be queried now. More of them can show more problems."""
        model = current_model(self._cluster)
        if model.budget not in self._examples:
            with step(N_("comparing ports")):
                kinds = kinds_of(model, self._roster.senders, self._unusual)
            if tracer.traces_arp:
                named = (*self._roster.on_switch.values(), *self._named.by_arp_rules())
                kinds = kinds._replace(when_passed=refine(self._roster.all, [*kinds.when_passed, *named]))
            self._examples = {model.budget: Examples(self._roster, kinds, self._named)}
        return self._examples[model.budget]
