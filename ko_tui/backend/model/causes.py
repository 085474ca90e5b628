"""Find the cause of each problem among those of its objects, and of all that these depend on."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from ko_tui.backend.model.dependencies import SHARED_COMPONENTS, dependencies
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, ObjectKey, ObservedLoss, Problem

_OF_ONE_POD = Capability.RUNNING | Capability.READY


def first_causes(model: Model, problems: Sequence[Problem]) -> dict[Problem, Problem]:
    """Return the first cause of each problem that has one. An observed loss is the cause only if no fault is."""
    if len(problems) < 2:
        return {}
    by_object = defaultdict(list)
    for problem in problems:
        for key in problem.objects(model):
            by_object[key].append(problem)
    direct: dict[Problem, Problem] = {}
    for problem in problems:
        causes = (cause for cause in _causes_of(model, problem, by_object) if _root(direct, cause) != problem)
        if cause := min(causes, key=lambda cause: isinstance(cause, ObservedLoss), default=None):
            direct[problem] = cause
    return {problem: _root(direct, problem) for problem in direct}


def _causes_of(
    model: Model, problem: Problem, by_object: Mapping[ObjectKey, Sequence[Problem]]
) -> Iterator[Problem]:
    """Yield the possible causes of a problem, the nearest first. An edge of the graph alone does not make one."""
    own = list(problem.objects(model))
    near = (*own, *problem.waits_for, *SHARED_COMPONENTS)
    far = (
        dependencies(model, [*own, *(("Node", node) for node in problem.nodes[:1])])
        if problem.requires
        else ()
    )
    for key in dict.fromkeys((*near, *far)):
        for cause in by_object.get(key, ()):
            if key in SHARED_COMPONENTS and key not in own and cause.stops & problem.requires & _OF_ONE_POD:
                continue  # all objects depend on the component, but not on one of its pods
            follows = problem.follows_from(cause) and not problem.rules_out(model, cause)
            if follows or (key in near and cause.explains(problem)):
                yield cause


def _root(causes: Mapping[Problem, Problem], problem: Problem) -> Problem:
    while problem in causes:
        problem = causes[problem]
    return problem
