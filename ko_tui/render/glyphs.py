"""The signs and lines that are drawn, with an ASCII form for terminals that lack them."""

import os
from collections.abc import Mapping
from typing import NamedTuple


class Glyphs(NamedTuple):
    """One-cell signs (``arrow`` and ``ellipsis`` may be wider in ASCII)."""

    ok: str = "✔"
    bad: str = "✖"
    warn: str = "▲"
    unknown: str = "?"
    allowed: str = "▷"
    blocked: str = "⊘"
    changed: str = "∆"
    dot: str = "·"
    arrow: str = "→"
    left: str = "←"
    filled: str = "●"
    dashed: str = "╎"
    crumb: str = "›"
    open: str = "▾"
    closed: str = "▸"
    bar: str = "■"
    bullet: str = "•"
    diamond: str = "◆"
    line: str = "─"
    down: str = "│"
    corner: str = "└"
    tee: str = "├"
    right_tee: str = "┤"
    alike: str = "═"
    head: str = "▶"
    ellipsis: str = "…"
    spark: str = "▁▂▃▄▅▆▇█"


UNICODE = Glyphs()
ASCII = Glyphs(
    diamond="#", allowed=">", blocked="/",
    ok="+", bad="X", warn="!", unknown="?", changed="*", dot="-", arrow="->", crumb=">", open="v", closed=">",
    bar="#", bullet="*", line="-", down="|", corner="`", tee="|", right_tee="|",
    alike="=", left="<-", filled="@", dashed=":",
    head=">", ellipsis="..", spark="_.-=+*#@",
)  # fmt: skip
ASCII_SIGNS = str.maketrans(
    {
        sign: plain_sign
        for signs, plain_signs in zip(UNICODE, ASCII, strict=True)
        for sign, plain_sign in (
            zip(signs, plain_signs, strict=True) if len(signs) > 1 else [(signs, plain_signs)]
        )
    }
    | {"↑": "Up", "↓": "Down", "‹": "<"}
)
_in_use = UNICODE


def glyphs() -> Glyphs:
    """Return the set in use."""
    return _in_use


def use_glyphs(wanted: str, environment: Mapping[str, str] | None = None) -> Glyphs:
    """Choose ``unicode``, ``ascii`` or ``auto``: by TERM and the locale."""
    global _in_use
    env = os.environ if environment is None else environment
    if wanted == "auto":
        wanted = "ascii" if plain_terminal(env) else "unicode"
    _in_use = ASCII if wanted == "ascii" else UNICODE
    return _in_use


def adapt_glyphs(text: str) -> str:
    """Return the text with its Unicode signs replaced by ASCII, if the ASCII set is in use."""
    return text if _in_use is UNICODE or text.isascii() else text.translate(ASCII_SIGNS)


def shows_signs(terminal: str) -> bool:
    """Return whether the fonts of a terminal, given by its TERM, have the Unicode signs."""
    return terminal not in ("linux", "vt100", "vt102", "vt220", "dumb", "ansi")


def plain_terminal(env: Mapping[str, str]) -> bool:
    """Return whether a terminal shows ASCII only, by its TERM and the locale."""
    if not shows_signs(env.get("TERM", "")):
        return True
    locale = env.get("LC_ALL") or env.get("LC_CTYPE") or env.get("LANG") or ""
    return "utf" not in locale.lower()
