"""Many packets judged at once: whole processes beside those of an earlier build, in turn.

Set ``BEFORE=directory``: a worktree of the earlier commit with its own ``.venv``. Goals: ``check`` and ``reach`` take
at most a quarter of its processor time; ``reach`` from 5,000 sources at most 0.36 of it, and at most 160 MB.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from bench.simulate import line
from ko_tui.ovn.ovsdb.records import records
from tests.saved import MODEL_FILE, ON_MODEL, open_model

MODELS = ("client", "server")  # the pods that all others are like
SOURCES, FEW, ROUNDS = 5000, 19, 3
PACKETS = ("tcp 80", "tcp 5432", "udp 53", "icmp")
Record = dict[str, Any]


def grow(path: Path, count: int) -> int:
    """Save the model cluster with ``count`` more pods; return the number of its logical flows."""
    with zipfile.ZipFile(MODEL_FILE) as model:
        members = {name: model.read(name) for name in model.namelist()}
        databases = {}
        for name in ("db/sb.db", "db/nb.db"):
            with model.open(name) as stream:
                databases[name] = [json.loads(body) for _, body in records(stream, name)]  # type: ignore[arg-type]
    manifest = json.loads(members.pop("manifest.json"))
    sb, nb = (records[1] for records in databases.values())
    pods = json.loads(members["objects/1.json"])
    patterns = [_pattern(name, sb, nb, pods) for name in MODELS]
    for number in range(count):
        _add(number, *patterns[number % len(patterns)], sb, nb, pods)
    members["objects/1.json"] = json.dumps(pods).encode()
    members |= {name: b"".join(map(_record, each)) for name, each in databases.items()}
    save(path, manifest, members)
    return len(sb["Logical_Flow"])


def save(path: Path, manifest: Record, members: dict[str, bytes]) -> None:
    """Write a snapshot with these members."""
    for name, content in members.items():
        if name in manifest["members"]:
            digest = hashlib.sha256(content).hexdigest()
            manifest["members"][name] = {"size": len(content), "sha256": digest}
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as saved:
        for name, content in (("manifest.json", json.dumps(manifest).encode()), *members.items()):
            saved.writestr(name, content)


def _record(content: Record) -> bytes:
    body = json.dumps(content).encode() + b"\n"
    return f"OVSDB JSON {len(body)} {hashlib.sha1(body, usedforsecurity=False).hexdigest()}\n".encode() + body


def _pattern(name: str, sb: Record, nb: Record, pods: list[Record]) -> tuple[list[str], dict[str, list[str]]]:
    """Return name, MAC and addresses of a pod, and the JSON of its rows by table, and of the pod itself."""
    binding = next(row for row in sb["Port_Binding"].values() if row["logical_port"] == f"{name}.default")
    words = [f"{name}.default", *str(binding["mac"]).split()]
    named = _naming(words)
    rows = {
        "Logical_Flow": [
            text for row in sb["Logical_Flow"].values() if named.search(text := json.dumps(row))
        ],
        "Port_Binding": [json.dumps(binding)],
        "Logical_Switch_Port": [
            json.dumps(row) for row in nb["Logical_Switch_Port"].values() if row["name"] == words[0]
        ],
        "pod": [json.dumps(pod) for pod in pods if pod["metadata"]["name"] == name],
    }
    return words, rows


def _naming(words: Sequence[str]) -> re.Pattern[str]:
    return re.compile(rf"(?<![\w.:-])(?:{'|'.join(map(re.escape, words))})(?![\w.:-])")


def _add(
    number: int, words: list[str], rows: dict[str, list[str]], sb: Record, nb: Record, pods: list[Record]
) -> None:
    """Add a pod that is like the one with ``words``, in the same groups and address sets."""
    mac = f"0a:00:00:00:{number >> 8:02x}:{number & 255:02x}"
    addresses = (f"10.16.{100 + number // 250}.{number % 250 + 1}", f"fd00:10:16::{0x1000 + number:x}")
    new = dict(zip(words, (f"more-{number}.default", mac, *addresses), strict=True))
    named = _naming(words)
    for table, texts in rows.items():
        for index, text in enumerate(texts):
            row = json.loads(named.sub(lambda found: new[found[0]], text))
            uuid = f"{number:08x}-0000-4000-8000-{index:012x}"
            if table == "pod":
                name = {"name": f"more-{number}", "uid": uuid}
                pods.append(row | {"metadata": row["metadata"] | name})
            else:
                more = {"tunnel_key": 1000 + number} if table == "Port_Binding" else {}
                (nb if table in nb else sb)[table][uuid] = row | more
            if table == "Logical_Switch_Port":
                old = next(key for key, port in nb[table].items() if port["name"] == words[0])
                for holder in (*nb["Logical_Switch"].values(), *nb["Port_Group"].values()):
                    kind, ports = holder.get("ports", ("set", []))
                    if kind == "set" and ["uuid", old] in ports:
                        ports.append(["uuid", uuid])
    for each, table, column in (
        (sb, "Port_Group", "ports"),
        (sb, "Address_Set", "addresses"),
        (nb, "Address_Set", "addresses"),
    ):
        for row in each[table].values():
            members = row.get(column, [])
            if isinstance(members, list) and members[:1] == ["set"]:
                members[1].extend(new[word] for word in words if word in members[1])


def used(build: str, words: Sequence[str]) -> tuple[float, float]:
    """Run ko-tui of a build; return seconds of a processor and megabytes."""
    program = Path(build, ".venv/bin/python") if build != "." else sys.executable
    env = {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}
    command, quiet = [program, "-m", "ko_tui", *words], subprocess.DEVNULL
    process = subprocess.Popen(command, cwd=build, env=env, stdout=quiet, stderr=quiet)
    _, _, usage = os.wait4(process.pid, 0)
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def paths() -> str:
    """Return tests of all paths between the pods of the saved model."""
    session = open_model()
    names = [end.key for end in session.inventory().endpoints if end.kind == "pod" and end.lsp and end.ready]
    session.close()
    return "".join(
        f"[[test]]\nto = '{to} {packet}'\nallow = {[name for name in names if name != to]}\n"
        for to in names
        for packet in PACKETS
    )


def main() -> None:
    if len(sys.argv) > 1:
        print(
            f"# {sys.argv[2]} more pods: {grow(Path(sys.argv[1]), int(sys.argv[2]))} logical flows",
            flush=True,
        )
        return
    before = os.environ.get("BEFORE")
    with tempfile.TemporaryDirectory(prefix="ko-bench-") as directory:
        tests, small, large = (
            f"{directory}/{name}" for name in ("network.toml", "small.kosnap", "large.kosnap")
        )
        Path(tests).write_text(paths())
        for path, count in ((small, FEW), (large, SOURCES)):  # a process begins with the memory of its parent
            subprocess.run([sys.executable, "-m", "bench.many", path, str(count)], check=True)
        commands = {
            "check": ([ON_MODEL, "check", tests], 0.25),
            "reach": (["--snapshot", small, "reach"], 0.25),
            "reach_5000": (["--snapshot", large, "reach", "default/web-0", "tcp", "80"], 0.36),
        }
        for name, (words, goal) in commands.items():
            builds = [".", *([before] if before else [])]
            taken = [[used(build, words) for build in builds] for _ in range(ROUNDS)]
            cpu = [statistics.median(each[n][0] for each in taken) for n in range(len(builds))]
            print(f"# {name}: " + ", before: ".join(f"{each:.2f} s of a processor" for each in cpu))
            if before:
                line(f"{name}_cpu_of_before", cpu[0] / cpu[1], f"<={goal}", cpu[0] <= goal * cpu[1])
        memory = max(each[0][1] for each in taken)
        line("reach_5000_megabytes", memory, "<=160", memory <= 160)


if __name__ == "__main__":
    main()
