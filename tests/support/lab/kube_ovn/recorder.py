"""Apply cases to the real controller, and record what it does. ``tests/support/recordings.py`` has the formats."""

import contextlib
import time
from collections.abc import Iterator, Sequence
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

from tests.support import recordings
from tests.support.lab.api.status import ApiError
from tests.support.lab.api.store import Object, at
from tests.support.lab.kube_ovn.containers import CONTROLLER, part_of
from tests.support.lab.kube_ovn.lab import QUIET, QUIET_AFTER_RETRY, ControllerLab
from tests.support.lab.kube_ovn.programs import Programs
from tests.support.lab.kube_ovn.undo import are_replaced_pods, undo
from tests.support.recordings import Case, State, flat_rows, rows_only_in

# The pass that maintains the nodes' port groups runs at the controller's start, and not at random in some case.
_FLAGS = ("--nodepg-probe-time=1440",)
# For these kinds, the controller sleeps or sets timers of up to 1 s (kube-ovn pkg/controller, 1.14 to 1.16).
_SLOW_KINDS = frozenset(
    [
        "Subnet",
        "Vpc",
        "Vip",
        "OvnEip",
        "OvnFip",
        "OvnSnatRule",
        "OvnDnatRule",
        "SwitchLBRule",
        "RouterLBRule",
        "ServiceCIDR",
        "ConfigMap",
    ]
)
_UNRECORDED_KEYS = frozenset({"managedFields", "resourceVersion"})
_CHART_KEYS = frozenset(
    {"initContainers", "initContainerStatuses", "volumes", "volumeMounts", "kubernetes.io/description"}
)
_SETTLE_LIMIT = 30


def record(paths: Sequence[Path], only: str = "", quiet: float = QUIET) -> int:
    """Record files or folders of cases in one lab. Return the number of cases that could not be recorded.

    With the pattern ``only``, other cases keep their recordings. The pattern "new" means new and changed cases,
    and those that did not settle.
    """
    files = [file for path in paths for file in ([path] if path.is_file() else sorted(path.glob("*.yaml")))]
    cases_by_file = {file: recordings.load_cases(file) for file in files}
    root = files[0].resolve().parents[1]
    base = root / "base.yaml" if (root / "base.yaml").exists() else recordings.FOLDER / "base.yaml"
    folder = root / "recordings" / Programs.from_environment().release
    with contextlib.closing(Recorder(base, folder, quiet)) as recorder:
        for file, cases_of_file in cases_by_file.items():
            recorder.record_file(folder / (file.stem + recordings.SUFFIX), cases_of_file, only)
        return recorder.failures


class Recorder:
    """Records into one folder. It starts a lab when it needs one, and another when a case cannot be undone."""

    def __init__(self, base: Path, folder: Path, quiet: float) -> None:
        self._base = State({}, {})
        self._base_file, self._folder, self._quiet = base, folder, quiet
        self._lab: ControllerLab | None = None
        self._is_changed = False
        self.failures = 0

    def close(self) -> None:
        lab, self._lab = self._lab, None
        if lab is not None:
            lab.stop()

    def record_file(self, path: Path, cases: Sequence[Case], only: str) -> None:
        """Record cases into a file. It is also written when the run is interrupted, which can go on with "new"."""
        first, *old = recordings.read_records(path) if only and path.exists() else [None]
        records = {entry["case"]: entry for entry in old}
        try:
            for case in cases:
                if _is_wanted(case, records.get(case.name), only):
                    lab = self._clean_lab()
                    first = first or self._base_record
                    records[case.name] = self._record_case(lab, case, State(first["objects"], first["rows"]))
        finally:
            kept = [records[case.name] for case in cases if records.get(case.name)]
            if kept != old:
                recordings.write_records(path, [first, *kept])

    def _record_case(self, lab: ControllerLab, case: Case, file_base: State) -> Object | None:
        began = time.monotonic()
        entry = _inputs(case) | self._run(lab, case, file_base)
        if any(running.restarts or running.ended_at for running in lab.kubelet.controllers):
            print(f"{case.name}: not recorded, since the controller ended", flush=True)
            self.failures += 1
            self.close()
            return None
        print(f"{case.name}: {_summary(entry)} ({time.monotonic() - began:.1f} s)", flush=True)
        return entry

    def _clean_lab(self) -> ControllerLab:
        lab = self._lab
        if lab is not None and self._is_changed and (residue := undo(lab, self._base, self._quiet)):
            if are_replaced_pods(lab, self._base, residue):
                self._base = _state(lab)
            else:
                print(
                    f"  starting a new lab, since these were not restored: {', '.join(residue[:5])}",
                    flush=True,
                )
                self.close()
        if self._lab is None:
            self._lab = ControllerLab(base=self._base_file, edit_chart=_with_flags, datapath=False)
            self._start(self._lab)
        self._is_changed = False
        return self._lab

    def _start(self, lab: ControllerLab) -> None:
        lab.start()
        lab.restart_controller()
        self._base, self._schema = _state(lab), lab.cluster.northbound_schema()
        self._base_record = {
            "case": "base",
            "controller": lab.programs.version,
            "ovn": lab.cluster.nbctl("--version").split()[1],
            "flags": [
                word
                for word in lab.kubelet.controllers[0].pod["spec"]["containers"][0]["args"]
                if word[0] == "-"
            ],
            "schema": self._schema,
            "objects": self._base.objects,
            "rows": self._base.rows,
            "log": lab.log.take(),
        }
        crds = lab.client.request("GET", lab.client.path("CustomResourceDefinition"))["items"]
        recordings.write_records(self._folder / recordings.CRDS, map(_recorded_crd, crds))

    def _run(self, lab: ControllerLab, case: Case, file_base: State) -> Object:
        steps = list(_setup_steps(case))
        kinds = {item["kind"] for step in (*steps, case.manifests) for item in step}
        if missing := sorted(kinds - lab.client.kinds.keys()):
            return {"skipped": f"this release has no {', '.join(missing)}"}
        self._is_changed = True
        lab.log.take()
        for step in steps:
            if refusal := _set_up(lab, step):
                return {"skipped": f"the API server refused the setup: {refusal}"}
            lab.settle(self._quiet_for(case, step), _SETTLE_LIMIT + case.wait)
        before, setup_log, earlier_events = _state(lab), lab.log.take(), _event_counts(lab)
        done = lab.send(case.verb, case.manifests)
        has_settled = lab.settle(self._quiet_for(case, case.manifests), _SETTLE_LIMIT + case.wait)
        if case.restart:
            lab.restart_controller()
        after, log = _state(lab), lab.log.take()
        rows_before, rows_after = flat_rows(before.rows, self._schema), flat_rows(after.rows, self._schema)
        return {
            "kubectl": [done.returncode, done.stdout.strip()],
            "settled": has_settled,
            "before": before.difference(file_base),
            "after": after.difference(before),
            "nb_added": rows_only_in(rows_after, rows_before),
            "nb_removed": rows_only_in(rows_before, rows_after),
            "events": _events_since(lab, earlier_events),
            "setup_log": setup_log,
            "log": log,
            "log_errors": [line for line in log if line[0] != "I"],
        }

    def _quiet_for(self, case: Case, manifests: Sequence[Object]) -> float:
        is_slow = any(item["kind"] in _SLOW_KINDS for item in manifests)
        return max(self._quiet, case.wait, QUIET_AFTER_RETRY if is_slow else 0)


def _inputs(case: Case) -> Object:
    setup = [item for step in _setup_steps(case) for item in step]
    return {
        "case": case.name, "setup": setup, "verb": case.verb, "manifests": case.manifests, "wait": case.wait,
        "restart": case.restart,
    }  # fmt: skip


def _is_wanted(case: Case, recorded: Object | None, only: str) -> bool:
    if only != "new":
        return any(fnmatch(case.name, pattern) for pattern in (only or "*").split(","))
    if recorded is None or recorded.get("settled") is False:
        return True
    return any(recorded[key] != value for key, value in _inputs(case).items())


def _setup_steps(case: Case) -> Iterator[list[Object]]:
    """Yield the lists in the setup, and each run of single objects between them as a list."""
    step: list[Object] = []
    for item in case.setup:
        if isinstance(item, list):
            yield from filter(None, (step, item))
            step = []
        else:
            step.append(item)
    if step:
        yield step


def _set_up(lab: ControllerLab, step: Sequence[Object]) -> str:
    """Apply objects, and return the API server's refusal or "". New ones are created without kubectl, which is slow."""
    keys = [recordings.object_key(item) for item in step]
    if len(set(keys)) < len(keys) or any(map(lab.objects.get, keys)):
        done = lab.send("apply", step)
        return done.stdout.strip() if done.returncode else ""
    try:
        for item in step:
            lab.create_object(item)
    except ApiError as error:
        return error.message
    return ""


def _with_flags(chart: list[Object]) -> list[Object]:
    for item in chart:
        if item["kind"] == "Deployment" and item["metadata"]["name"] == CONTROLLER:
            item["spec"]["template"]["spec"]["containers"][0]["args"] += _FLAGS
    return chart


def _state(lab: ControllerLab) -> State:
    objects = {
        key: _recorded(item) for key, item in lab.objects.everything().items() if item["kind"] != "Event"
    }
    return State(objects, lab.cluster.northbound_rows())


def _recorded(item: Object) -> Object:
    """Return an object without bookkeeping, and a workload of the chart without its scripts and volumes."""
    is_part = part_of(at(item, "spec.template") or item)
    return _without(item, _UNRECORDED_KEYS | _CHART_KEYS if is_part else _UNRECORDED_KEYS)


def _without(value: Any, keys: frozenset[str]) -> Any:
    if isinstance(value, dict):
        return {key: _without(inner, keys) for key, inner in value.items() if key not in keys}
    return [_without(inner, keys) for inner in value] if isinstance(value, list) else value


def _recorded_crd(crd: Object) -> Object:
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": crd["metadata"]["name"]},
        "spec": _without_descriptions(crd["spec"]),
    }


def _without_descriptions(value: Any) -> Any:
    """Return a schema without its texts. A field that is named description stays."""
    if isinstance(value, dict):
        kept = {
            key: inner for key, inner in value.items() if key != "description" or not isinstance(inner, str)
        }
        return {key: _without_descriptions(inner) for key, inner in kept.items()}
    return [_without_descriptions(inner) for inner in value] if isinstance(value, list) else value


def _event_counts(lab: ControllerLab) -> dict[str, int]:
    return {event["metadata"]["uid"]: event.get("count", 1) for event in lab.objects.of_kind("Event")}


def _events_since(lab: ControllerLab, counts: dict[str, int]) -> list[Object]:
    events = {
        (
            "/".join(event["involvedObject"].get(key, "") for key in ("kind", "namespace", "name")),
            *(at(event, key) or "" for key in ("source.component", "type", "reason", "message")),
        )
        for event in lab.objects.of_kind("Event")
        if event.get("count", 1) != counts.get(event["metadata"]["uid"])
    }
    return [
        dict(zip(("object", "source", "type", "reason", "message"), event, strict=True))
        for event in sorted(events)
    ]


def _summary(entry: Object) -> str:
    if "skipped" in entry:
        return f"skipped: {entry['skipped']}"
    parts = [f"+{len(entry['nb_added'])} -{len(entry['nb_removed'])} rows"]
    if entry["log_errors"]:
        parts.append(f"{len(entry['log_errors'])} errors in the log")
    if entry["kubectl"][0]:
        parts.append(f"refused: {entry['kubectl'][1][-200:]}")
    if not entry["settled"]:
        parts.append("did not settle")
    return ", ".join(parts)
