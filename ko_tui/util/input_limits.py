"""The size limits of inputs, and the errors of reading one. docs/limits.md lists the same values."""

from ko_tui.errors import UsageError, reason_of
from ko_tui.texts.i18n import N_, tr

MB = 10**6
GB = 10**9

LINE_BYTES = 4 * MB
SETTINGS_BYTES = 16 * MB
TEXT_BYTES = 512 * MB  # held in memory; a snapshot needs about 100 MB for 50,000 pods
PIPE_BYTES = 512 * MB
RESTORE_BYTES = 1 * GB
DATABASE_BYTES = 4 * GB
LOG_BYTES = 16 * GB  # read as a stream
UNPACKED_BYTES = 32 * GB  # all files of one input, and the archives around them

MAX_FILES = 20_000
MAX_LAYERS = 5  # a .tar.gz has two
MAX_RATIO = 400  # of compression; the text of OVN compresses by 10 to 30


class InputError(UsageError):
    """An input is missing, damaged or too large."""

    title = N_("Invalid input")


class NoFileError(InputError):
    """A folder or archive has no file of the wanted kind."""


class TooLargeError(InputError):
    """An input exceeds its limit, which is given in bytes."""

    def __init__(self, name: object, limit: int) -> None:
        super().__init__(
            tr("{name} is too large. The limit is {size}.", name=name, size=size_text(limit)),
            tr("Check that it is the right file, or pass a part of it."),
        )


def size_text(limit: int) -> str:
    """Return a limit with its unit, such as ``512 MB``."""
    return f"{limit // GB} GB" if limit >= GB else f"{limit // MB} MB"


def check_size(name: object, size: int, limit: int) -> None:
    """Raise TooLargeError if ``size`` exceeds ``limit``."""
    if size > limit:
        raise TooLargeError(name, limit)


def read_error(name: object, error: Exception) -> InputError:
    """Return the error for an input that cannot be opened, or is damaged."""
    reason = reason_of(error).partition("\n")[0].rstrip(":.")
    return InputError(tr("{name} cannot be read: {strerror}.", name=name, strerror=reason))
