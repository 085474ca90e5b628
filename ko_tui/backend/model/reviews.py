"""Steps that weigh the problems of a reading together, with evidence that a single check does not have."""

from collections.abc import Callable, Sequence

from msgspec import Struct

from ko_tui.backend.model.crashes import Crash
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem, Subject
from ko_tui.backend.model.unread import UnreadError


class Reviewed(Struct):
    """The problems after a review, and the subjects whose problems it could not weigh."""

    problems: list[Problem] = []
    unread: dict[Subject, UnreadError] = {}
    crashes: list[Crash] = []


type Review = Callable[[Model, Sequence[Problem]], Reviewed]

_REVIEWS: list[Review] = []


def review(function: Review) -> Review:
    """Register a review. It returns each problem, or one with the same identity in its place."""
    _REVIEWS.append(function)
    return function


def reviewed(model: Model, problems: Sequence[Problem]) -> Reviewed:
    """Return problems after all reviews. Raises only when cancelled."""
    result = Reviewed(list(problems))
    for function in _REVIEWS:
        step = function(model, result.problems)
        result = Reviewed(step.problems, result.unread | step.unread, result.crashes + step.crashes)
    return result
