"""What a request presents to log in."""

from __future__ import annotations

import base64

from msgspec import Struct

from ko_tui.backend.access.source import LoginError
from ko_tui.errors import register_secrets
from ko_tui.i18n import tr


class Identity(Struct, frozen=True):
    """The credentials of one request: its Authorization header, and a certificate and key in PEM format, if any."""

    authorization: str = ""
    certificate: bytes = b""
    key: bytes = b""

    def __post_init__(self) -> None:
        scheme, _, secret = self.authorization.partition(" ")
        password = base64.b64decode(secret).decode("latin-1").partition(":")[2] if scheme == "Basic" else ""
        key_lines = [
            line for line in self.key.decode("ascii", "replace").splitlines() if not line.startswith("-")
        ]
        register_secrets(secret, password, *key_lines, base64.b64encode(self.key).decode())


def bearer(token: str) -> str:
    """Return the Authorization header for a token. Raises LoginError if a header cannot contain it."""
    if not token.replace("\t", " ").isprintable():
        raise LoginError(
            tr("The token contains a line break or a control character."),
            tr("Check where the token comes from."),
        )
    return f"Bearer {token}" if token else ""


def basic(user: str, password: str) -> str:
    """Return the Authorization header for a user with a password."""
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()
