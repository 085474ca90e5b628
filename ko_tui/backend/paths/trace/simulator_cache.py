"""The use of a cluster's simulator by a trace: one thread at a time, with a note on its copy."""

from collections.abc import Iterator
from contextlib import contextmanager

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.simulator import SIMULATOR_LOCK, is_followed, load_simulator, simulator_age
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.texts.i18n import N_


@contextmanager
def lock_simulator(cluster: Cluster) -> Iterator[Simulator]:
    """Give one thread the cluster's simulator. Other threads wait for it."""
    simulator = load_simulator(cluster).value
    with SIMULATOR_LOCK:
        yield simulator


class CopyNote(Note, frozen=True):
    key = "southbound_copy"
    title = N_("Traced by ko-tui on a copy of the SB database from {age:.0f} s ago.")
    not_in_facts = ("age", "why")
    age: int = 0  # the notes of two legs are equal if their texts are
    why: str = ""


class _LiveCopy(CopyNote, frozen=True):
    title = N_("Traced by ko-tui on a live copy of the SB database.")


class _InPlaceOfOvnTrace(CopyNote, frozen=True):
    title = N_("Traced by ko-tui on a copy of the SB database. {why} To run it: --engine ovn-trace")


def copy_notes(cluster: Cluster, why: str = "") -> list[Fault]:
    """Return notes on the copy of a live cluster, with its age.

    ``why`` is the reason why ovn-trace was not run, if ko-tui has decided that.
    """
    age = simulator_age(cluster)
    if age is None or not cluster.live:
        return []
    if why:
        return [_InPlaceOfOvnTrace(why=why)]
    return [_LiveCopy() if is_followed(cluster) else CopyNote(round(age))]
