"""The use of a cluster's simulator by a trace: one thread at a time, with a note on its copy."""

from collections.abc import Iterator
from contextlib import contextmanager

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.packet_findings import info_note
from ko_tui.backend.model.simulator import SIMULATOR_LOCK, is_followed, load_simulator, simulator_age
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.texts.i18n import tr

COPY_NOTE = "southbound_copy"


@contextmanager
def lock_simulator(cluster: Cluster) -> Iterator[Simulator]:
    """Give one thread the cluster's simulator. Other threads wait for it."""
    simulator = load_simulator(cluster).value
    with SIMULATOR_LOCK:
        yield simulator


def copy_notes(cluster: Cluster, why: str = "") -> list[Finding]:
    """Return notes on the copy of a live cluster, with its age.

    ``why`` is the reason why ovn-trace was not run, if ko-tui has decided that.
    """
    age = simulator_age(cluster)
    if age is None or not cluster.live:
        return []
    if why:
        text = tr(
            "Traced by ko-tui on a copy of the SB database. {why} To run it: --engine ovn-trace", why=why
        )
    elif is_followed(cluster):
        text = tr("Traced by ko-tui on a live copy of the SB database.")
    else:
        text = tr("Traced by ko-tui on a copy of the SB database from {age:.0f} s ago.", age=age)
    return [info_note(COPY_NOTE, text)]
