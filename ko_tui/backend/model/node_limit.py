"""Limit the nodes that one question queries, so that its cost does not grow with the cluster."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.pods import OVS_LABELS
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.advice import own_command
from ko_tui.backend.model.budget import MAX_POD_EXECS, Budget, choose_pods
from ko_tui.backend.model.current import using_model
from ko_tui.backend.model.facts.chassis import read_chassis
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_, join, tr

MAX_NODES = 5  # each takes one exec, and more for its pods and its routes


class NodesLeftOut(Fault, frozen=True):
    key = "nodes.left_out"
    severity = Severity.SKIPPED
    title = N_("Open vSwitch was not queried on {left:,} of {total:,} nodes.")
    impact = N_("A stopped daemon or an interface that is down there does not show in the result.")
    left: int
    total: int
    nodes: list[str]

    @property
    def advice(self) -> str:
        return tr("To query every node: {command}", command=own_command("status", "--all-nodes"))


class NodeLimit:
    """The nodes that a question may query: at most ``most``, or all if that is None. Use it from one thread.

    A saved cluster has no limit, since nothing runs on its nodes.
    """

    def __init__(self, cluster: Cluster, most: int | None = MAX_NODES) -> None:
        self._cluster = cluster
        self._most = most if cluster.live else None
        self._admitted: set[str] = set()
        self._offered: set[str] = set()
        self._pods = frozenset[str]()
        self.model = Model(cluster, is_narrow=True, budget=Budget() if cluster.live else None)

    def admit(self, nodes: Iterable[str], *, receivers: Iterable[str] = ()) -> list[str]:
        """Admit nodes while there is room, and return those of them that may be queried.

        The order is: ``receivers``, then those of ``nodes`` that look wrong, then the others as they are given.
        """
        preferred = list(filter(None, receivers))
        offered = list(dict.fromkeys(filter(None, (*preferred, *nodes))))
        new = [node for node in offered if node not in self._offered]
        self._offered.update(new)
        room = len(new) if self._most is None else max(0, self._most - len(self._admitted))
        if 0 < room < len(new):
            suspects = _suspect_nodes(self._cluster)
            new.sort(key=lambda node: (node not in preferred, node not in suspects))
        self._admitted.update(new[:room])
        return [node for node in offered if node in self._admitted]

    def require(self, nodes: Iterable[str]) -> None:
        """Admit nodes even beyond the limit, because the user has named them."""
        self._admitted.update(filter(None, nodes))
        self._offered |= self._admitted

    def enter(self, endpoints: Iterable[Endpoint]) -> None:
        """Allow a look into pods on admitted nodes, as far as ``choose_pods`` does."""
        if len(self._pods) < MAX_POD_EXECS:
            self._pods |= choose_pods(nic for nic in endpoints if nic.node in self._admitted)

    def allows(self, node: str) -> bool:
        """Return whether a node may be queried."""
        return self._most is None or node in self._admitted

    @property
    def admitted(self) -> frozenset[str]:
        """The nodes that were admitted so far."""
        return frozenset(self._admitted)

    @property
    def left_out(self) -> list[str]:
        """The nodes that were offered and not admitted, sorted."""
        return sorted(self._offered - self._admitted)

    @property
    def findings(self) -> list[Finding]:
        """The finding that some nodes were not queried, if that is so."""
        nodes = self.left_out
        return [Finding.of(NodesLeftOut(len(nodes), len(self._offered), nodes))] if nodes else []

    @property
    def notes(self) -> list[str]:
        """:attr:`findings` as sentences for a person."""
        return [join(" ", (finding.title, finding.effect, finding.next_step)) for finding in self.findings]

    @contextmanager
    def applied(self) -> Iterator[None]:
        """Make :attr:`model` the current model within the block, with the nodes and pods that were admitted."""
        budget = Budget(self.admitted, pods=self._pods)
        with question(), using_model(self.model):
            if self.model.budget not in (None, budget):
                self.model.set_budget(budget)
            yield


def _suspect_nodes(cluster: Cluster) -> set[str]:
    """Return the nodes whose Open vSwitch pod is not ready, or that are behind the southbound database."""
    suspects: set[str] = set()
    with suppress(KoError):  # this only decides the order
        suspects.update(pod.node for pod in map(Pod, cluster.app_pods(*OVS_LABELS)) if not pod.is_ready)
        suspects.update(chassis.hostname for chassis in read_chassis(cluster).rows if chassis.lag)
    return suspects
