"""Checking matches and actions from the command line."""

import io
import json
from collections.abc import Callable, Iterable
from functools import partial

import pytest

from ko_tui.backend.commands.explain.check import (
    SyntaxCheck,
    check_actions,
    check_lines,
    check_match,
    format_check,
)
from ko_tui.backend.commands.query import to_json
from ko_tui.cli.entry import main
from ko_tui.util.escaping import json_text


def told(check: Callable[[str], SyntaxCheck], text: str) -> tuple[str, str]:
    outcome = check(text)
    return (format_check(text, outcome), "") if outcome.ok else ("", format_check(text, outcome))


def answer_lines(lines: Iterable[str], out: io.StringIO, check: Callable[[str], SyntaxCheck]) -> bool:
    return check_lines(lines, check, lambda outcome: print(json_text(to_json(outcome)), file=out))


def test_one_object_a_line() -> None:
    out = io.StringIO()
    lines = io.StringIO("ip4&&tcp\n\nip4.src == 1.2.3\nct.trk")
    good = answer_lines(lines, out, partial(check_match, version="25.03"))
    answers = [json.loads(line) for line in out.getvalue().splitlines()]
    assert not good
    assert [set(answer) for answer in answers] == [{"ok", "canonical", "error", "offset"}] * 4
    assert [answer["ok"] for answer in answers] == [True, False, False, True]
    assert answers[0] == {"ok": True, "canonical": "ip4 && tcp", "error": None, "offset": None}
    assert answers[2]["offset"] == 11 and answers[2]["error"]


def test_actions_by_line() -> None:
    out = io.StringIO()
    assert answer_lines(["next;\n", "\n", "reg0=1;output;\r\n"], out, partial(check_actions, version="25.03"))
    assert [json.loads(line)["canonical"] for line in out.getvalue().splitlines()] == [
        "next;",
        "drop;",
        "reg0 = 1; output;",
    ]
    out = io.StringIO()
    assert not answer_lines(["mac_cache_use;"], out, partial(check_actions, version="22.03"))
    assert json.loads(out.getvalue())["offset"] == 0


def test_each_line_is_answered_before_the_next_is_read() -> None:
    out = io.StringIO()
    seen = []

    def lines() -> object:
        for text in ("ip4", "ip6"):
            seen.append(out.getvalue().count("\n"))
            yield text + "\n"

    answer_lines(lines(), out, check_match)  # type: ignore[arg-type]
    assert seen == [0, 1]


def test_one_text() -> None:
    assert told(check_match, "eth.src[40]") == ("eth.src[40]\n", "")
    out, errors = told(check_match, "ip4 && tcp.dst == 70000")
    message, text, mark = errors.splitlines()
    assert not out and message.startswith("offset 18:")
    assert text[mark.index("^") :] == "70000"


def test_the_mark_stands_under_its_place_behind_wide_characters() -> None:
    _, errors = told(check_match, 'inport == "网卡" && foo')
    _, text, mark = errors.splitlines()
    assert text.endswith("foo") and mark.index("^") == text.index("foo") + 2


def test_bytes_that_are_no_text_are_named() -> None:
    out = io.StringIO()
    answer_lines(["ip4 && \udcff\n"], out, check_match)
    assert json.loads(out.getvalue())["error"] == "the byte 0xFF is not UTF-8"


def test_the_text_is_shown_harmlessly() -> None:
    _, errors = told(check_actions, "next; \x1b[31m" + "x" * 500)
    assert "\x1b" not in errors
    assert max(map(len, errors.splitlines())) < 200


@pytest.mark.parametrize(
    ("words", "status", "printed"),
    [
        (["--action", "next(99);", "--check", "--json"], 2, '{"ok": false, '),
        (["--match", "ip4&&tcp", "--check"], 0, "ip4 && tcp\n"),
        (["--match", "ip4 &&", "--check"], 2, ""),
        (["--match", "ip4", "--against", "ip4 && tcp"], 0, '{"value": true, '),
        (["--match", "ip4", "--against", "ip4 &&"], 1, '{"error": "microflow: '),
    ],
)
def test_the_command(words: list[str], status: int, printed: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["explain", *words]) == status
    out, errors = capsys.readouterr()
    assert out.startswith(printed) and bool(errors) is not bool(printed)


def test_blank_lines_between_questions(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(
        "sys.stdin", io.TextIOWrapper(io.BytesIO(b'\n{"match": "ip6", "microflow": "ip4"}\n\n'))
    )
    assert main(["explain", "--match", "-", "--against", "-"]) == 0
    (line,) = capsys.readouterr().out.splitlines()
    assert json.loads(line)["value"] is False
