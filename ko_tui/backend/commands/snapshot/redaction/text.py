"""Replace the addresses and private words in any text, in the same way wherever they occur."""

import re
from functools import lru_cache, partial
from random import Random

from ko_tui.backend.commands.snapshot.redaction.notations import IPV6, MAC, AddressNotations
from ko_tui.backend.commands.snapshot.redaction.pseudonyms import Pseudonyms
from ko_tui.util.regex import any_of, named_groups, regex

_UUID = r"[0-9a-f]{8}(?:[-.][0-9a-f]{4}){3}[-.][0-9a-f]{12}"
_VALUES = {
    "uuid": _UUID,
    "ipv6": IPV6,
    "mac": MAC,
    "time": r"(?:\d{4}-\d\d-\d\dT)?\d\d:\d\d:\d\d(?:\.\d{1,9})?Z?",
    "hex": r"0[xX][0-9a-fA-F]+",
    "reversed_ipv6": r"[0-9a-fA-F](?:\.[0-9a-fA-F]){1,31}(?=\.ip6\.arpa)",
    "part_of_address": r"[0-9a-fA-F]{2,4}(?::[0-9a-fA-F]{1,4}){3,}(?!\.\d)",
    "grouped_number": r"[0-9a-fA-F]{4}(?:[-.][0-9a-fA-F]{4}){2,}",  # an account, or a MAC address on a switch
}
VALUE = rf"(?<![0-9A-Za-z]){any_of(*named_groups(_VALUES))}(?![0-9A-Za-z])"
_VALUE = regex(VALUE, re.ASCII)
_WORD = regex(r"(?:[0-9A-Za-z]|[^\x00-\x7f])+")
# A token is what lies between spaces, quotes, brackets, and the escapes of quoted strings. No address spans two.
_TOKEN = regex(r"\\(?:[\\nrt]|u00[0-7][0-9a-f])|[^\s,;=(){}\[\]\"'|\\]+", re.ASCII)
_DECIMAL = regex(r"[0-9]{8,39}")
_COUNTER = regex(r"(?:[A-Za-z_-]+:)?([0-9]+)(?:\.[0-9]{3}s)?")
# The random UUIDs of rows, objects and Raft. Others can identify an account or a machine.
_RANDOM_UUID = regex(rf'"({_UUID})":(?:\{{|null)|"(?:uid|eid|server_id|cluster_id)":"({_UUID})"')
_NAME = regex(r'"name(?:space)?":"([a-z0-9.-]+)"')
# A PIN or a year after a word. "sys" is in the names of tunnel devices. A port group has dots for hyphens.
_NUMBER_IN_NAME = regex(r"(?<![0-9A-Za-z])(?!sys_)([A-Za-z]+)([-_.])([0-9]{4,5})(?![0-9A-Za-z])")
_SMALLEST_ADDRESS = 1 << 24
_MAX_FLAGS = 3
_CACHED_TOKENS = 200_000


class TextRedactor:
    """Redacts the strings of one snapshot. :meth:`survey` must have seen all of them first."""

    def __init__(self, random: Random) -> None:
        self.words = Pseudonyms(random)
        self.addresses = AddressNotations(random)
        self.has_altered_match = False  # whether a rule now matches other packets
        self.names: set[str] = set()  # of objects and their parts, which comments and messages can mention
        self.name_words: set[str] = set()
        self._numbered_names: set[tuple[str, str]] = set()
        self._first_words: set[str] = set()  # of names
        self._survey_token = lru_cache(_CACHED_TOKENS)(self._add_token)
        self._token = lru_cache(_CACHED_TOKENS)(self._redact_token)

    def survey(self, text: str, *, has_networks: bool = True) -> None:
        """Record the names, addresses, ranges and random UUIDs in a part of the snapshot."""
        self.words.keep((row or other)[:8] for row, other in _RANDOM_UUID.findall(text))
        names = set(_NAME.findall(text))
        self.names |= names
        self._first_words.update(name.partition("-")[0] for name in names)
        self.name_words.update(_WORD.findall(" ".join(names)))
        for token in set(_TOKEN.findall(text)):
            self._survey_token(token, has_networks)

    def _add_token(self, token: str, has_networks: bool) -> None:
        numbered = _NUMBER_IN_NAME.findall(token)
        self._numbered_names.update((word, number) for word, sign, number in numbered if sign != ".")
        if has_networks:
            self.addresses.add_ranges(token)
        self.addresses.add_ipv4(_VALUE.sub(" ", token))
        for value in _VALUE.finditer(token):
            if value.lastgroup == "mac":
                self.addresses.add_mac(value[0])
            elif value.lastgroup == "ipv6":
                self.addresses.add_ipv6(value[0])

    def text(self, text: str, *, has_counters: bool = False) -> str:
        """Return a text with its addresses and private words replaced.

        With ``has_counters``, a long number stays unless it is part of a name, or has been replaced in another text.
        """
        return _TOKEN.sub(partial(self._replace_token, has_counters), text)

    def _replace_token(self, has_counters: bool, match: re.Match[str]) -> str:
        token = match[0]
        if has_counters and (counter := _COUNTER.fullmatch(token)) and not self.words.is_replaced(counter[1]):
            return self._token(token[: counter.start(1)]) + token[counter.start(1) :]
        return self._token(token)

    def _redact_token(self, token: str) -> str:
        if token.startswith("\\") or self.words.is_opaque(token):
            return token
        if _DECIMAL.fullmatch(token) and (address := self.addresses.number(int(token))) is not None:
            self.words.assign(token, str(address))
        redacted = ""
        position = 0
        for value in _VALUE.finditer(token):
            redacted += self._names(token[position : value.start()]) + self._value(value)
            position = value.end()
        return redacted + self._names(token[position:])

    def _names(self, text: str) -> str:
        text = _NUMBER_IN_NAME.sub(self._numbered_name, self.addresses.with_ipv4_replaced(text))
        return _WORD.sub(lambda word: self.words.word(word[0]), text)

    def _numbered_name(self, name: re.Match[str]) -> str:
        """Replace the number in a name, unless it may be the start of another name that was appended."""
        word, sign, number = name.groups()
        is_private = (word, number) in self._numbered_names and number not in self._first_words
        return word + sign + self.words.number(number) if is_private else name[0]

    def _value(self, value: re.Match[str]) -> str:
        text = value[0]
        match value.lastgroup:
            case "time":
                return text
            case "uuid":
                return text if self.words.is_public(text[:8]) else self._names(text)
            case "mac":
                return self.addresses.mac(text)
            case "ipv6":
                return self.addresses.ipv6(text) or self.words.opaque(text)
            case "grouped_number":  # in a port group, a name has dots for its hyphens
                return self.words.opaque(text.replace(".", "-")).replace("-", text[4])
            case "hex":
                return self._hex_number(text)
        return self.words.opaque(text)

    def _hex_number(self, text: str) -> str:
        """Return the replacement of an address in hexadecimal. Small numbers, masks and the cookies of rows stay."""
        number = int(text, 16)
        if self.words.is_public(f"{number:08x}"):
            return text
        address = self.addresses.number(number)
        if address is not None:
            return text if address == number else hex(address)
        if number < _SMALLEST_ADDRESS or _is_mask(number):
            return text
        return "0x" + self.words.word(f"0{number:x}")[1:]


def _is_mask(number: int) -> bool:
    return number.bit_count() <= _MAX_FLAGS or "01" not in f"{number:b}"
