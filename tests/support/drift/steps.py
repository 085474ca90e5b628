"""The steps of ``python -m tests.support.drift``. They keep their results in a folder, so that scoring needs no lab."""

import os
import sys
import time
from collections import Counter
from contextlib import closing
from pathlib import Path

import msgspec

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.archive import Archive, write_archive
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS
from tests.support.drift import cluster
from tests.support.drift.fault_lab import made
from tests.support.drift.fault_run import Answers, Record, ask, ask_saved, contradictions, unknown
from tests.support.drift.faults import FAULTS, Fault
from tests.support.drift.mutation_run import (
    SAMPLE,
    SAMPLE_SNAPSHOT,
    Judged,
    judge_mutations,
    names_any,
    problems,
    status_after,
)
from tests.support.lab.kube_ovn.lab import ControllerLab
from tests.support.recordings import write_records

HEALTHY = "healthy.kosnap"
MUTATIONS = "mutations.jsonl"
NAMED_GOAL = 0.98
PROBLEM_GOAL = 0.9
"""A connection can change without being lost, as when a packet for a node takes a detour. That is only a note."""
UNSEEN_TAG = "v1.99.0"


def record_faults(folder: Path, word: str = "") -> None:
    """Save the healthy cluster, and each fault that the folder lacks."""
    (folder / "faults").mkdir(parents=True, exist_ok=True)
    with ControllerLab() as lab:
        cluster.build(lab)
        if not (folder / HEALTHY).exists():
            time.sleep(STARTUP_SECONDS)  # until no change can be in progress
            cluster.save(lab, folder / HEALTHY)
        for fault in FAULTS:
            file = _record_file(folder, fault)
            if word in fault.name and not file.exists():
                with made(lab, fault, file.with_suffix(".kosnap")) as packets:
                    answers = _ask_lab(lab, fault, packets.start) if fault.seen_in == "cluster" else None
                file.write_bytes(msgspec.json.encode(Record(packets, answers)))


def _ask_lab(lab: ControllerLab, fault: Fault, start: float) -> Answers:
    with closing(open_session(SessionOptions(kubeconfig=str(lab.kubeconfig)))) as session:
        return ask(session, fault, start)


def _record_file(folder: Path, fault: Fault) -> Path:
    return folder / "faults" / (fault.name.replace(" ", "-").replace("'", "") + ".json")


def score_faults(folder: Path, word: str = "") -> list[str]:
    """Print and return the contradictions."""
    lines = []
    faults = [fault for fault in FAULTS if word in fault.name and _record_file(folder, fault).exists()]
    for fault in faults:
        file = _record_file(folder, fault)
        record = msgspec.json.decode(file.read_bytes(), type=Record)
        answers = record.answers or ask_saved(file.with_suffix(".kosnap"), fault, record.packets.start)
        if commands := unknown(answers):
            print(f"{fault.name} | no verdict from {', '.join(commands)}")
        if word:
            print(fault.name, record.packets, answers, sep="\n  ")
        for text in contradictions(fault, record.packets, answers):
            lines.append(f"{fault.name} | {text}")
            print(lines[-1], flush=True)
    contradicted = {line.partition(" | ")[0] for line in lines}
    print(f"{len(faults) - len(contradicted)} of {len(faults)} faults without a contradiction")
    return lines


def record_mutations(folder: Path) -> None:
    """Judge the mutations that the folder lacks."""
    if prefix := os.environ.pop("OVN_PREFIX", ""):  # its programs may need its C library
        overlay = 'mount -t overlay overlay -o "lowerdir=$0:/usr" /usr && exec "$@"'
        os.execvp("unshare", ["unshare", "--mount", "sh", "-c", overlay, prefix, *sys.orig_argv])
    with (folder / MUTATIONS).open("ab", buffering=0) as stream:
        for mutation in judge_mutations(folder / HEALTHY, len(_judged(folder))):
            stream.write(msgspec.json.encode(mutation) + b"\n")


def _judged(folder: Path) -> list[Judged]:
    return msgspec.json.Decoder(Judged).decode_lines((folder / MUTATIONS).read_bytes())


def score_mutations(folder: Path, word: str = "", tag: str = "") -> bool:
    """Print the mutations whose owner ``status`` names in no problem. Return whether they miss a goal."""
    mutations = [item for item in _judged(folder) if word in " ".join((item.kind, *item.owners))]
    counts: Counter[str] = Counter()
    for mutation, findings in status_after(folder / HEALTHY, mutations, tag):
        if names_any(problems(findings), mutation.owners):
            counts["problem"] += 1
            continue
        outcome = "note" if names_any(findings, mutation.owners) else "missed"
        counts[outcome] += 1
        named = [f"{finding.key} {finding.object}" for finding in findings]
        print(
            f"{outcome} | {mutation.kind} | {mutation.row} | {mutation.member} | {mutation.owners} | {named}"
        )
        print(f"    {mutation.connection}", flush=True)
    total = counts.total()
    print(f"{len(mutations)} mutations, {total} change a connection: {dict(counts)}")
    return (
        not total or total - counts["missed"] < NAMED_GOAL * total or counts["problem"] < PROBLEM_GOAL * total
    )


def score_with_unseen_tag(folder: Path, word: str = "") -> bool:
    return score_mutations(folder, word, UNSEEN_TAG)


def write_sample(folder: Path) -> None:
    """Write the smallest mutation of each kind that changes a connection, and the cluster without its logs."""
    changing = sorted((item for item in _judged(folder) if item.connection), key=_size, reverse=True)
    write_records(SAMPLE, map(msgspec.to_builtins, {item.kind: item for item in changing}.values()))
    archive = Archive(folder / HEALTHY)
    manifest = archive.manifest
    runs = [run for run in manifest.runs if run.argv[0] == "ovn-appctl"]
    dropped = {run.out for run in manifest.runs} - {name for run in runs for name in (run.out, run.err)}
    SAMPLE_SNAPSHOT.unlink(missing_ok=True)
    with write_archive(SAMPLE_SNAPSHOT) as writer:
        for name in sorted({*manifest.members} - dropped):
            writer.add(name, archive.read(name))
        writer.objects, writer.runs, writer.failed = [*manifest.objects], runs, [*manifest.failed]
        writer.finish(manifest)


def _size(mutation: Judged) -> int:
    return len(msgspec.json.encode(mutation))
