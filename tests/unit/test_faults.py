"""What mypy cannot check in the classes of faults."""

from docs.fault_keys import described_keys, fault_classes
from ko_tui.backend.model.fault import TEXTS
from ko_tui.backend.model.problem import Problem
from ko_tui.texts.interruptions import INTERRUPTIONS
from ko_tui.util.templates import placeholders


def test_each_placeholder_is_a_field_or_a_property():
    """The texts of problems have further values, and an example each."""
    faults = (each for each in fault_classes() if not issubclass(each, Problem) and not each.__subclasses__())
    unknown = {
        (fault.__name__, name)
        for fault in faults
        for text in (getattr(fault, name) for name in TEXTS)
        if isinstance(text, str)
        for name in placeholders(text)
        if not hasattr(fault, name) and f"{{{name}}}" not in INTERRUPTIONS
    }
    assert unknown == set()


def test_the_reference_describes_each_key():
    assert [key for key, title in described_keys().items() if not title] == []
