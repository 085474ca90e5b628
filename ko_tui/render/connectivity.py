"""Results of connectivity tests as lines, as JSON and as JUnit XML."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from ko_tui.i18n import plural, tr
from ko_tui.render.lines import BLANK, Line, Piece, Tone, glyphs, named, text_lines, with_unknown
from ko_tui.util.escaping import json_text, one_line, visible

if TYPE_CHECKING:
    from ko_tui.backend.reach.baseline import Baseline
    from ko_tui.backend.reach.connectivity import CheckedPath, ConnectivityResult

NAMED = 6  # sources that are named in a group


def summary(results: Sequence[ConnectivityResult]) -> str:
    """``12 of 12 paths as expected``, and how many tests could not be checked."""
    count = sum(result.paths for result in results)
    well = count - sum(result.failed for result in results)
    text = tr("{well:,} of {count:,} paths as expected", well=well, count=count)
    text = with_unknown(text, sum(len(result.unknown) for result in results), count)
    if failed := sum(result.problem is not None for result in results):
        left = plural(failed, "{count} test not checked", "{count} tests not checked")
        return tr("{text}, {left}", text=text, left=left)
    return text


def state(passed: bool | None) -> Piece:
    """Return whether a test passed (None: unknown) as a sign with a word."""
    g = glyphs()
    if passed:
        return f"{g.ok} {tr('ok')}", "good"
    return (f"{g.unknown} {tr('unknown')}", "warn") if passed is None else (f"{g.bad} {tr('broken')}", "bad")


def tone_of(results: Sequence[ConnectivityResult]) -> Tone:
    """Return the tone for all results together."""
    states = {result.passed for result in results}
    return "bad" if False in states else "warn" if None in states else "good"


def path_groups(result: ConnectivityResult) -> list[tuple[list[str], list[str], str]]:
    """Return sources, destinations and what is wrong between them, for all paths of a test that are not as expected."""
    sources: dict[tuple[str, str], list[str]] = {}
    for path in (*result.broken, *result.unknown):
        sources.setdefault((path.destination, path_reason(path)), []).append(path.reached.source.short_key)
    destinations: dict[tuple[str, tuple[str, ...]], list[str]] = {}
    for (destination, sentence), names in sources.items():
        destinations.setdefault((sentence, tuple(names)), []).append(destination)
    return [(list(names), to, sentence) for (sentence, names), to in destinations.items()]


def path_reason(path: CheckedPath) -> str:
    """Return what is wrong with a path, and why."""
    if path.reached.reached is None:
        return tr("unknown. {why}", why=path.why)
    if not path.allowed:
        return tr("must not connect, but can. {why}", why=path.why)
    if path.reached.partly and path.reached.missed:
        missed = ", ".join(path.reached.missed)
        return tr("must connect, but not to {missed}. {why}", missed=missed, why=path.why)
    return tr("must connect, but cannot. {why}", why=path.why)


def told(result: ConnectivityResult) -> list[str]:
    """Return a sentence for each group of paths that are not as expected, and for what could not be checked."""
    sentences = []
    for names, to, text in path_groups(result):
        ends = f"{named(names, NAMED)} {glyphs().arrow} {named(to, NAMED)}"
        sentences.append(tr("{name}: {text}", name=ends, text=tr(text)))
    if result.wrong_endpoints:
        sentences.append(tr(result.wrong_endpoints))
    if result.problem is not None:
        sentences.append(f"{tr(result.problem.what)} {tr(result.problem.next_step)}".rstrip())
    return [visible(sentence) for sentence in sentences]


def connectivity_lines(results: Sequence[ConnectivityResult], *, everything: bool = False) -> list[Line]:
    """Return the result of all tests, then each that is broken or unknown; with ``everything`` also what passed."""
    lines: list[Line] = [[(tr("{text}.", text=summary(results)), tone_of(results))]]
    if left := sum(result.left for result in results):
        lines += text_lines(tr("Paths that leave OVN, and are not tested beyond it: {count:,}.", count=left))
    for result in sorted(results, key=lambda result: (False, None, True).index(result.passed)):
        if result.passed and not everything:
            continue
        lines += [] if result.passed else [BLANK]
        lines.append([state(result.passed), (f"  {visible(tr(result.test.name))}", "strong")])
        lines += text_lines(*told(result), indent="  ")
    return lines


def connectivity_json(results: Sequence[ConnectivityResult]) -> list[dict[str, Any]]:
    """Return one object for each test (docs/trace-json.md)."""
    return [
        {
            "name": result.test.name,
            "place": result.test.places.get("", ""),
            "passed": result.passed,
            "paths": result.paths,
            "problem": f"{result.problem.what} {result.problem.next_step}".strip() if result.problem else "",
            "wrong_endpoints": str(result.wrong_endpoints),
            "broken": [_path_json(path) for path in result.broken],
            "unknown": [_path_json(path) for path in result.unknown],
        }
        for result in results
    ]


def _path_json(path: CheckedPath) -> dict[str, Any]:
    return {
        "source": path.reached.source.key,
        "destination": path.destination,
        "expected": "allow" if path.allowed else "deny",
        "reached": path.reached.reached,
        "missed": list(path.reached.missed),
        "why": path.why,
    }


def junit_xml(results: Sequence[ConnectivityResult], name: str, seconds: float) -> str:
    """Return the results as JUnit XML: a test case for each test of the file ``name``."""
    from junitparser import Error, Failure, JUnitXml, TestCase, TestSuite

    suite = TestSuite(name)
    for result in results:
        case = TestCase(visible(tr(result.test.name)), classname=name)
        if not result.passed:
            kind = Failure if result.passed is False else Error
            sentences = told(result)
            one = kind(sentences[0], "connectivity")
            one.text = "\n".join(sentences)
            case.result = [one]
        suite.add_testcase(case)
    suite.update_statistics()
    suite.time = round(seconds, 3)
    document = JUnitXml(name)
    document.add_testsuite(suite)
    document.update_statistics()
    text: bytes = document.tostring()
    return text.decode()


# -- The file of tests --

HEADER = (
    tr("Who must connect to what, and who must not. To check it: ko-tui check {file}"),
    tr("This is the current state, faults included: correct it as needed."),
    tr(""),
    tr("to      svc/NAMESPACE/NAME:PORT, NAMESPACE/NAME tcp PORT, node//NAME, or an address"),
    tr(
        "allow   who must connect: NAMESPACE/NAME of a pod or Deployment, NAMESPACE/LABEL=VALUE, NAMESPACE/*, *"
    ),
    tr("deny    who must not connect; the most exact entry counts, so * means all others"),
    tr("skip    whose result does not matter"),
)


def tests_text(baseline: Baseline, file: str) -> str:
    """Return the text of a new file of tests, with comments."""
    lines = [f"# {tr(line, file=file)}".rstrip() for line in HEADER]
    for test, reasons in zip(baseline.tests, baseline.reasons, strict=True):
        lines += ["", *(f"# {named(texts, NAMED)}: {one_line(tr(why))}" for why, texts in reasons.items())]
        lines += ["[[test]]", f"name = {json_text(tr(test.name))}"]
        fields = {key: getattr(test, key) for key in ("to", "allow", "deny", "skip")}
        lines += [f"{key} = {_toml(texts)}" for key, texts in fields.items() if texts]
    if baseline.endpoints:
        lines += ["", f"# {tr('The pods behind each Service')}", "[endpoints]"]
        lines += [f"{json_text(service)} = {_toml(pods)}" for service, pods in baseline.endpoints.items()]
    if baseline.left_out:
        lines += ["", f"# {tr('Without a test, because no pod can connect:')}"]
        lines += [f"#   {destination}: {one_line(tr(why))}" for destination, why in baseline.left_out.items()]
    return "\n".join(lines) + "\n"


def _toml(texts: Sequence[str]) -> str:
    """Return a text, or a list of them, as TOML; a long list has a line for each."""
    quoted = [json_text(text) for text in texts]
    if len(quoted) == 1:
        return quoted[0]
    flat = f"[{', '.join(quoted)}]"
    return flat if len(flat) < 100 else "[\n" + "".join(f"    {text},\n" for text in quoted) + "]"
