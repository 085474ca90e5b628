"""What other code needs to know about a fault, without naming its class."""

from enum import Flag, auto


class Trait(Flag):
    """Decide each of these for a new fault. Add one only where code would otherwise list classes."""

    NONE = 0
    OF_PROBLEM = auto()  # it is not a Problem itself, but states one
    OTHER_HOST = auto()  # another host than the destination may reply, because it has the same address
    OUTRANKS_TIE = auto()  # it holds whichever of several flows of equal priority a node takes
    SKIPS_POLICY = auto()  # the connection meets a policy that is not enforced as specified
