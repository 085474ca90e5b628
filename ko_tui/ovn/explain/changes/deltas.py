"""Merge the many transactions in which kube-ovn-controller writes one change of an object."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from msgspec import Struct, field

from ko_tui.ovn.explain.changes.row_facts import FactChange, RowFact, existence, summarize
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.history import Transaction

MERGE_SECONDS = 2.0
"""Kube-OVN deletes and rewrites the rows of an object within this time, so that counts as one change."""
UNFINISHED_SECONDS = 10.0
"""How long a busy controller may take for the next step of a change that is clearly unfinished."""
NBCTL = "ovn-nbctl"  # it starts the comment of its transactions with its name
_RULE_FORMS = ("allows", "blocks", "passes")


class Delta(Struct):
    """The net effect of one or more transactions on an object."""

    object: ObjectRef
    balance: Counter[RowFact] = field(default_factory=Counter)  # how many more rows have each fact; never 0
    rows: set[str] = field(default_factory=set)
    transactions: list[Transaction] = field(default_factory=list)
    details: Counter[RowFact] = field(default_factory=Counter)  # plain columns, listed if no fact changed
    detail_rows: set[str] = field(default_factory=set)

    def add(self, later: Delta) -> None:
        """Add the effect of later transactions."""
        for fact, count in later.balance.items():
            self.balance[fact] += count
            if not self.balance[fact]:
                del self.balance[fact]
        self.rows |= later.rows
        self.details.update(later.details)
        self.detail_rows |= later.detail_rows
        self.transactions += later.transactions

    def fact_changes(self) -> list[FactChange]:
        """Return what is worth listing."""
        details = {fact: count for fact, count in self.details.items() if count}
        return summarize(self.balance) or summarize(details)

    @property
    def maybe_uncommitted(self) -> bool:
        return self.transactions[-1].maybe_uncommitted

    def can_merge(self, other: Delta) -> bool:
        """Return whether a merge would hide neither an edit by hand, nor which part may be uncommitted."""
        if self.maybe_uncommitted != other.maybe_uncommitted:
            return False
        return not self._hides(other) and not other._hides(self)

    def _hides(self, other: Delta) -> bool:
        """Return whether an edit by hand would not be listed if it were merged with this delta."""
        is_by_hand = any(transaction.comment.startswith(NBCTL) for transaction in other.transactions)
        return is_by_hand and not existence(self.balance) and self._rank() > other._rank()

    def _rank(self) -> int:
        """Return 2 if it has facts of its own, 1 if only implied ones, else 0. Only the highest are listed."""
        return max((1 if fact.is_implied else 2 for fact in self.balance), default=0)

    def undoes(self, earlier: Delta) -> bool:
        """Return whether this removes a fact that an earlier delta added.

        Implied facts do not count, nor the first endpoints of a new VIP: they may be those of the old EndpointSlices.
        """
        return any(
            count < 0 < earlier.balance[fact]
            for fact, count in self.balance.items()
            if not fact.is_implied
            and not (fact.form == "endpoint" and earlier.balance[RowFact("service", fact.about)] > 0)
        )


def merge(deltas: Iterable[Delta]) -> list[Delta]:
    """Return one delta for each change of an object, from those of single transactions in the order of the log.

    Steps that cancel out are dropped.
    """
    runs: list[Delta] = []
    latest: dict[tuple[str, str], Delta] = {}
    for delta in deltas:
        key = (delta.object.kind, delta.object.path)
        run = latest.get(key)
        if run is None or not _is_next_step(run, delta):
            run = latest[key] = Delta(delta.object)
            runs.append(run)
        run.add(delta)
    return list(_join_continuations([run for run in runs if run.balance or any(run.details.values())]))


def _is_next_step(run: Delta, step: Delta) -> bool:
    """Return whether a transaction closely follows those of ``run``, and does not undo what they added.

    The controller rewrites an object by removing rows and then adding rows. So the reverse order is a second change.
    """
    if not run.can_merge(step):
        return False
    seconds = UNFINISHED_SECONDS if _lacks_rules(run) else MERGE_SECONDS
    return bool(run.balance) and _gap(run, step) <= seconds and not step.undoes(run)


def _reverses(later: Delta, earlier: Delta) -> bool:
    return any(count * earlier.balance[fact] < 0 for fact, count in later.balance.items())


def _join_continuations(deltas: Sequence[Delta]) -> Iterator[Delta]:
    """Join a delta to the one before it if, taken as a whole, it only continues it.

    That happens when the controller starts over in the middle of a change, or is late with the implied rows.
    """
    latest: dict[tuple[str, str], Delta] = {}
    for delta in deltas:
        key = (delta.object.kind, delta.object.path)
        earlier = latest.get(key)
        if earlier is not None and _continues(earlier, delta):
            earlier.add(delta)
        else:
            latest[key] = delta
            yield delta


def _continues(earlier: Delta, later: Delta) -> bool:
    if _reverses(later, earlier) or not earlier.can_merge(later):
        return False
    is_by_controller = not any(transaction.comment for transaction in later.transactions)
    if (
        not earlier.balance or not later.balance
    ):  # a change of details is a part of another only by its writer
        is_same_writer = earlier.transactions[-1].comment == later.transactions[0].comment
        return is_same_writer and _gap(earlier, later) <= MERGE_SECONDS
    is_rest = is_by_controller and all(fact.is_implied for fact in later.balance)
    return _gap(earlier, later) <= (UNFINISHED_SECONDS if is_rest else MERGE_SECONDS)


def _gap(earlier: Delta, later: Delta) -> float:
    return abs(later.transactions[0].time - earlier.transactions[-1].time)


def _lacks_rules(delta: Delta) -> bool:
    """Return whether a policy was created for some pods and has no ACL yet. One without pods gets none."""
    forms = {fact.form for fact in delta.balance}
    return existence(delta.balance) > 0 and "member" in forms and forms.isdisjoint(_RULE_FORMS)
