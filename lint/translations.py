"""Keep the gettext catalogues in step with the texts of the package.

python -m lint.translations            fails if a text lacks a translation, or a catalogue is out of date
python -m lint.translations --update   first adds new texts, drops unused ones, and compiles the catalogues
"""

import argparse
import io
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from babel.messages.catalog import Catalog
from babel.messages.mofile import write_mo
from babel.messages.pofile import read_po, write_po

from ko_tui.texts.i18n import DOMAIN, ENGLISH, LANGUAGES, LOCALE_DIRECTORY
from ko_tui.texts.interruptions import PREFIX
from ko_tui.util.templates import placeholders
from lint import PACKAGE
from lint.messages import Message, extract

_PLACEHOLDER = re.compile(r"{[^{}]*}")
_WORD = re.compile(r"[A-Za-z]{2}|n/a")
_COMMAND = re.compile(r"(kubectl |ko-tui --|--context )[^;]*[^.;]")


def po_path(language: str) -> Path:
    """Return the path of the catalogue of a language."""
    return LOCALE_DIRECTORY / language / "LC_MESSAGES" / f"{DOMAIN}.po"


def read_catalog(path: Path) -> Catalog:
    """Return the catalogue in a .po file."""
    with path.open("rb") as file:
        return read_po(file, abort_invalid=True)


def needs_translation(template: str) -> bool:
    """Return whether a template has words, and is not a shell command."""
    return bool(_WORD.search(_PLACEHOLDER.sub("", template))) and not _COMMAND.fullmatch(template.strip())


def updated(old: Catalog, messages: set[Message]) -> Catalog:
    """Return a catalogue of exactly these messages. A text that moved to or from a key keeps its translation."""
    translated = [entry for entry in old if entry.id and entry.string]
    exact = {Message(str(entry.id), entry.context or ""): entry.string for entry in translated}
    by_template = {entry.id: entry.string for entry in translated}
    new = Catalog(header_comment=old.header_comment, fuzzy=False)
    new.mime_headers = old.mime_headers
    for message in sorted(messages, key=lambda message: (message.context, message.template)):
        translation = exact.get(message) or by_template.get(message.template, "")
        if translation or needs_translation(message.template):
            new.add(message.template, translation, context=message.context or None).flags.clear()
    return new


def serialize(catalog: Catalog) -> tuple[bytes, bytes]:
    """Return the content of the .po file and of the .mo file."""
    po = io.BytesIO()
    mo = io.BytesIO()
    write_po(po, catalog, width=0)
    write_mo(mo, catalog)
    return po.getvalue(), mo.getvalue()


def mistakes(catalog: Catalog) -> Iterator[str]:
    """Yield a message for each translation that is missing or has a placeholder that the English text lacks."""
    for entry in catalog:
        if not entry.id:
            continue
        if not entry.string:
            yield f"no translation: {entry.id!r}"
        elif "{" in entry.id and not placeholders(str(entry.string)) <= placeholders(str(entry.id)):
            yield f"unknown placeholder in the translation of {entry.id!r}"
        elif entry.id.count(PREFIX) != entry.string.count(PREFIX):
            yield f"what the step interrupts is missing from the translation of {entry.id!r}"


def check(language: str, messages: set[Message], *, update: bool) -> Iterator[str]:
    """Yield what is wrong with the catalogue of a language. With ``update``, write its files first."""
    path = po_path(language)
    catalog = updated(read_catalog(path), messages)
    po, mo = serialize(catalog)
    for entry, errors in read_po(io.BytesIO(po)).check():  # as pybabel compile does
        yield f"{errors[0]}: {entry.id!r}"
    if update:
        path.write_bytes(po)
        path.with_suffix(".mo").write_bytes(mo)
    elif path.read_bytes() != po:
        yield f"{path.name} is out of date. Run make translations."
    yield from (f"{path.relative_to(PACKAGE.parent)}: {mistake}" for mistake in mistakes(catalog))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--update", action="store_true")
    update = parser.parse_args().update
    extraction = extract(PACKAGE)
    problems = list(extraction.mistakes)
    for language in set(LANGUAGES) - {ENGLISH}:
        problems += check(language, extraction.messages, update=update)
    for problem in problems:
        print(problem, file=sys.stderr)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
