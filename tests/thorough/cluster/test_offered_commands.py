"""Commands that are offered for pasting: a name from a cluster stays one word for the shell, whatever it holds."""

import io
import json
import re
import shlex
from pathlib import Path

import pytest

from ko_tui.backend.access.snapshot.archive import Archive, write_archive
from ko_tui.cli.entry import main
from ko_tui.ovn.ovsdb.records import records
from ko_tui.ovn.ovsdb.writer import file_record
from ko_tui.texts.i18n import tr
from ko_tui.util.templates import fill
from tests.support.saved import MODEL_FILE

HOSTILE = "-a'; touch x; $(touch y) `z` \"b\\\n&END"


def renamed(content: bytes) -> bytes:
    """Return objects or a database in which a pod has another name."""
    if content.startswith(b"OVSDB "):
        bodies = (renamed(body) for _, body in records(io.BytesIO(content), "db"))
        return b"".join(part for body in bodies for part in file_record([body]))
    return re.sub(rb'(?<=["/])tenant-b(?=\.vpc2|")', lambda _: json.dumps(HOSTILE)[1:-1].encode(), content)


def test_a_name_in_a_saved_cluster(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    model, saved = Archive(Path(MODEL_FILE)), tmp_path / "renamed.kosnap"
    with write_archive(saved) as writer:
        writer.objects = list(model.manifest.objects)
        # Without the interfaces, the advice for the unbound pod is a command with its name.
        writer.runs = [run for run in model.manifest.runs if "list-ifaces" not in run.argv]
        for name in model.manifest.members:
            writer.add(name, model.read(name) if name.startswith("exec/") else renamed(model.read(name)))
        writer.finish(model.manifest)
    for language in ("en", "zh"):
        main(["--lang", language, "--snapshot", str(saved), "status"])
    offered = re.findall(r"(?:kubectl|ko-tui) .*touch.*", capsys.readouterr().out)
    assert len(offered) == 2
    for command in offered:
        assert any(HOSTILE.partition("\n")[0] in word for word in shlex.split(command)), command


def test_the_advice_to_record_a_probe(capsys: pytest.CaptureFixture[str]) -> None:
    main(["--demo", "trace", "server", "web-1", "tcp", "9", "--probe"])
    [command] = re.findall(r"ko-tui .*snapshot save.*", capsys.readouterr().err)
    assert shlex.split(command)[-3:] == ["--connection", "server -> web-1:9 tcp", "--probe"]


@pytest.mark.parametrize(
    ("template", "value", "shown"),
    [
        ("See kubectl get pod {name}.", "a b", "See kubectl get pod 'a b'."),
        ("See {name}: kubectl get pods", "a b", "See a b: kubectl get pods"),
        ("Run kubectl get pods. It shows {name}.", "a b", "Run kubectl get pods. It shows a b."),
        ("kubectl find 'ip=\"{name}\"'", "a'b", "kubectl find 'ip=\"a'\"'\"'b\"'"),
        ("ko-tui vsctl n set Open_vSwitch . k={name}", "a;b", "ko-tui vsctl n set Open_vSwitch . k='a;b'"),
        ("ip link set {name} up", "a;b", "ip link set 'a;b' up"),
        ("tc -s qdisc show dev {name}", "a;b", "tc -s qdisc show dev 'a;b'"),
        ("A tc filter in {name} drops it", "pod a", "A tc filter in pod a drops it"),
        ("kubectl get {name}", tr("a b"), "kubectl get a b"),
    ],
)
def test_what_is_quoted(template: str, value: str, shown: str) -> None:
    assert tr(template, name=value) == fill(template, {"name": value}) == shown
