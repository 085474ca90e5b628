"""Check for a restore that is running or was interrupted, and for an ovn-central that was left stopped."""

from collections.abc import Iterator
from typing import Literal

from msgspec import Struct
from msgspec.structs import asdict

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.restore_journal import HELPER_APP, PUT_BACK, is_busy, journal_path, load
from ko_tui.backend.model.facts.restore_progress import next_steps, progress_text
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, Layer, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.central import central_namespace
from ko_tui.backend.network.control_plane.subject import Central
from ko_tui.backend.network.control_plane.workloads import component_named, is_central_stopped
from ko_tui.texts.i18n import N_, tr


class RestoreHealth(Struct, frozen=True):
    """An unfinished restore of the northbound database.

    ``state`` is "here" if a process on this machine is running it, "stopped" if it was started on this machine and
    is no longer running, and "elsewhere" if only its ``pods`` in the cluster were found.
    """

    state: Literal["here", "stopped", "elsewhere"]
    next_step: str
    step: str = ""
    began: str = ""
    progress: str = ""
    central_stopped: bool = False
    pods: tuple[str, ...] = ()


class Restoring(Problem, frozen=True):
    key = "restore.under_way"
    layer = Layer.RESTORE
    severity = Severity.INFO
    title = N_("A restore of the northbound database is in progress")
    evidence = N_("started {began}; {progress}")
    impact = N_("Both databases are stopped during the restore, which may explain other findings.")
    advice = "{next_step}"
    restore: RestoreHealth

    def facts(self) -> dict[str, object]:
        return super().facts() | asdict(self.restore)


class RestoringElsewhere(Restoring, frozen=True):
    title = N_("A restore of the northbound database is in progress, or was abandoned")
    evidence = N_("pods {pods}")


class Interrupted(Restoring, frozen=True):
    key = "restore.stopped"
    title = N_("A restore of the northbound database stopped at {step!r}")
    impact = N_("It was not finished; some of its objects may still exist.")
    severity = Severity.WARNING


class InterruptedWithoutDatabases(Interrupted, frozen=True):
    severity = Severity.CRITICAL
    impact = N_("Both databases are stopped: existing traffic continues, but the network cannot be changed.")


class CentralStopped(Problem, frozen=True):
    key = "central.stopped"
    layer = Layer.CENTRAL
    stops = Capability.DATABASES | Capability.SOUTHBOUND
    severity = Severity.CRITICAL
    title = N_("ovn-central is scaled to 0")
    evidence = N_("the {kind} has 0 replicas")
    advice = N_(
        "If no restore is running: kubectl scale -n {namespace} {resource} ovn-central --replicas=N, with "
        "N the number of addresses in its NODE_IPS."
    )
    impact = InterruptedWithoutDatabases.impact
    namespace: str
    kind: str
    resource: str


class StoppedByRestore(CentralStopped, frozen=True):
    advice = N_("Finish the interrupted restore first (see above).")


@Central.check
def check_restore(model: Model, central: Central) -> Iterator[Problem]:
    """Check that no restore is unfinished."""
    restore = unfinished_restore(model)
    if restore is None:
        return
    if restore.state != "stopped":
        yield Restoring(central, restore) if restore.state == "here" else RestoringElsewhere(central, restore)
    elif restore.central_stopped or is_central_stopped(model):
        yield InterruptedWithoutDatabases(central, restore)
    else:
        yield Interrupted(central, restore)


@Central.check
def check_replicas(model: Model, central: Central) -> Iterator[Problem]:
    """Check that ovn-central is not scaled to zero."""
    component = component_named(model, CENTRAL)
    if component and not component.wanted:
        variant = StoppedByRestore if read_or(None, unfinished_restore, model) else CentralStopped
        yield variant(central, central_namespace(model), component.kind, component.kind.lower())


@fact("restore")
def unfinished_restore(model: Model) -> RestoreHealth | None:
    """Return an unfinished restore, from the journal on this machine or else from its pods in the cluster."""
    return _local_restore(model.cluster) or _remote_restore(model.cluster)


def _local_restore(cluster: Cluster) -> RestoreHealth | None:
    path = journal_path(cluster.info)
    journal = load(path) if cluster.live else None
    if journal is None or journal.ended or not journal.events:
        return None
    is_undoing = journal.begun(PUT_BACK)
    step = PUT_BACK if is_undoing else journal.following
    began = journal.events[0].time
    if is_busy(path):
        advice = tr("Wait for it: ko-tui nb restore --status")
        return RestoreHealth("here", advice, step, began, progress_text(journal))
    central_stopped = journal.begun("stop") and ("start" not in journal.done or is_undoing)
    return RestoreHealth("stopped", next_steps(journal), step, began, progress_text(journal), central_stopped)


def _remote_restore(cluster: Cluster) -> RestoreHealth | None:
    pods = cluster.current_pods(HELPER_APP)
    if not pods:
        return None
    advice = tr("Find out who is running it, and run ko-tui nb restore --status on their machine.")
    return RestoreHealth("elsewhere", advice, pods=tuple(sorted(pod.name for pod in pods)))
