"""Check that ``status``, ``pods``, ``why`` and the data of the Status and Pods screens agree about a pod."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import closing
from typing import Any, NamedTuple

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.pod_states.row_state import RowState
from ko_tui.backend.commands.status.overview import read_overview, trace_overview, with_last_connections
from ko_tui.backend.model.facts.pods import INSIDE_PODS
from ko_tui.backend.model.finding import Finding
from ko_tui.render.status.banner import Headline
from ko_tui.render.status.model import StatusModel
from tests.support.generated_faults.grades import Answer

_ALARMS = ("critical", "warning")
_Row = Mapping[str, Any]


class Answers(NamedTuple):
    """What the commands and screens show in one state. ``listed`` has the rows of all pods, and ``alone`` of one."""

    pod: str
    why: Answer
    status: Answer
    listed: Mapping[str, _Row]
    alone: Mapping[str, _Row]
    first_banner: Headline
    screen: StatusModel
    states: Mapping[str, Finding]


def ask_all(options: SessionOptions, pod: str, run: Callable[..., Answer]) -> Answers:
    """Run each command, and read the data of both screens."""
    why, status = run("why", pod), run("status")
    listed, alone = (
        {row["key"]: row for row in run("pods", *words).document["pods"]} for words in ((), (f"~^{pod}$",))
    )
    with closing(open_session(options)) as session:
        overview = read_overview(session)
        model = StatusModel(overview)
        model.add(overview)
        first_banner = model.headline()
        trace_overview(session, overview)
        model.add(with_last_connections(session, overview))
        survey = PodSurvey()
        survey.read_all(session)
    return Answers(pod, why, status, listed, alone, first_banner, model, survey.states())


def disagreements(answers: Answers) -> Iterator[str]:
    """Yield each contradiction. An answer that reads more, as ``why`` does inside its pod, may find more."""
    pod, why, status, listed, alone, *_ = answers
    yield from _status_and_pods(status, listed)
    yield from _why_and_row(why, listed[pod], "pods")
    yield from _why_and_row(why, alone[pod], "pods POD")
    if "connection.dns" in {item["key"] for item in _alarms(why)} and alone[pod]["network"] not in (
        *_ALARMS,
        "unknown",
    ):
        yield "why finds a loss of DNS, but pods POD passes"
    severities = {item["title"]: item["severity"] for item in _alarms(status)}
    for item in _alarms(why):
        if severities.get(item["title"], item["severity"]) != item["severity"]:
            yield f"why and status rate {item['key']} differently"
    yield from _screens(answers)


def _alarms(answer: Answer) -> list[_Row]:
    return [item for item in answer.document.get("findings", ()) if item["severity"] in _ALARMS]


def _status_and_pods(status: Answer, rows: Mapping[str, _Row]) -> Iterator[str]:
    for check in status.document["connections"]["checks"]:
        count = sum(row["outcomes"].get(check["target"]) == "fails" for row in rows.values())
        without_cells = sum(row["network"] in _ALARMS and not row["outcomes"] for row in rows.values())
        if not count <= check["failed"] + check["partly"] <= count + without_cells:
            others = {
                key: row["outcomes"]
                for key, row in rows.items()
                if row["outcomes"].get(check["target"]) != "fails"
            }
            yield f"pods has {count} failures, but status has {check}. The other rows: {others}"
    accepted = {"critical": (2,), "warning": (1, 2, 3), "unknown": (1, 2, 3)}
    for key, row in rows.items():
        if row["check"] != RowState.NOT_READY.key and status.status not in accepted.get(
            row["network"], range(4)
        ):
            yield f"{key} is {row['network']} in pods ({row['check']}), but status exits with {status.status}"
            return


def _why_and_row(why: Answer, row: _Row, command: str) -> Iterator[str]:
    severities = {item["severity"] for item in _alarms(why)}
    is_milder = row["network"] in _ALARMS and severities.isdisjoint(("critical", row["network"]))
    if is_milder or (
        row["network"] == "unknown" and row["check"] != RowState.NOT_READY.key and why.status == 0
    ):
        yield f"{command} has {row['network']} ({row['reason']}), but why exits with {why.status} and {severities}"


def _screens(answers: Answers) -> Iterator[str]:
    """Compare the screens with the commands. Only those look into all pods, which finds the keys ``pod.*``."""
    status, rows, model = answers.status, answers.listed, answers.screen
    if answers.first_banner.state == "ok":
        yield "Status is green before its traces"
    if any(item["key"].startswith("pod.") for item in _alarms(status)) or INSIDE_PODS in str(
        status.document["partial"]
    ):
        return
    if model.headline().state != status.document["severity"]:
        yield f"Status shows {model.headline()}, but status is {status.document['headline']}"
    for key, state in answers.states.items():
        pair = {str(state.severity), rows[key]["network"]}
        if len(pair) > 1 and pair != {"ok", "skipped"}:
            yield f"Pods shows {state.title} for {key}, but pods has {rows[key]['reason']}"
            return
