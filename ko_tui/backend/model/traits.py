"""What other code needs to know about a fault, without naming its class."""

from enum import Flag


class Trait(Flag):
    """Decide each of these for a new fault. Add one only where code would otherwise list classes."""

    NONE = 0
