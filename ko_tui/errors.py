"""Expected errors. Each has a description of what happened, and a next step."""

from typing import Self

from ko_tui.texts.i18n import N_, Phrase, tr


def reason_of(error: BaseException) -> str:
    """Return the reason for a failure, for a message. Python's messages on types, keys and codecs are replaced."""
    if isinstance(error, OSError) and error.strerror:
        return error.strerror.partition(" (_ssl.c")[0]
    if isinstance(error, UnicodeError):
        return tr("it is not UTF-8 text")
    if isinstance(error, RecursionError):
        return tr("it is nested too deeply")
    if isinstance(error, (LookupError, TypeError, AttributeError)) or "invalid literal" in str(error):
        return tr("unexpected content")
    return str(error)


_secrets: set[str] = set()  # iterate over a copy: any thread may renew a token
MIN_SECRET_LENGTH = 6
"""Shorter secrets are not hidden, because they also occur in ordinary words."""


def register_secrets(*texts: str) -> None:
    """Hide these texts in every error from now on: servers, proxies and plugins may repeat what they were sent."""
    _secrets.update(text for text in texts if len(text) >= MIN_SECRET_LENGTH)


def hide_secrets(text: str) -> str:
    """Return ``text`` with ``***`` in place of every registered secret, also in the values of a phrase."""
    secrets = sorted((secret for secret in _secrets.copy() if secret in text), key=len, reverse=True)
    if secrets and isinstance(text, Phrase) and text.values:
        return text.with_values({name: _hide_in_value(value) for name, value in text.values.items()})
    for secret in secrets:
        text = text.replace(secret, "***")
    return text


def _hide_in_value(value: object) -> object:
    """Return a value of a phrase unchanged, or as a string if it contains a secret."""
    text = value if isinstance(value, str) else str(value)
    return hide_secrets(text) if any(secret in text for secret in _secrets.copy()) else value


class KoError(Exception):
    """An error that a user can meet in normal use.

    ``title`` is a few words, by default those of the class. ``what`` is one or two sentences of fact,
    and ``next_step`` what the user can do about it. ``exit_code`` is the status of the command line: 2 for a wrong
    request, 3 for a failure of the cluster.
    The texts may contain hostile characters from the cluster, so they must never be read as markup.
    """

    title: str = N_("Error")
    exit_code: int = 3
    may_arrive: bool = False  # it is why a packet is not sent, but that is not proved

    def __init__(
        self,
        what: str,
        next_step: str = "",
        *,
        title: str = "",
        exit_code: int | None = None,
    ) -> None:
        what = hide_secrets(what)
        next_step = hide_secrets(next_step)
        super().__init__(what)
        self.what = what
        self.next_step = next_step
        self.title = tr(title or self.title)
        if exit_code is not None:
            self.exit_code = exit_code

    @property
    def is_transient(self) -> bool:
        """Whether the error may pass by itself, so that a screen retries automatically."""
        return False

    def __str__(self) -> str:
        return f"{self.title}: {self.what} {self.next_step}".rstrip()

    def detached(self) -> Self:
        """Return a copy without a traceback, for a cache. A traceback keeps the variables of all callers alive."""
        copy = type(self).__new__(type(self), *self.args)
        for name, value in vars(self).items():
            setattr(copy, name, value.detached() if isinstance(value, KoError) else value)
        return copy


class UsageError(KoError):
    """The request is invalid, whatever the state of the cluster."""

    title = N_("Invalid request")
    exit_code = 2


class NotConfirmed(UsageError):
    """The user did not confirm a change, so it was not made."""

    title = N_("No changes were made")


class ConflictingOptionsError(UsageError):
    """One of two options would be ignored."""

    def __init__(self, option: str, other: str) -> None:
        super().__init__(
            tr("{option} cannot be used with {other}.", option=option, other=other), tr("Omit one of them.")
        )


class PolicyRefusal(KoError):
    """The guard blocked a command. The message contains the words "read-only"."""

    title = N_("Blocked (read-only mode)")
    exit_code = 2
    audited = False  # the audit log has a line about it


class ClusterError(KoError):
    """The API server or a pod did not respond, or responded with an error."""

    title = N_("No response from the cluster")
