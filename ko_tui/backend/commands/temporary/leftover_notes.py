"""Messages about leftovers, for commands that create objects in the cluster."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.temporary.leftovers import find_leftovers, remove_leftovers
from ko_tui.backend.model.unread import read_or
from ko_tui.texts.i18n import tr


def offer_cleanup(cluster: Cluster, frontend: Frontend) -> None:
    """Show what killed runs have left in this cluster. With --allow-write and a terminal, offer to remove it."""
    if not cluster.live:
        return
    # The command itself reports what is wrong with the cluster.
    leftovers = [leftover for leftover in read_or((), find_leftovers, cluster) if not leftover.busy]
    if not leftovers:
        return
    for leftover in leftovers:
        frontend.note(tr("left by a run that was killed: {leftover}", leftover=leftover))
    if cluster.options.mode != "allow-write":
        frontend.note(tr("read-only mode: to remove it, run ko-tui --allow-write cleanup"))
        return
    answer = frontend.ask(tr("Type remove to remove it first, or Enter to leave it: "))
    if answer is None:
        frontend.note(tr("to remove it, run ko-tui --allow-write cleanup"))
    elif answer == "remove":
        for problem in remove_leftovers(cluster, leftovers, on_text=frontend.note):
            frontend.note(tr("left in the cluster: {problem}", problem=problem))
