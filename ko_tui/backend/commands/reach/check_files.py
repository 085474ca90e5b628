"""The files that ``check`` writes: a first file of tests, and results as JUnit XML."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.reach.baseline import Baseline
from ko_tui.backend.paths.reach.connectivity import ConnectivityResult
from ko_tui.backend.paths.reach.connectivity_file import ConnectivityTest
from ko_tui.backend.paths.reach.failures import describe_failures, list_names
from ko_tui.i18n import tr
from ko_tui.util.escaping import json_text, one_line, visible

_MAX_LIST_WIDTH = 100


def format_baseline(baseline: Baseline, file_name: str) -> str:
    """Return the TOML text of a file of tests, with comments."""
    lines = [f"# {line}".rstrip() for line in _header(file_name)]
    for test, reasons in zip(baseline.tests, baseline.reasons, strict=True):
        lines += ["", *_test_lines(test, reasons)]
    if baseline.endpoints:
        lines += ["", f"# {tr('The pods behind each Service')}", "[endpoints]"]
        lines += [
            f"{json_text(service)} = {_toml_value(pods)}" for service, pods in baseline.endpoints.items()
        ]
    if baseline.left_out:
        lines += ["", f"# {tr('Not tested, because no pod can connect:')}"]
        lines += [f"#   {destination}: {one_line(why)}" for destination, why in baseline.left_out.items()]
    return "\n".join(lines) + "\n"


def _header(file_name: str) -> list[str]:
    return [
        tr("Connections that must be allowed or denied. To check it: ko-tui test {file}", file=file_name),
        tr("This is the current state, faults included: correct it as needed."),
        "",
        tr("to      svc/NAMESPACE/NAME:PORT, NAMESPACE/NAME tcp PORT, node//NAME, or an address"),
        tr(
            "allow   must connect: NAMESPACE/NAME of a pod or Deployment, NAMESPACE/LABEL=VALUE, NAMESPACE/*, *"
        ),
        tr("deny    must not connect; the most specific entry wins, so * means all others"),
        tr("skip    sources to ignore"),
    ]


def _test_lines(test: ConnectivityTest, reasons: Mapping[str, Sequence[str]]) -> Iterator[str]:
    for why, selectors in reasons.items():
        yield f"# {list_names(selectors)}: {one_line(why)}"
    yield "[[test]]"
    yield f"name = {json_text(test.name)}"
    for key, texts in (("to", test.to), ("allow", test.allow), ("deny", test.deny), ("skip", test.skip)):
        if texts:
            yield f"{key} = {_toml_value(texts)}"


def _toml_value(texts: Sequence[str]) -> str:
    """Return a string, or a list if there are several. A long list has one line for each."""
    quoted = [json_text(text) for text in texts]
    if len(quoted) == 1:
        return quoted[0]
    inline = f"[{', '.join(quoted)}]"
    if len(inline) < _MAX_LIST_WIDTH:
        return inline
    return "[\n" + "".join(f"    {text},\n" for text in quoted) + "]"


def junit_xml(
    results: Sequence[ConnectivityResult], doubts: Sequence[Finding], suite_name: str, seconds: float
) -> str:
    """Return the results as JUnit XML, with a test case for each test, and an error for each of ``doubts``."""
    # Imported here because it loads an XML library, which only --junit needs.
    from junitparser import Error, Failure, JUnitXml, TestCase, TestSuite

    suite = TestSuite(suite_name)
    for result in results:
        case = TestCase(visible(result.name), classname=suite_name)
        if not result.passed:
            sentences = describe_failures(result)
            outcome_type = Failure if result.passed is False else Error
            outcome = outcome_type(sentences[0], "connectivity")
            outcome.text = "\n".join(sentences)
            case.result = [outcome]
        suite.add_testcase(case)
    for doubt in doubts:
        case = TestCase(doubt.key, classname=suite_name)
        case.result = [Error(visible(doubt.title), "unknown")]
        suite.add_testcase(case)
    suite.update_statistics()
    suite.time = round(seconds, 3)
    document = JUnitXml(suite_name)
    document.add_testsuite(suite)
    document.update_statistics()
    xml: bytes = document.tostring()
    return xml.decode()
