"""Keep a difference as a problem if a packet shows harm in it, and turn each other one into a note."""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from itertools import chain, zip_longest

from msgspec.structs import replace

from ko_tui.backend.model.crashes import Crash, run_check
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.reviews import Reviewed, review
from ko_tui.backend.model.session_state import FlowResults, state_since_refresh
from ko_tui.backend.model.simulator import load_simulator
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.harm.finders import find_harm
from ko_tui.backend.network.harm.notes import as_note, untested_note
from ko_tui.backend.network.harm.search import Search
from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_, tr

MAX_PACKETS = 5000  # that one reading evaluates, about 5 s of CPU; the next one continues
SOUTHBOUND = N_("logical flows")


class _KnownHarm(FlowResults[str]):
    """The harm of each difference; "" if none was found."""


@review
def review_differences(model: Model, problems: Sequence[Problem]) -> Reviewed:
    """Return the problems with the harm of each difference, or with a note in its place."""
    result = Reviewed()
    suspects = []
    for problem in problems:
        if not (isinstance(problem, Difference) and problem.is_predicted):
            result.problems.append(problem)
        elif problem.is_fault:
            suspects.append(problem)
        else:
            result.problems.append(as_note(model, problem))
    outcomes = dict(_outcomes(model, suspects)) if suspects else {}
    harmful = {each.group for each in suspects if isinstance(outcomes[each], str) and outcomes[each]}
    rows = {
        (each.owner.key, each.describe()) for each in suspects if outcomes[each] and each.group in harmful
    }
    for difference in suspects:
        outcome = outcomes[difference]
        if not outcome and (difference.owner.key, difference.describe()) in rows:
            continue  # the same row, for another address
        if isinstance(outcome, str):
            result.problems.append(
                replace(difference, harm=outcome) if outcome else as_note(model, difference)
            )
        elif difference.group in harmful:  # it joins the finding that names a packet
            result.problems.append(difference)
        else:
            result.problems.append(untested_note(difference))
            if isinstance(outcome, Crash):
                result.crashes.append(outcome)
            else:
                result.unread[difference.subject] = outcome
    return result


def _outcomes(
    model: Model, differences: Sequence[Difference]
) -> Iterator[tuple[Difference, str | UnreadError | Crash]]:
    """Yield each difference with its harm, or with the reason why it was not tested."""
    try:
        simulator = load_simulator(model.cluster).value
    except KoError as error:
        unread = UnreadError.of(error, SOUTHBOUND)
        yield from ((difference, unread) for difference in differences)
        return
    known = state_since_refresh(model.cluster, _KnownHarm)
    known.forget_old()
    search = Search(model, simulator)
    too_many = UnreadError(tr("Too many rows differ to test the effect of each."))
    for difference in _in_turns(differences):
        outcome: str | UnreadError | Crash | None = known.get(difference.identity, simulator)
        if outcome is None:
            outcome = _search(search, difference) if search.work < MAX_PACKETS else too_many
            if isinstance(outcome, str):
                known.put(difference.identity, simulator, outcome)
        yield difference, outcome


def _search(search: Search, difference: Difference) -> str | UnreadError | Crash:
    try:
        with search.model.recording():
            return run_check(find_harm, search, difference)
    except KoError as error:
        return UnreadError.of(error, difference.subject.kind)


def _in_turns(differences: Sequence[Difference]) -> Iterator[Difference]:
    """Yield one difference of each kind, and then the next ones. A new release causes many alike, and a fault few."""
    kinds: dict[Hashable, list[Difference]] = defaultdict(list)
    for each in differences:
        kinds[each.group, each.table, each.type, each.column.partition(":")[0]].append(each)
    return filter(None, chain.from_iterable(zip_longest(*kinds.values())))
