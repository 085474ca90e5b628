"""``explain TERM``: a name of OVN, the register map, a pipeline, an address set or a port group."""

import os
from pathlib import Path

from msgspec.structs import replace

from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.model.fault import Note
from ko_tui.backend.model.finding import Finding
from ko_tui.errors import UsageError
from ko_tui.ovn.explain.dataflow import is_register
from ko_tui.ovn.explain.glossary import TOPICS, Term, look_up, name_in, term_names, topic_of
from ko_tui.ovn.explain.register_history import register_history
from ko_tui.ovn.explain.set_names import is_set_reference
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.i18n import join, tr
from ko_tui.util.input_limits import read_error
from ko_tui.util.regex import regex
from ko_tui.util.suggestions import did_you_mean, most_similar
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.commands.explain import surveyed
lazy from ko_tui.backend.commands.explain.surveyed import explain_number
lazy from ko_tui.backend.model.flows.named_sets import find_sets, set_references
lazy from ko_tui.backend.model.unread import read_or

MAX_TERM = 80  # characters
_TABLE_NUMBER = regex(r"(?i)(?:table[ =]?)?([0-9]{1,3})")


class OtherRelease(Note, frozen=True):
    key = "explain.other_release"
    not_in_facts = ("version", "name", "successors")
    version: OvnVersion
    name: str
    successors: list[str]

    @property
    def title(self) -> str:
        title = tr("OVN {version} does not have {name}.", version=self.version, name=self.name)
        return (
            f"{title} {tr('See {tables}.', tables=join(', ', self.successors))}" if self.successors else title
        )


def is_term(text: str) -> bool:
    """Return whether a text is a term of any OVN release, a topic, the number of a table, or a reference to a set."""
    if is_set_reference(text) or topic_of(text) or _TABLE_NUMBER.fullmatch(text):
        return True
    return 1 <= len(text) <= MAX_TERM and text != "-" and bool(look_up(text, DEFAULT))


def explain_term(text: str, version: OvnVersion, cluster: Cluster | None = None) -> ExplainResult:
    """Explain a text that passes :func:`is_term`. Without a cluster, the demo's flows stand in for its own.

    A finding notes a meaning of another release. Raises UsageError for a set or a table that is not found.
    """
    if is_set_reference(text) and (cluster or not look_up(text, version)):
        return _explain_reference(text, cluster)
    if number := _TABLE_NUMBER.fullmatch(text):
        return explain_number(int(number[1]), version, cluster)
    return _explain_name(text, version, cluster)


def _explain_name(text: str, version: OvnVersion, cluster: Cluster | None) -> ExplainResult:
    terms = [] if topic_of(text) else _with_history(look_up(text, version), text)
    findings = []
    if terms and terms[0].version != version:
        findings.append(Finding.of(OtherRelease(version, terms[0].name, _successors(terms[0], version))))
    if terms and not any(term.is_in_flows for term in terms):
        return ExplainResult(terms=terms, ok=True, findings=findings)
    if terms:
        return surveyed.explain_terms(terms, findings, cluster)
    return surveyed.explain_topic(topic_of(text), version, cluster)


def _successors(table: Term, version: OvnVersion) -> list[str]:
    """Return the tables of a release that have the purpose and the pipeline of a table that it lacks."""
    pipeline = table.name.split("_")[:2]
    alike = look_up(table.title, version) if table.is_stage else ()
    return [term.name for term in alike if term.version == version and term.name.split("_")[:2] == pipeline]


def _with_history(terms: list[Term], text: str) -> list[Term]:
    """Return the terms for a text. If it names a register, the first has its values in other releases."""
    if not terms or terms[0].kind not in ("register", "field"):
        return terms
    first, *others = terms
    name = name_in(text)
    history = register_history(name if is_register(name) else first.name, first.version)
    return [replace(first, history=history), *others]


def _explain_reference(text: str, cluster: Cluster | None) -> ExplainResult:
    if cluster is None:
        raise UsageError(
            tr("The members of {name} are read from a cluster.", name=text),
            tr("Add --context or --snapshot, or run: {command}", command=f"ko-tui whois '{text}'"),
        )
    if sets := find_sets(cluster, text):
        return ExplainResult(sets=sets, ok=True)
    is_group = text.startswith("@")
    raise UsageError(
        tr("Unknown port group: {name}." if is_group else "Unknown address set: {name}.", name=text),
        did_you_mean(most_similar(text, set_references(cluster))),
    )


def explain_bare_name(name: str, cluster: Cluster) -> ExplainResult | None:
    """Explain the sets with a name that is not a file; return None if there are none, or if they cannot be read."""
    sets = None if os.path.lexists(name) else read_or(None, find_sets, cluster, name)
    return ExplainResult(sets=sets, ok=True) if sets else None


def existing_path(name: str, advice: str) -> Path:
    """Return the path for an argument that is not a term. Raises UsageError if it does not exist."""
    try:
        Path(name).stat()
    except OSError as error:
        if "/" in name or not isinstance(error, FileNotFoundError):
            raise UsageError(read_error(name, error).what, advice) from error
        raise unknown_term(name, advice) from error
    return Path(name)


def unknown_term(name: str, advice: str) -> UsageError:
    """Return the error for an argument that is neither a term nor a file, with a similar term or the ``advice``."""
    suggestion = did_you_mean(most_similar(name, [*term_names(), *TOPICS]))
    return UsageError(
        tr("Unknown term or file: {name}.", name=name), suggestion or _name_terms(name) or advice
    )


def sentence_error(text: str) -> UsageError:
    """Return the error for several words that are not one term, such as a question. It names the terms in them."""
    return UsageError(
        tr("explain takes one term, match, action or file."),
        _name_terms(text) or tr("Specify a term such as reg0[2], or put a message in quotes."),
    )


def _name_terms(text: str) -> str:
    """Return the commands for the terms among some words, or "". A term of two words takes precedence."""
    words = [word.strip("?,.\"'") for word in text.split()]
    terms = []
    while words:
        pair = " ".join(words[:2])
        term = pair if is_term(pair) else words[0]
        del words[: 2 if term == pair else 1]
        if is_term(term):
            terms.append(f"explain {term}")
    return tr("Try: {commands}", commands=", ".join(dict.fromkeys(terms))) if terms else ""
