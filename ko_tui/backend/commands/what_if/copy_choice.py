"""What the queries what-if and fix share: where the copy of the databases runs, and their progress."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Write
from ko_tui.backend.commands.temporary.leftover_notes import note_left, offer_cleanup
from ko_tui.backend.commands.temporary.run import require_write_access
from ko_tui.backend.commands.what_if.database_copy import DatabaseCopy
from ko_tui.backend.commands.what_if.ovn_copy import MissingProgramsError, OvnCopy
from ko_tui.backend.commands.what_if.pod_copy import PodCopy, ovn_image
from ko_tui.texts.i18n import join, tr


def pod_need() -> Write:
    """Return what a query with ``--pod`` needs."""
    return Write(tr("--pod creates a pod in the cluster"))


@contextmanager
def choose_copy(
    cluster: Cluster, cancel: Cancel, frontend: Frontend, *, in_pod: bool, command: Sequence[str]
) -> Iterator[DatabaseCopy]:
    """Provide a copy that is not yet started. Afterwards, report what could not be removed from the cluster.

    ``command`` has the words of the user's command, for advice.
    """
    copy = _confirmed_pod_copy(cluster, cancel, frontend) if in_pod else OvnCopy(cluster, cancel=cancel)
    try:
        yield copy
    except MissingProgramsError as error:
        if not cluster.live:
            raise
        line = cluster.options.command_line("--allow-write", *command, "--pod")
        advice = tr("Or run it in a temporary pod: {command}", command=line)
        raise MissingProgramsError(error.what, join(" ", (error.next_step, advice))) from None
    finally:
        note_left(copy.leftovers, frontend)


def _confirmed_pod_copy(cluster: Cluster, cancel: Cancel, frontend: Frontend) -> PodCopy:
    require_write_access(cluster, pod_need().reason)
    offer_cleanup(cluster, frontend)
    image = ovn_image(cluster)
    effect = tr(
        "Creates 1 pod in {namespace} from the image {image}. It is removed at the end.",
        namespace=cluster.namespace,
        image=image,
    )
    frontend.confirm(effect, target="what-if")
    return PodCopy(cluster, image=image, on_text=frontend.note, cancel=cancel)
