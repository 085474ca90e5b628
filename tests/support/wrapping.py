"""Text as it is copied from a narrow window."""


def wrapped(text: str, width: int) -> str:
    """Return a text as a window of that width shows it."""
    pieces = (
        [line[at : at + width] for at in range(0, len(line), width)] or [""] for line in text.split("\n")
    )
    return "\n".join(piece for line in pieces for piece in line)
