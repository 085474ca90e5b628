"""The query ``what-if``: which connections a change would break or allow."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Annotated

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Need, Query, Result, argument, option
from ko_tui.backend.commands.query_fields import query_words
from ko_tui.backend.commands.what_if.copy_choice import choose_copy, pod_need
from ko_tui.backend.commands.what_if.database_copy import DatabaseCopy
from ko_tui.backend.commands.what_if.trial import AppliedChange, prepare_change, try_change
from ko_tui.backend.commands.what_if.validation import ObjectRefusedError
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.network.writers.manifests import read_manifests, read_text
from ko_tui.backend.paths.reach.comparison import Effect, NetworkComparison
from ko_tui.backend.paths.reach.virtual_ips import unchecked_virtual_ips
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.arguments import OUTPUT

_NBCTL_NAMES = ("nbctl", "ovn-nbctl")

_NORTHD = N_("without a local ovn-northd")


class WhatIfResult(Result, frozen=True):
    """The effects of a change. ``ok`` is whether no connection changes."""

    not_in_json = ("comparison",)
    also_in_json = ("changes", "refused", "notes", "selected", "effects")

    comparison: NetworkComparison

    @property
    def changes(self) -> bool:
        return self.comparison.changes

    @property
    def refused(self) -> Sequence[str]:
        return self.comparison.refused

    @property
    def notes(self) -> Sequence[str]:
        return self.comparison.notes

    @property
    def selected(self) -> Sequence[str]:
        return self.comparison.selected

    @property
    def effects(self) -> Sequence[Effect]:
        return self.comparison.effects

    @property
    def exit_status(self) -> int:
        """As usual, but 2 if an object is refused."""
        return 2 if self.refused else super().exit_status


class WhatIf(Query[WhatIfResult], frozen=True):
    """Show which connections a manifest or an ovn-nbctl command would break or allow. The change is applied to a
    local copy of the OVN databases, and a real ovn-northd computes its flows. The cluster is not changed. Exit
    status 0: no connections are affected; 1: some are; 2: an object is refused."""

    cluster_options = ("--namespace",)

    file: Annotated[
        str,
        argument(
            "manifests, as for kubectl apply: policies, SecurityGroup, Service, workloads, Subnet, Vpc, NAT rules "
            "and most other kinds of Kube-OVN; - reads standard input; also as -f FILE or --filename FILE",
            metavar="FILE",
        ),
    ] = ""
    manifests: Annotated[str, option("the manifests themselves, as YAML", hidden=True)] = ""
    nbctl: Annotated[str, option("nbctl and its commands, quoted as for a shell", hidden=True)] = ""
    delete: Annotated[bool, option("delete the objects instead of applying them")] = False
    all: Annotated[bool, option("list every endpoint by name", group=OUTPUT)] = False
    pod: Annotated[
        bool,
        option(
            "run ovn-northd in a pod of Kube-OVN's own image, which is removed at the end; needs --allow-write",
            group=_NORTHD,
        ),
    ] = False

    @classmethod
    def rewrite_args(cls, args: list[str], frontend: Frontend) -> list[str]:
        """Turn everything after ``--`` into one value, so that the options of ovn-nbctl are not parsed.

        kubectl's ``-f FILE`` becomes the argument FILE.
        """
        if "--" not in args:
            return _without_file_option(args)
        index = args.index("--")
        return [*_without_file_option(args[:index]), f"--nbctl={shlex.join(args[index + 1 :])}"]

    def needs(self) -> Iterator[Need]:
        if self.pod:
            yield pod_need()

    def validate(self, options: SessionOptions) -> None:
        changes = [change for change in (self.file, self.manifests, self.nbctl) if change]
        if len(changes) != 1 or (self.nbctl and not self._nbctl_args()):
            raise UsageError(
                tr("Specify one change: a file, or ovn-nbctl commands after --."),
                tr("For example: ko-tui what-if policy.yaml, or ko-tui what-if -- nbctl pg-del np1.prod"),
            )

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> WhatIfResult:
        text = read_text(self.file, frontend.stdin) if self.file else self.manifests
        with choose_copy(
            cluster, cancel, frontend, in_pod=self.pod, command=["what-if", *query_words(self)]
        ) as copy:
            try:
                change = self._change(cluster, copy, text)
                comparison = try_change(cluster, copy, change)
            except ObjectRefusedError as error:
                if not self.json:
                    raise
                comparison = NetworkComparison(refused=[error.what])
        unchecked = (finding.title for finding in unchecked_virtual_ips(cluster))
        comparison = replace(comparison, notes=[*comparison.notes, *unchecked])
        findings = [*_failure_findings(comparison), *comparison.findings]
        return WhatIfResult(comparison, ok=_is_ok(comparison), findings=findings)

    def _nbctl_args(self) -> list[str]:
        """Return the arguments for ovn-nbctl(8); none if ``nbctl`` is not a command line of that program."""
        try:
            program, *args = shlex.split(self.nbctl)
        except ValueError:
            return []
        return args if program in _NBCTL_NAMES else []

    def _change(self, cluster: Cluster, copy: DatabaseCopy, text: str) -> Callable[[], AppliedChange | None]:
        if self.nbctl:
            return partial(copy.nbctl, self._nbctl_args())
        name = tr("Standard input") if self.file == "-" else self.file or "manifests"
        manifests = read_manifests(text, name, cluster.default_namespace)
        return prepare_change(cluster, copy, manifests, delete=self.delete)


def _without_file_option(args: Sequence[str]) -> list[str]:
    """Return the arguments with FILE in place of ``-f FILE``, ``-f=FILE`` and the same with ``--filename``."""
    words = []
    for word in args:
        name, _, value = word.partition("=")
        if name not in ("-f", "--filename"):
            words.append(word)
        elif value:
            words.append(f"./{value}" if value.startswith("-") and value != "-" else value)
    return words


def _failure_findings(comparison: NetworkComparison) -> list[Finding]:
    """Return why the result is negative; nothing if it is not."""
    if comparison.refused:
        return [Finding(Severity.CRITICAL, "what_if.refused", reason) for reason in comparison.refused]
    if comparison.changes:
        return [Finding(Severity.WARNING, "what_if.affected", tr("Some connections are affected."))]
    return []


def _is_ok(comparison: NetworkComparison) -> bool | None:
    if comparison.refused or comparison.changes:
        return False
    return None if comparison.findings else True
