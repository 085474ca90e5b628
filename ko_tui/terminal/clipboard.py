"""Copy a text to the clipboard of the terminal, to tmux, and to a file.

A terminal does not report whether it accepted a text (OSC 52). tmux ignores that sequence unless it is configured
for it, but its own command always works and forwards the text to the terminal (tmux(1), load-buffer -w).
"""

import base64
import os
import subprocess
from collections.abc import Mapping

from ko_tui.texts.i18n import tr
from ko_tui.util.files import replace_file, short_path, state_path

TMUX_SECONDS = 2.0
MAX_OSC52 = 74_994  # bytes of text: the limit of common terminals, after base64 encoding


def osc52(text: str, environment: Mapping[str, str] | None = None) -> str:
    """Return the OSC 52 sequence for ``text``, wrapped as tmux or screen need it."""
    env = os.environ if environment is None else environment
    encoded = base64.b64encode(text.encode("utf-8", "replace")).decode("ascii")
    plain = f"\x1b]52;c;{encoded}\x07"
    if env.get("TMUX"):
        return plain + "\x1bPtmux;" + plain.replace("\x1b", "\x1b\x1b") + "\x1b\\"
    if env.get("STY"):
        # GNU screen only forwards short strings.
        pieces = [plain[i : i + 250] for i in range(0, len(plain), 250)]
        return "".join(f"\x1bP{piece}\x1b\\" for piece in pieces)
    return plain


def copy(text: str, how: str = "auto", environment: Mapping[str, str] | None = None) -> tuple[str, str]:
    """Write ``text`` to the clip file and to tmux; return the sequence for the terminal, or "", and a message."""
    env = os.environ if environment is None else environment
    encoded = text.encode("utf-8", "replace")
    file = _write_clip(text) or tr("no file (the state directory is not writable)")
    lines = text.count("\n") + (0 if text.endswith("\n") else 1)
    amount = tr("{count:,} lines", count=lines)
    if lines < 2:
        amount = tr("{count:,} characters", count=len(text))
    if how == "file":
        return "", tr("Copied {amount} to {file}", amount=amount, file=file)
    if how == "auto" and env.get("TMUX") and _load_tmux(encoded, env):
        return "", tr("Copied {amount} to tmux (prefix ]) and {file}", amount=amount, file=file)
    if len(encoded) > MAX_OSC52:
        return "", tr("Too long for the terminal: copied {amount} to {file}", amount=amount, file=file)
    return osc52(text, env), tr("Sent {amount} to the terminal; also in {file}", amount=amount, file=file)


def _load_tmux(text: bytes, environment: Mapping[str, str]) -> bool:
    """Put a text into tmux's buffer, and the terminal's clipboard where tmux can; return whether tmux has it."""

    command = ["tmux", "load-buffer", *(["-w"] if len(text) <= MAX_OSC52 else []), "-"]
    for argv in (command, ["tmux", "load-buffer", "-"]):  # -w: tmux 3.2 and later
        try:
            done = subprocess.run(
                argv, input=text, env=dict(environment), capture_output=True, timeout=TMUX_SECONDS
            )
        except OSError, subprocess.TimeoutExpired:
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
