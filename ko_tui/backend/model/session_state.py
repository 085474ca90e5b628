"""What a session carries from one question to the next, such as the last result that an update starts from."""

from collections.abc import Callable, Hashable, Iterable
from functools import partial
from math import inf
from weakref import ref

from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.util.clock import now

# In seconds.
EXPLANATION_AGE = 300.0
TRACE_AGE = 120.0
STATUS_AGE = 9.0
STRICT_STATUS_AGE = 60.0  # in strict mode, where the databases are not followed


def session_state[T](cluster: Cluster, kind: Callable[[], T]) -> T:
    """Return the session's only instance of a class."""
    return cluster.cache.get(kind, kind, max_age=inf).value


def state_since_refresh[T](cluster: Cluster, kind: Callable[..., T], **options: object) -> T:
    """Return the session's only instance of a class. A refresh by the user replaces it."""
    cached = cluster.cache.peek(kind)
    if cached is not None and cached.taken_at < cluster.refreshed_at:
        cluster.cache.forget(kind)
    return cluster.cache.get(kind, partial(kind, **options), max_age=inf).value


class Explanations[T]:
    """What was found out about lasting problems, by their identity. Each use has a subclass as its state."""

    _max_age = EXPLANATION_AGE

    def __init__(self) -> None:
        self._found: dict[Hashable, Cached[T]] = {}

    def of(self, identity: Hashable, explain: Callable[[], T]) -> T:
        """Return the explanation of a problem. ``explain`` is called for a new problem, and then rarely."""
        found = self._found.get(identity)
        if found is None or found.age > self._max_age:
            found = self._found[identity] = Cached(explain(), now())
        return found.value

    def keep_only(self, lasting: Iterable[Hashable]) -> None:
        """Forget all other problems. One that comes back has a new cause."""
        for identity in set(self._found).difference(lasting):
            self._found.pop(identity, None)


class TracedExplanations[T](Explanations[T]):
    """Explanations from the present state of the nodes, which changes sooner than the history of a problem."""

    _max_age = TRACE_AGE


class FlowResults[T]:
    """What simulations have shown about lasting problems, by their identity. Each use has a subclass as its state.

    The flows follow the rows with a delay. So after they change, a result holds only for as long as its problem had
    been known when it was found.
    """

    def __init__(self) -> None:
        self._found: dict[Hashable, tuple[Cached[T], ref[object], float]] = {}

    def get(self, identity: Hashable, flows: object) -> T | None:
        """Return the result for a problem, if it still holds."""
        if identity not in self._found:
            return None
        result, its_flows, first_seen = self._found[identity]
        limit = TRACE_AGE if its_flows() is flows else min(TRACE_AGE, result.taken_at - first_seen)
        return result.value if result.age < limit else None

    def put(self, identity: Hashable, flows: object, result: T) -> None:
        first_seen = self._found[identity][2] if identity in self._found else now()
        self._found[identity] = Cached(result, now()), ref(flows), first_seen

    def forget_old(self) -> None:
        self._found = {
            key: entry for key, entry in list(self._found.items()) if entry[0].age < EXPLANATION_AGE
        }


def new_status[T](cluster: Cluster, collect: Callable[[], T]) -> T:
    """Return a new status, and offer it to the other screens."""
    status = _collect_once(cluster, collect)
    cluster.cache.put(shared_status, status)
    return status


def shared_status[T](cluster: Cluster, collect: Callable[[], T]) -> Cached[T]:
    """Return the status that a screen has just collected, or else a new one."""
    max_age = STRICT_STATUS_AGE if cluster.options.mode == STRICT else STATUS_AGE
    fetch = partial(_collect_once, cluster, collect)
    return cluster.cache.get(shared_status, fetch, max_age=max_age if cluster.live else inf)


def _collect_once[T](cluster: Cluster, collect: Callable[[], T]) -> T:
    """Wait for a status that another screen has begun to collect since the user's last refresh, or collect one."""
    return cluster.cache.share((_collect_once, cluster.refreshed_at), collect)
