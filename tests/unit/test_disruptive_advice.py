"""Advice to restart, recreate or delete something says what that interrupts."""

import pytest

from ko_tui.texts.i18n import LANGUAGES, Phrase, translate
from ko_tui.texts.interruptions import INTERRUPTIONS
from lint.advice import lacks_interruption


@pytest.mark.parametrize(
    ("text", "is_refused"),
    [
        ("Recreate the pod.", True),
        ("See its log, then restart it.", True),
        ("Remove the annotation and recreate the pod.", True),
        ("Run: kubectl delete pod {pod}", True),
        ("On {node}: conntrack -F", True),
        ("If it is lost: ko-tui --allow-write nb kick {nick}", True),
        ("Recreate the pod ({interrupts_pod}).", False),
        ("Correct or remove the annotation.", False),
        ("A few are normal after its restart.", False),
    ],
)
def test_lint_refuses_a_step_without_its_interruption(text: str, is_refused: bool) -> None:
    assert lacks_interruption(text) is is_refused


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_interruption_is_in_the_language_of_the_advice(language: str) -> None:
    advice = Phrase("Recreate the pod ({interrupts_pod}).", {}, language=language)
    assert translate(INTERRUPTIONS["{interrupts_pod}"], language) in advice
    assert advice.english.isascii()
