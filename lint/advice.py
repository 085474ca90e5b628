"""Refuse advice that restarts, recreates or deletes something without saying what that interrupts.

python -m lint.advice          fails if there is such a text; see ko_tui/texts/interruptions.py
python -m lint.advice --list   prints all disruptive advice
"""

import re
import sys

from ko_tui.texts.interruptions import PREFIX
from lint import PACKAGE
from lint.messages import extract

_VERB = re.compile(
    r"(?i)(?:^|[.,:;] |\b(?:and|or|then|first|otherwise|to) )"
    r"(?:restart|reboot|re-?create|delete|remove|replace|flush|clear|kick|kill|drain|evict|release|reinstall) "
    r"(?=(?P<object>.+?)(?:[,;]|\. |$))"
)
_COMMAND = re.compile(
    r"kubectl (?:delete|drain|rollout restart)|conntrack -[DF]|tables .*-[DFX]\b|\bip .* (?:del|delete|flush)\b"
    r"|ctl .*\b(?:del|destroy|flush)\b|--allow-write (?:\S+ )?(?:kick|reload|restore(?! --))|cluster/kick"
)
# To remove one of these is an edit of a setting.
_SETTING = re.compile(
    r"annotation|option|field|label|exception|template|excludeIps|NODE_IPS|output_port|network_function_group"
    r"|ovn-encap-ip-default|the (?:zones|namespace|shared addresses)|it on {node}: ovs-vsctl set"
)
# The starts of texts that are not advice about the network: help, and the plans that a user confirms.
_NO_ADVICE = (
    "Clear form",
    "DELETE leader pods",
    "Delete {objects}.",
    "End the restore",
    "If no kubectl is running",
    "List what interrupted runs",
    "Remove a dead",
    "Remove leftovers",
    "Remove one of them.",
    "Remove server {nick}",
    "Remove {name}",
    "Restart Kube-OVN",
    "Restart the components",
    "Show the status",
    "Specify a backup",
    "The leader check",
    "Type remove",
)


def lacks_interruption(text: str) -> bool:
    """Return whether a text advises a disruptive step, and does not say what it interrupts."""
    if PREFIX in text or text.startswith(_NO_ADVICE) or "cleanup" in text:  # of ko-tui's own objects
        return False
    is_sentence = not text[:1].islower() or "." in text
    steps = [step for step in _VERB.finditer(text) if not _edits_setting(step)]
    return bool(_COMMAND.search(text) or (is_sentence and steps))


def _edits_setting(step: re.Match[str]) -> bool:
    return "remove " in step[0].lower() and bool(_SETTING.search(step["object"]))


def main() -> int:
    texts = sorted({message.template for message in extract(PACKAGE).messages})
    if "--list" in sys.argv:
        print(*(text for text in texts if PREFIX in text), sep="\n")
    mistakes = list(filter(lacks_interruption, texts))
    for text in mistakes:
        print(f"Say what it interrupts (ko_tui/texts/interruptions.py): {text}", file=sys.stderr)
    return 1 if mistakes else 0


if __name__ == "__main__":
    sys.exit(main())
