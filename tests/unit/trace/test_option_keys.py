"""Options of the command line that a note names, as keys on the screen."""

import pytest

from ko_tui.render.trace.verdict import replace_options_with_keys
from ko_tui.widgets.shortcuts import Shortcut
from tests.support.texts import translated_texts

KEYS = {shortcut.id: shortcut.keys for shortcut in Shortcut}
OTHER_CLUSTER = "ko-tui --context CONTEXT trace --microflow"  # a command is written in full


@pytest.mark.parametrize("lang", ["en", "zh"])
def test_no_note_of_a_trace_names_an_option_where_keys_are(lang: str) -> None:
    named = {
        key: replace_options_with_keys(text, KEYS).replace(OTHER_CLUSTER, "")
        for key, text in translated_texts(lang, "explain").items()
        if key.startswith(("note.", "next.")) and "--" in text
    }
    assert len(named) >= 5 and not [key for key, text in named.items() if " --" in text or "(--" in text], (
        named
    )


def test_what_has_no_key_here_stays() -> None:
    assert (
        replace_options_with_keys("--why-not and --ct-zone and --ovs", {"openflow": "F5"})
        == "--why-not and --ct-zone and F5"
    )
