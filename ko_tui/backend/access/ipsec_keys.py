"""Hide the pre-shared IPsec key of an interface, ``options:psk``, in the output of ovs-vsctl."""

from collections.abc import Sequence
from typing import Unpack

from msgspec.structs import replace

from ko_tui.backend.access.source import ExecError, ExecOptions, ExecResult, PodRef, Source, program_name
from ko_tui.util.regex import regex

# The end of a key can be missing: the output may be cut off.
_KEY = regex(
    r"""(?x)
      (\bpsk=(""|"|&quot;)) (?:\\\2|\\.|(?!\2).)*       # quoted, also in CSV and HTML
    | (\[\s*(""|"|&quot;)psk\4,\s*\4) (?:\\\4|\\.|(?!\4).)*  # JSON
    | (\bpsk=) [^\s,}]*                                 # a single word
    """
)
_REST_OF_LINE = regex(r'(\bpsk(?:=|",)).*')
_LINE = regex(r".+")


def hide_keys(argv: Sequence[str], output: bytes) -> bytes:
    """Return the output of ovs-vsctl with ``***`` in place of each key."""
    text = output.decode("latin-1")
    if any(word.replace('"', "").endswith(":psk") for word in argv):  # "get" prints only the value
        text = _LINE.sub("***", text)
    elif any(word.endswith(("bare", "--oneline")) for word in argv):  # these blur where a value ends
        text = _REST_OF_LINE.sub(r"\1***", text)
    elif "psk" in text:
        text = _KEY.sub(r"\1\3\5***", text)
    return text.encode("latin-1")


def hide_typed_key(text: str) -> str:
    """Return an argument, or a message that quotes one, up to where it has a key."""
    return _REST_OF_LINE.sub(r"\1***", text)


def exec_without_keys(
    source: Source, pod: PodRef, argv: Sequence[str], **options: Unpack[ExecOptions]
) -> ExecResult:
    """Return the result of ``source.exec``, with keys hidden. The output of ovs-vsctl is passed on in one piece."""
    if program_name(argv) != "ovs-vsctl":
        return source.exec(pod, argv, **options)
    on_stdout = options.pop("on_stdout", None)
    try:
        result = source.exec(pod, argv, **options)
    except ExecError as error:
        error.stdout = hide_keys(argv, error.stdout)
        raise
    stdout = hide_keys(argv, result.stdout)
    if on_stdout and stdout:
        on_stdout(stdout)
    return replace(result, stdout=b"" if on_stdout else stdout)
