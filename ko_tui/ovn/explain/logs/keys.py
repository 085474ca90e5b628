"""The messages of ``data/logs.toml`` on which the checks of a cluster decide."""

from enum import StrEnum, auto


class MessageKey(StrEnum):
    """Compare these with ``==``: the key of a message is a plain string."""

    ADDRESS_TAKEN = auto()
    API_CERTIFICATE = auto()
    BAD_ACTIONS = auto()
    BAD_MATCH = auto()
    CERTIFICATE = auto()
    CONTROLLER_PAUSED = auto()
    DAMAGED = auto()
    DATABASE_DOWN = auto()
    DATABASE_FILE = auto()
    DATABASE_NOT_UP = auto()
    DISK = auto()
    ENCAP_TWICE = auto()
    GATEWAY_SILENT = auto()
    INTERFACE_NOT_READY = auto()
    LEFT_CLUSTER = auto()
    NO_ENCAP = auto()
    NO_NODE_ADDRESS = auto()
    NO_QUORUM = auto()
    NO_SPACE = auto()
    NO_SYSTEM_ID = auto()
    NO_TUNNEL = auto()
    OVN0_DOWN = auto()
    PROTOCOL_MISMATCH = auto()
    SWITCH_DATABASE_DOWN = auto()
    VERSIONS = auto()
