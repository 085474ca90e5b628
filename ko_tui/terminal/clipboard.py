"""The clipboard.

A terminal does not report whether it took a text (OSC 52). tmux ignores that sequence from programs unless it is set
up for it, but its own command always works, and passes the text on to the terminal (tmux(1), load-buffer -w).
"""

from __future__ import annotations

import base64
import os
from collections.abc import Mapping

from ko_tui.i18n import N_, tr
from ko_tui.util.files import replace_file, short_path, state_path

TMUX_S = 2.0  # seconds for tmux to take a text
MAX_OSC52 = 74_994  # bytes of text: what common terminals take in one sequence once it is base64


def osc52(text: str, environment: Mapping[str, str] | None = None) -> str:
    """Return the OSC 52 sequence for ``text``, wrapped as tmux or screen need it."""
    env = os.environ if environment is None else environment
    encoded = base64.b64encode(text.encode("utf-8", "replace")).decode("ascii")
    plain = f"\x1b]52;c;{encoded}\x07"
    if env.get("TMUX"):
        return plain + "\x1bPtmux;" + plain.replace("\x1b", "\x1b\x1b") + "\x1b\\"
    if env.get("STY"):
        # screen takes short strings only: the sequence goes through in pieces.
        pieces = [plain[i : i + 250] for i in range(0, len(plain), 250)]
        return "".join(f"\x1bP{piece}\x1b\\" for piece in pieces)
    return plain


def copy(text: str, how: str = "auto", environment: Mapping[str, str] | None = None) -> tuple[str, str]:
    """Write ``text`` to the clip file and to tmux; return the sequence for the terminal ("": none) with a message."""
    env = os.environ if environment is None else environment
    encoded = text.encode("utf-8", "replace")
    file = _write_clip(text) or tr("no file (the state directory is not writable)")
    lines = text.count("\n") + (0 if text.endswith("\n") else 1)
    amount = tr("{count:,} lines", count=lines)
    if lines < 2:
        amount = tr("{count:,} characters", count=len(text))
    sequence = ""
    if how == "file":
        words = N_("Copied {amount} to {file}")
    elif how == "auto" and env.get("TMUX") and _load_tmux(encoded, env):
        words = N_("Copied {amount} to tmux (prefix ]) and {file}")
    elif len(encoded) > MAX_OSC52:
        words = N_("Too long for the terminal: copied {amount} to {file}")
    else:
        words = N_("Sent {amount} to the terminal; also in {file}")
        sequence = osc52(text, env)
    return sequence, tr(words, amount=amount, file=file)


def _load_tmux(text: bytes, environment: Mapping[str, str]) -> bool:
    """Put a text into tmux's buffer, and the terminal's clipboard where tmux can; return whether tmux has it."""
    import subprocess

    command = ["tmux", "load-buffer", *(["-w"] if len(text) <= MAX_OSC52 else []), "-"]
    for argv in (command, ["tmux", "load-buffer", "-"]):  # -w: tmux 3.2 and later
        try:
            done = subprocess.run(
                argv, input=text, env=dict(environment), capture_output=True, timeout=TMUX_S
            )
        except (OSError, subprocess.TimeoutExpired):
            return False
        if done.returncode == 0:
            return True
    return False


def _write_clip(text: str) -> str:
    """Write the clip file; return its path for a message, "" when that failed."""
    path = state_path() / "clip.txt"
    try:
        replace_file(path, text.encode("utf-8", "replace"))
    except OSError:
        return ""
    return short_path(path)
