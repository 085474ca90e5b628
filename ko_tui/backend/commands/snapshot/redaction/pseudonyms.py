"""Replace private words with random ones.

Names are replaced word by word, and their separators stay. So a name that is composed of others, such as the port
POD.NAMESPACE or a port group with dots for hyphens, is composed of their replacements.
"""

import string
from collections.abc import Iterable
from random import Random

from ko_tui.backend.commands.snapshot.redaction.vocabulary import public_words
from ko_tui.util.regex import regex

MAX_PUBLIC_DIGITS = 5  # enough for ports and priorities; a longer number can identify an account
_SHORT_NUMBER = rf"[0-9]{{1,{MAX_PUBLIC_DIGITS}}}"
_ALWAYS_PUBLIC = regex(rf"[A-Za-z]|{_SHORT_NUMBER}(?:[A-Za-z]|[KMGT][Bi])?|[0-9]{{1,9}}(?:ms|sec)")
# With a longer number, a common word can be a password. One letter is the severity before the date in a log line.
_NUMBERED = regex(rf"([A-Za-z]+(?=[0-9]{{1,2}}\Z)|[A-Za-z])({_SHORT_NUMBER})")
_PREFIXED_POLICY = regex(r"([ac]?np)([0-9].*)")  # see PolicyNames
_CAMEL_CASE_PART = regex(r"[A-Z]{2,}(?![a-z])|[A-Z]?[a-z]+|.")
_HEX = regex(r"(?=.*[0-9])[0-9a-f]{4,}")
_CONSONANTS_AND_VOWELS = ("bdjklmnrstvw", "aeiou")
_ATTEMPTS_PER_LENGTH = 20
_PLACEHOLDER = "not-recorded-"


class Pseudonyms:
    """Gives each private word its own replacement. It has the same length if possible, so that names stay valid."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._public = set(public_words())
        self._replacements: dict[str, str] = {}
        self._used: set[str] = set()

    def keep(self, words: Iterable[str]) -> None:
        """Declare more words public. They are in lower case."""
        self._public.update(words)

    def assign(self, word: str, replacement: str) -> None:
        """Choose the replacement of a word."""
        self._replacements[word] = replacement
        self._used.add(replacement)

    def is_replaced(self, word: str) -> bool:
        """Return whether a word has been given a replacement."""
        return word in self._replacements

    def is_public(self, word: str) -> bool:
        """Return whether a word is kept. One in camel case is kept if each of its parts is a public word."""
        if word.lower() in self._public or _ALWAYS_PUBLIC.fullmatch(word):
            return True
        return all(len(part) > 1 and part.lower() in self._public for part in _CAMEL_CASE_PART.findall(word))

    def word(self, word: str) -> str:
        """Return a word if it is public, and otherwise its replacement. One or two digits at its end stay."""
        if self.is_public(word):
            return word
        if parts := _PREFIXED_POLICY.fullmatch(word) or _NUMBERED.fullmatch(word):
            return self.word(parts[1]) + self.word(parts[2])
        return self._replacement(word, shape=word)

    def number(self, digits: str) -> str:
        """Return the replacement of a short number in a name. The same number stays public elsewhere."""
        return self._replacement(f"-{digits}", shape=digits)

    def opaque(self, text: str) -> str:
        """Return a replacement for a whole text that shows neither its words nor its length."""
        return _PLACEHOLDER + self._replacement(f" {text}", shape="sample")

    def is_opaque(self, text: str) -> bool:
        """Return whether a text is a result of :meth:`opaque`."""
        return text.startswith(_PLACEHOLDER) and text.removeprefix(_PLACEHOLDER) in self._used

    def _replacement(self, key: str, shape: str) -> str:
        if key not in self._replacements:
            self.assign(key, self._unused_word(shape))
        return self._replacements[key]

    def _unused_word(self, shape: str) -> str:
        while True:
            for _ in range(_ATTEMPTS_PER_LENGTH):
                word = self._random_word(shape)
                if (
                    word != shape
                    and word not in self._used
                    and (word.isdecimal() or not self.is_public(word))
                ):
                    return word
            shape += shape[-1]

    def _random_word(self, shape: str) -> str:
        """Return a word that has digits and capitals where ``shape`` has them, and is hexadecimal if that is."""
        alphabets = ("abcdef", "abcdef") if _HEX.fullmatch(shape) else _CONSONANTS_AND_VOWELS
        word = ""
        for index, character in enumerate(shape):
            chosen = self._random.choice("123456789" if character in string.digits else alphabets[index % 2])
            word += chosen.upper() if character.isupper() else chosen
        return word
