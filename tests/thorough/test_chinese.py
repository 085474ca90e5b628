"""Texts that reach the user in Chinese. A missing translation fails these tests, so ``make test`` leaves them out."""

import re

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.cli.entry import main
from ko_tui.cli.messages import confirm
from ko_tui.ovn.explain.openflow.datapath_actions import describe_datapath_actions
from ko_tui.render.lines import plain
from ko_tui.screens.frame.prompt.inline_query import help_lines
from ko_tui.texts.i18n import set_cluster_flags, set_language, tr


def test_help_is_in_the_language_of_the_interface(capsys: pytest.CaptureFixture[str]) -> None:
    for words in (["--help"], ["trace", "--help"]):
        with pytest.raises(SystemExit):
            main(["--lang", "zh", *words])
        said = capsys.readouterr().out
        assert "命令" in said
        assert not re.search(r"\b(the|and|with|of)\b", said)


def test_a_phrase_stays_translatable() -> None:
    """Status shows its next steps in Chinese too."""
    said = tr("See kubectl describe and the events in {namespace}.", namespace="kube-system")
    set_cluster_flags(SessionOptions(context="prod").add_cluster_flags)
    aimed = tr(said)
    assert aimed == "See kubectl --context prod describe and the events in kube-system."
    set_language("zh")
    assert tr(aimed) == "见 kubectl --context prod describe 和 kube-system 中的事件。"


def test_a_confirmation_with_values_is_translated(capsys: pytest.CaptureFixture[str]) -> None:
    set_language("zh")
    confirm(tr("Sends a few packets as {source}.", source="default/a"), target="a", given="a")
    assert "以 default/a 的身份发送几个报文。" in capsys.readouterr().err


def test_what_the_datapath_does_in_chinese() -> None:
    set_language("zh")
    actions = "clone(set(ipv4(src=10.0.0.1,ttl=63)),ct(commit,zone=7,nat(dst=10.0.0.9))),recirc(0x3)"
    assert describe_datapath_actions(actions) == [
        "对一份副本：设置源地址 10.0.0.1、TTL 63",
        "对一份副本：在连接跟踪区域 7 记录连接，目的改写为 10.0.0.9",
        "并作为 0x3 再经过一次交换机",
    ]


@pytest.mark.parametrize(("lang", "start"), [("en", "usage: :why"), ("zh", "用法：:why")])
def test_help_on_the_screen_is_translated(lang: str, start: str) -> None:
    assert plain(help_lines("why", 100)[0]).startswith(start)
