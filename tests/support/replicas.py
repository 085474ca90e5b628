"""Sessions that copy the databases of the lab."""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.kube.client import open_live
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.source import PodRef
from tests.support.lab.places import Place
from tests.support.lab.round_trips import PATIENT
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES

KINDS = ("cluster/status", "gzip", "tail", "head", "query", "backup", "memory/show")


class Program(Cluster):
    """One run of ko-tui, with the commands that it sends."""

    def __init__(self, lab: RunningLab, **options: Any) -> None:
        options.setdefault("timing", PATIENT)
        self.lab = lab
        self.runs: list[CommandRun] = []
        source = open_live(str(lab.kubeconfig), "admin", None)
        super().__init__(source, SessionOptions(**options), audit=lambda run, *_: self.runs.append(run))

    def sent(self) -> dict[str, int]:
        """Return how many commands of each kind have ended since the last call."""
        runs, self.runs = self.runs, []
        return Counter(next(kind for kind in KINDS if kind in run.argv) for run in runs)

    def member(self, pod: PodRef) -> int:
        node = self.lab.get("Pod", pod.name, pod.namespace)["spec"]["nodeName"]
        return [known.name for known in NODES].index(node)

    def copied_member(self, name: DatabaseName) -> int:
        replica = self.replica(name).value
        assert replica.file is not None
        return self.member(replica.file.pod)

    def mark(self) -> str:
        """Return what :func:`write_mark` wrote last, from the copy."""
        replica = self.replica("nb", max_age=0.0).value
        assert not replica.doubt
        return str(replica.database.find("NB_Global")[0]["external_ids"].get("mark"))


@contextmanager
def program(lab: RunningLab, **options: Any) -> Iterator[Program]:
    opened = Program(lab, **options)
    try:
        yield opened
    finally:
        opened.close()


def control(place: Place, *command: str) -> None:
    place.run("ovn-appctl", "-t", "/var/run/ovn/ovnnb_db.ctl", *command)
