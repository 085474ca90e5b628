"""Expected errors: each says what happened and what to do next."""

from __future__ import annotations

from ko_tui.i18n import N_, Phrase, tr


def reason_of(error: BaseException) -> str:
    """Return why something failed, for a message: Python's words on types, keys and codecs do not help a user."""
    if isinstance(error, OSError) and error.strerror:
        return error.strerror.partition(" (_ssl.c")[0]
    if isinstance(error, UnicodeError):
        return tr("it is not UTF-8 text")
    if isinstance(error, RecursionError):
        return tr("it is nested too deeply")
    if isinstance(error, (LookupError, TypeError, AttributeError)) or "invalid literal" in str(error):
        return tr("unexpected content")
    return str(error)


_secrets: set[str] = set()
MIN_SECRET_LENGTH = 6
"""Characters of a secret that is hidden: shorter ones are words of many texts."""


def register_secrets(*texts: str) -> None:
    """Hide these texts in every error from now on: servers, proxies and plugins may repeat what they were sent."""
    _secrets.update(text for text in texts if len(text) >= MIN_SECRET_LENGTH)


def hide_secrets(text: str) -> str:
    """Return ``text`` with ``***`` for the person's own credentials, also in the values of a phrase."""
    found = sorted((secret for secret in _secrets if secret in text), key=len, reverse=True)
    if not found:
        return text
    if isinstance(text, Phrase) and text.values:
        values = dict(text.values)
        for name, shown in {name: str(value) for name, value in values.items()}.items():
            if any(secret in shown for secret in found):
                values[name] = hide_secrets(values[name] if isinstance(values[name], str) else shown)
        return text.with_values(values)
    for secret in found:
        text = text.replace(secret, "***")
    return text


class KoError(Exception):
    """An error that a user can meet in normal use.

    ``title`` is a few words, by default those of the class. ``what`` is one or two sentences of fact,
    ``next_step`` what the user can do about it; both may be templates, filled with ``values``:
    ``KoError("No node {node}.", node=name)``. ``exit_code`` is the status of the command line (2 usage, 3 cluster or
    exec failure).
    Texts may hold hostile characters from the cluster: whoever shows them must not read them as markup.
    """

    title: str = N_("Error")
    exit_code: int = 3
    reason: str = ""  # of an error that tells why a packet cannot arrive: a stable key, as of a trace

    def __init__(
        self,
        what: str,
        next_step: str = "",
        *,
        title: str = "",
        exit_code: int | None = None,
        **values: object,
    ) -> None:
        if values:
            what = tr(what, **values)
            next_step = tr(next_step, **values)
        what = hide_secrets(what)
        next_step = hide_secrets(next_step)
        super().__init__(what)
        self.what = what
        self.next_step = next_step
        self.title = tr(title or self.title)
        if exit_code is not None:
            self.exit_code = exit_code

    def __str__(self) -> str:
        return f"{self.title}: {self.what} {self.next_step}".rstrip()


class UsageError(KoError):
    """The request itself is wrong; no cluster was asked."""

    title = N_("Invalid request")
    exit_code = 2


class NotConfirmed(UsageError):
    """The user did not confirm a change, so it was not made."""

    title = N_("No changes were made")


class PolicyRefusal(KoError):
    """The read-only policy does not let this run. The message holds the words "read-only"."""

    title = N_("Blocked (read-only mode)")
    exit_code = 2
    audited = False  # the audit log has a line about it


class ClusterError(KoError):
    """The cluster, its API or a pod of it did not answer as needed."""

    title = N_("No response from the cluster")
