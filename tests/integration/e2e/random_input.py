"""Type random bytes into the program. The seed also chooses the size of the terminal and its changes."""

import random
import re
from pathlib import Path

from tests.integration.e2e.pseudoterminal import Pseudoterminal

PIECES = 30
OURS = b"\x1b[?2004h"  # written once the program reads every key
NUMBERS = (0, 1, 2, 5, 27, 32, 48, 57, 64, 65, 200, 201, 999, 57_358, 0x10FFFF, 0x110000, 10**9, 10**19, -1)
ENDS = "ABCDEFHIMORSTZcmnrtuy~$ "
REPORTS = (
    *(
        b"\x1b[I",
        b"\x1b[O",
        b"\x1b[200~",
        b"\x1b[201~",
        b"\x1b[?2048;1$y",
        b"\x1b[?2026;2$y",
        b"\x1b[?64;1;2c",
    ),
    *(
        b"\x1b[48;0;0;0;0t",
        b"\x1b[48;30;100;600;1000t",
        b"\x1b]11;rgb:1e1e/1e1e/1e1e\x07",
        b"\x1bP>|XTerm(379)\x1b\\",
    ),
    *(
        b"\x1b[<0;10",
        b"\x1b[<0;",
        b"\x1b[M",
        b"\x1b[M !!",
        b"\x1b[",
        b"\x1b",
        b"\x1b\x1b",
        b"\x9b1;1R",
        b"\x1b[1;1R",
    ),
)
TYPED = (
    *(
        b":trace default/client svc/kube-system/kube-dns udp 53\r",
        b":lflow ovn-default\r",
        b":status\r",
        b":pods\r",
    ),
    *(
        b"/web",
        b"\r",
        b"\t",
        b"\x1b[A",
        b"\x1b[6~",
        b"\x10",
        b"\x03",
        b"1",
        b"2",
        b"3",
        b"4",
        b"D",
        b"C",
        b"B",
        b"t",
        b"?",
    ),
)


def piece(chance: random.Random) -> bytes:
    """Return one thing that a terminal, or noise on the line, may send."""
    numbers = [str(chance.choice(NUMBERS)) for _ in range(chance.randrange(6))]
    kind = chance.randrange(8)
    if kind == 0:
        return chance.randbytes(chance.randrange(1, 40))
    if kind == 1:  # a sequence of the right form, with any numbers
        form = chance.choice(("\x1b[", "\x1b[?", "\x1b[<", "\x1bO", "\x1b[>"))
        return (form + chance.choice(";:").join(numbers) + chance.choice(ENDS)).encode()
    if kind == 2:
        x, y = chance.choice((chance.randrange(250), 10**9)), chance.choice((chance.randrange(80), 10**9))
        button = chance.choice((0, 1, 2, 3, 32, 35, 64, 65, 66, 67, 128, 999))
        return f"\x1b[<{button};{x};{y}{chance.choice('Mm')}".encode()
    if kind == 3:
        return chance.choice(REPORTS)
    if kind == 4:
        text = chance.choice(
            (b"default/client", chance.randbytes(200), "线路\u202e\n".encode() * 20, b"x" * 5000)
        )
        return b"\x1b[200~" + text + chance.choice((b"\x1b[201~", b"\x1b[201~", b"\x1b[201", b""))
    if kind == 5:  # a character or sequence that is cut short
        return chance.choice(("é", "线", "🦀", "\x1b[1;5A", "\x1b[57358;1u")).encode()[
            : chance.randrange(1, 5)
        ]
    if kind == 6:
        return bytes([chance.randrange(32)])
    return chance.choice(TYPED)


def defect(seed: int, directory: Path) -> str:
    """Run the program with the input of ``seed``; return what went wrong, "" when nothing did."""
    chance = random.Random(seed)
    sizes = ((80, 24), (80, 24), (132, 43), (40, 10), (200, 60), (20, 5), (1, 1))
    with Pseudoterminal(directory, size=chance.choice(sizes[:-1])) as terminal:
        if chance.random() < 0.8:  # else it is typed while the program starts
            while OURS not in terminal.written and not terminal.ended():
                terminal.read(0.05)
        suspended = False
        for _ in range(PIECES):
            if chance.random() < 0.1:
                terminal.resize(*chance.choice(sizes))
            typed = piece(chance)
            if OURS not in terminal.written:  # these are signals until the program has the terminal
                typed = typed.translate(None, b"\x03\x1a\x1c")
            if suspended:  # and again once it is stopped
                typed = typed.translate(None, b"\x03\x1c")
            suspended = suspended or b"\x1a" in typed
            terminal.type(typed)
            terminal.read(chance.choice((0, 0, 0.01, 0.1)))
        terminal.resize(80, 24)
        left = terminal.leave()
        screen, status = terminal.text(), terminal.status
    for crash in directory.rglob("crash.log"):
        return crash.read_text().strip().splitlines()[-1]
    if found := re.search(
        r"Traceback|Internal error|a defect of ko-tui", terminal.written.decode(errors="replace")
    ):
        errors = re.findall(r"^.*(?:Error|Iteration|Exception)\b.*$", screen, re.MULTILINE)
        return f"{found[0]}: {errors[-1] if errors else ''} (status {status})"
    if not left:
        return f"no key ends it:\n{screen}"
    return f"status {status}" if status else ""
