"""Facts that all models of a cluster share. A function declares what it reads, and this module decides how often.

The arguments must be hashable. Errors keep their type, and are not kept. A check reads these through a ``fact``.
"""

from collections.abc import Callable, Hashable
from functools import partial, wraps
from math import inf

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import THIS_QUESTION, current_question
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import ExecCancelledError, RequestCancelledError
from ko_tui.backend.model.current import current_model, using_model
from ko_tui.backend.model.model import Model
from ko_tui.errors import KoError

# In seconds.
MIN_AGE = 1.0  # outside of a question
OBJECTS_AGE = 10.0
POD_AGE = 10.0
LOG_AGE = 30.0
SURVEY_AGE = 30.0
HISTORY_AGE = 300.0
PERMISSIONS_AGE = 600.0
PROBE_AGE = 900.0
SOUND_POD_AGE = 600.0
FAULTY_POD_AGE = 120.0


def _max_age(cluster: Cluster, usual: float) -> float:
    if current_question() is None:
        usual = max(usual, MIN_AGE)
    return current_model(cluster).max_age(usual) if cluster.live else usual


def _shared[*Ts, T](function: Callable[[Cluster, *Ts], T], usual_age: float) -> Callable[[Cluster, *Ts], T]:
    @wraps(function)
    def read(cluster: Cluster, *arguments: *Ts) -> T:
        key = (read, *arguments)
        max_age = _max_age(cluster, usual_age)
        return cluster.cache.get(key, lambda: function(cluster, *arguments), max_age=max_age).value

    return read


def question_fact[*Ts, T](function: Callable[[Cluster, *Ts], T]) -> Callable[[Cluster, *Ts], T]:
    """Decorate a function that each question calls once. Outside of one, calls in quick succession share it."""
    return _shared(function, THIS_QUESTION)


def object_fact[*Ts, T](function: Callable[[Cluster, *Ts], T]) -> Callable[[Cluster, *Ts], T]:
    """Decorate a function that reads only Kubernetes objects."""
    return _shared(function, OBJECTS_AGE)


def survey_fact[*Ts, T](function: Callable[[Cluster, *Ts], T]) -> Callable[[Cluster, *Ts], T]:
    """Decorate a function that combines many reads, which an open screen cannot repeat with each update."""
    return _shared(function, SURVEY_AGE)


def history_fact[*Ts, T](function: Callable[[Cluster, *Ts], T]) -> Callable[[Cluster, *Ts], T]:
    """Decorate a function that searches the log of a database."""
    return _shared(function, HISTORY_AGE)


def permission_fact[*Ts, T](function: Callable[[Cluster, *Ts], T]) -> Callable[[Cluster, *Ts], T]:
    """Decorate a function that tests what the user may do."""
    return _shared(function, PERMISSIONS_AGE)


def probe_fact[*Ts, T](function: Callable[[Cluster, *Ts], T]) -> Callable[[Cluster, *Ts], T]:
    """Decorate a function that sends packets, which even a slow command must do once. Pass it the command's Cancel."""
    return _shared(function, PROBE_AGE)


def pod_fact[*Ts, T](
    function: Callable[[Cluster, KubeObject, *Ts], T],
) -> Callable[[Cluster, KubeObject, *Ts], T]:
    """Decorate a function that runs commands in a pod."""

    @wraps(function)
    def read(cluster: Cluster, pod: KubeObject, *arguments: *Ts) -> T:
        key = (read, pod.key, *arguments)
        max_age = _max_age(cluster, POD_AGE) if cluster.live else inf
        return cluster.cache.get(key, lambda: function(cluster, pod, *arguments), max_age=max_age).value

    return read


def log_fact[*Ts, T](function: Callable[[Cluster, str, *Ts], T]) -> Callable[[Model, str, *Ts], T]:
    """Decorate a function that reads logs on a node. After an error, each question tries once."""

    def fetch(cluster: Cluster, node: str, *arguments: *Ts) -> T | KoError:
        try:
            return function(cluster, node, *arguments)
        except RequestCancelledError, ExecCancelledError:
            raise
        except KoError as error:
            return error.detached()

    @wraps(function)
    def read(model: Model, node: str, *arguments: *Ts) -> T:
        get = partial(
            model.cluster.cache.get, (read, node, *arguments), lambda: fetch(model.cluster, node, *arguments)
        )
        outcome: T | KoError = get(max_age=max(model.node_max_age(node, LOG_AGE), LOG_AGE)).value
        if isinstance(outcome, KoError):
            outcome = get(max_age=THIS_QUESTION).value
        if isinstance(outcome, KoError):
            raise outcome.detached()
        return outcome

    return read


def faults_in_pod[T](model: Model, version: Hashable, find: Callable[[], T]) -> T:
    """Return the faults that commands find in a pod. An open screen rarely repeats them for the same ``version``."""
    cache = model.cluster.cache
    key = (faults_in_pod, version)
    with using_model(model):
        faults = cache.get(key, find, max_age=SOUND_POD_AGE if model.is_updated else THIS_QUESTION).value
        return faults and cache.get(key, find, max_age=FAULTY_POD_AGE).value
