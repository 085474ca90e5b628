"""The query ``explain``."""

import os
from functools import partial
from itertools import takewhile
from typing import Annotated, ClassVar

from msgspec.structs import replace

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.commands.query import Frontend, Query, argument, option
from ko_tui.errors import ConflictingOptionsError, UsageError
from ko_tui.ovn.explain.set_names import is_set_name, is_set_reference
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion, known_release
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.input_limits import LINE_BYTES
from ko_tui.util.regex import regex
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.commands.explain import expressions, inputs
lazy from ko_tui.backend.commands.explain.against import run_against
lazy from ko_tui.backend.commands.explain.check import run_check
lazy from ko_tui.backend.commands.explain.cluster_names import explain_with_names
lazy from ko_tui.backend.commands.explain.inputs import explain_input
lazy from ko_tui.backend.commands.explain.terms import (
    existing_path,
    explain_bare_name,
    explain_term,
    is_term,
    sentence_error,
    unknown_term,
)
lazy from ko_tui.backend.model.facts.northd import ovn_version
lazy from ko_tui.util.input_files import Source

STDIN = "-"

_FLOW = N_("one match or action")

_TRACES = N_("traces")
_EXPRESSION = regex(r"[=&|!<>;]|^\w+\(.*\)$")
_OF_TEXTS = ("file", "--text", "--all", "--compare")


class Explain(Query[ExplainResult], frozen=True):
    """Explain an OVN term, or the traces, flows and logs of Kube-OVN, OVN and Open vSwitch. Also explains
    Kubernetes events and errors. Works offline. With --context or a snapshot, a table, register, field or action is
    explained for that cluster's release."""

    file: Annotated[
        str,
        argument(
            "a term such as reg0[2], registers, an address set or port group, a match or action, a log, "
            "a log folder or archive, a saved trace or flows, or a quoted message (default: standard input)",
            metavar="FILE|TERM",
        ),
    ] = ""
    pipeline: Annotated[
        str,
        argument("ingress or egress, after switch or router: its tables", metavar="PIPELINE"),
    ] = ""
    text: Annotated[
        str | None, option("explain this text instead of a file", metavar="TEXT", hidden=True)
    ] = None
    match: Annotated[
        str | None, option("explain one match; with --check, - reads one per line", metavar="X", group=_FLOW)
    ] = None
    action: Annotated[
        str | None,
        option("explain one action list; with --check, - reads one per line", metavar="X", group=_FLOW),
    ] = None
    check: Annotated[bool, option("validate the match or action, and show where it fails", group=_FLOW)] = (
        False
    )
    against: Annotated[
        str | None,
        option(
            "test whether this packet matches; to test many pairs, set both --match and --against to - and pass "
            'JSON lines {"match", "microflow"} on standard input',
            metavar="MICROFLOW",
            group=_FLOW,
        ),
    ] = None
    stage: Annotated[
        str, option("table of the match or action: ls_in_acl_eval", metavar="TABLE", group=_FLOW)
    ] = ""
    ovn_version: Annotated[
        str, option("OVN release, such as 24.03 (default: from the text)", metavar="V")
    ] = ""
    all: Annotated[
        bool,
        option("also show the actions of each lookup, and the table of each flow", group=_TRACES),
    ] = False
    compare: Annotated[
        str, option("second trace: show where the two diverge (exit 1)", metavar="FILE", group=_TRACES)
    ] = ""
    has_cluster: bool = False  # one is open already, as on a screen

    conflicts: ClassVar = {
        "--match": (*_OF_TEXTS, "--action"),
        "--action": _OF_TEXTS,
        "--against": ("--check", "--stage"),
        "--compare": ("--stage", "--all"),
        "--text": ("file",),
    }
    requires: ClassVar = {"--check": ("--match", "--action"), "--against": ("--match",)}

    @classmethod
    def rewrite_args(cls, args: list[str], frontend: Frontend) -> list[str]:
        """Join the words of a term or expression without quotes. Raises UsageError for a sentence."""
        words = list(takewhile(lambda word: not word.startswith("-"), args))
        if len(words) < 3 or os.path.lexists(words[0]):
            return args
        text = " ".join(words)
        if not (is_term(text) or _EXPRESSION.search(text)):
            raise sentence_error(text)
        return [text, *args[len(words) :]]

    @property
    def version(self) -> OvnVersion | None:
        """The release of ``--ovn-version``; None if it is to be inferred."""
        return known_release(self.ovn_version)

    @property
    def expression(self) -> str | None:
        """The value of ``--match`` or ``--action``."""
        return self.action if self.match is None else self.match

    @property
    def streams(self) -> bool:
        return self.check or self.against is not None

    @property
    def prints_json(self) -> bool:
        if self.check:
            return self.json or self.expression == STDIN
        return self.json or self.against is not None

    def validate(self, options: SessionOptions) -> None:
        if self.ovn_version and self.version is None:
            raise UsageError(
                tr("Unknown OVN release: {version}.", version=self.ovn_version),
                tr("Supported: {versions}.", versions=", ".join(KNOWN)),
            )
        if self.pipeline and not self._term:
            raise unknown_term(
                f"{self.file} {self.pipeline}", tr("Specify one file, or put the text in quotes.")
            )
        if self.compare and self._term:
            raise ConflictingOptionsError("--compare", repr(self.file or self.text))

    def uses_cluster(self, options: SessionOptions) -> bool:
        """Return whether a cluster was given that can name the objects in the text, or the release."""
        has_cluster = bool(self.has_cluster or options.demo or options.snapshot)
        is_given = bool(has_cluster or options.context or options.kubeconfig)
        if self._term:
            return is_given and (not self.version or is_set_reference(self._term))
        if is_set_name(self.file) and not os.path.lexists(self.file):
            return is_given
        if self.expression is not None:
            return has_cluster and not self.version
        return has_cluster and not (self.stage or self.compare)

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ExplainResult:
        if self._term and not self.stage:
            return explain_term(self._term, ovn_version(cluster), cluster)
        if self._term or self.expression is not None:
            query = replace(self, ovn_version=ovn_version(cluster))
            return query.execute_offline(cluster.options, cancel, frontend)
        if sets := explain_bare_name(self.file, cluster):
            return sets
        explain = partial(explain_with_names, cluster, version=self.version)
        return explain_input(self._input(frontend), explain, cancel)

    def execute_offline(self, options: SessionOptions, cancel: Cancel, frontend: Frontend) -> ExplainResult:
        version = self.version or DEFAULT
        if self._term and not self.stage:
            return explain_term(self._term, version)
        if self.check:
            return run_check(
                self.expression or "",
                frontend,
                is_match=self.match is not None,
                version=version,
                stage=self.stage,
                as_json=self.prints_json,
            )
        if self.against is not None:
            return run_against(self.match, self.against, version, frontend)
        return self._explain(cancel, frontend)

    def _explain(self, cancel: Cancel, frontend: Frontend) -> ExplainResult:
        version = self.version or DEFAULT
        if self.expression is not None:
            text = self.expression
            if text == STDIN:
                text = inputs.read_text(frontend.stdin, LINE_BYTES).strip()
            return expressions.explain_expression(text, version, self.stage, is_match=self.match is not None)
        given = self._input(frontend)
        if self.compare:
            texts = inputs.read_text(given), inputs.read_text(_source(self.compare, frontend))
            return inputs.compare_files((self.file or STDIN, self.compare), texts, self.version)
        if self.stage:
            if result := expressions.explain_if_expression(
                inputs.read_text(given, LINE_BYTES), version, self.stage
            ):
                return result
            raise UsageError(
                tr("--stage needs a match or an action."), tr("Omit {option}.", option="--stage")
            )
        return inputs.explain_input(given, partial(inputs.explain_alone, self.version), cancel)

    @property
    def _term(self) -> str:
        """The term of OVN that is to be explained, or "". A file of the same name takes precedence."""
        text = self.text or ("" if os.path.lexists(self.file) else self.file)
        if self.pipeline:
            text = f"{self.file} {self.pipeline}"
        return text if is_term(text) else ""

    def _input(self, frontend: Frontend) -> str | Source:
        """Return the text to explain, or where it is read from."""
        if self._term or is_literal(self.file):
            return self._term or self.file
        return self.text if self.text is not None else _source(self.file, frontend)


def is_literal(argument: str) -> bool:
    """Return whether an argument is a quoted message, match or action, and not the name of a file."""
    is_text = len(argument.split()) > 2 or _EXPRESSION.search(argument) is not None
    return is_text and not os.path.lexists(argument)


def _source(name: str, frontend: Frontend) -> Source:
    """Return a path, or standard input. Raises UsageError for a name that does not exist."""
    if name in ("", STDIN):
        return frontend.stdin
    return existing_path(name, tr("Specify a term such as reg0[2], a file, or - for standard input."))
