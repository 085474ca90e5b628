"""The query ``fix``: which objects to change so that a connection works."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.fix.repairs import FixResult, find_repairs
from ko_tui.backend.commands.query import Frontend, Need, Query, connection_argument, option
from ko_tui.backend.commands.query_fields import query_words
from ko_tui.backend.commands.what_if.copy_choice import choose_copy, pod_need
from ko_tui.backend.commands.workloads import read_connection
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, tr

_NORTHD = N_("without a local ovn-northd")


class Fix(Query[FixResult], frozen=True):
    """Propose changes to Kubernetes objects that make a connection work, and show their side effects. Each repair
    is tested on a copy of the OVN databases. The cluster is not changed. Exit status 0: the connection works, or a
    repair was found; 1: no repair was found; 3: unknown."""

    cluster_options = ("--namespace",)

    words: Annotated[tuple[str, ...], connection_argument()]
    manifest: Annotated[
        int,
        option(
            "print only the changed objects of this repair, as a file for kubectl apply -f", metavar="NUMBER"
        ),
    ] = 0
    all: Annotated[bool, option("show the diff of every repair, and every connection that changes")] = False
    pod: Annotated[
        bool,
        option(
            "run ovn-northd in a pod of Kube-OVN's own image, which is removed at the end; needs --allow-write",
            group=_NORTHD,
        ),
    ] = False
    request: TraceRequest | None = None  # in place of the words

    def needs(self) -> Iterator[Need]:
        if self.pod:
            yield pod_need()

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> FixResult:
        request = self.request or read_connection(cluster, self.words, frontend)
        with choose_copy(
            cluster, cancel, frontend, in_pod=self.pod, command=["fix", *query_words(self)]
        ) as copy:
            result = find_repairs(cluster, copy, request)
        if not self.manifest or self.json:
            return result
        if not 1 <= self.manifest <= len(result.repairs):
            raise UsageError(
                tr(
                    "No repair {number}: {count} were found.", number=self.manifest, count=len(result.repairs)
                ),
                tr("Omit --manifest to see them."),
            )
        return replace(result, chosen=result.repairs[self.manifest - 1])
