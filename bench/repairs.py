"""``ko-tui fix`` in a cluster of 2,000 pods, from Enter to the last repair. Goal: at most 10 s.

Three repairs are tried, each by a real ovn-northd. What OVN's programs need is told beside it: ``what-if`` of a command
that changes no flow starts them on the same databases.
"""

from __future__ import annotations

import json
import statistics
import subprocess
import sys
import tempfile
import time
import zipfile
from contextlib import closing
from pathlib import Path

from bench.many import grow, save
from bench.simulate import line
from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.session import open_session
from ko_tui.backend.what_if.ovn_copy import OvnCopy

PODS, ROUNDS = 2000, 3
COMMANDS = {
    "fix": ("fix", "default/server", "prod/api-6b9f7", "tcp", "80"),
    "start": ("what-if", "--", "nbctl", "set", "NB_Global", ".", "external_ids:a=b"),
}


def by_northd(path: Path) -> None:
    """Let ovn-northd write the flows of a snapshot, as it does in a cluster: ``grow`` only copies those of a pod."""
    with zipfile.ZipFile(path) as saved:
        members = {name: saved.read(name) for name in saved.namelist()}
    with closing(open_session(SessionOptions(snapshot=str(path)))) as session, OvnCopy(session) as copy:
        for name, schema in (("nb", "OVN_Northbound"), ("sb", "OVN_Southbound")):
            words = ("ovsdb-client", "backup", f"unix:{copy._directory}/db.sock", schema)
            members[f"db/{name}.db"] = subprocess.run(words, check=True, capture_output=True).stdout
    save(path, json.loads(members.pop("manifest.json")), members)


def seconds(snapshot: Path, words: tuple[str, ...]) -> float:
    """Return how long a command takes."""
    began = time.perf_counter()
    command = [sys.executable, "-m", "ko_tui", "--snapshot", str(snapshot), *words]
    subprocess.run(command, check=True, capture_output=True)
    return time.perf_counter() - began


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="ko-bench-") as directory:
        path = Path(directory, "large.kosnap")
        flows = grow(path, PODS)
        by_northd(path)
        taken = [[seconds(path, words) for words in COMMANDS.values()] for _ in range(ROUNDS)]
    fix, start = map(statistics.median, zip(*taken, strict=True))
    line(f"fix_{PODS}_seconds", fix, "<=10", fix <= 10)
    print(f"# fix: {flows} flows; {fix / start:.2f} times a what-if that changes nothing ({start:.1f} s)")


if __name__ == "__main__":
    main()
