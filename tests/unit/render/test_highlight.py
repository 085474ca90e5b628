"""Colouring a line changes none of its text."""

from ko_tui.render.highlight import highlight


def test_a_match_has_several_tones_and_keeps_its_text() -> None:
    match = 'inport == "client.default" && tcp.dst == 80'
    texts, tones = zip(*highlight(match, "match"), strict=True)
    assert "".join(texts) == match
    assert len(set(tones)) > 1
