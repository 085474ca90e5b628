"""A small OVSDB schema."""

SCHEMA = {
    "name": "Toy",
    "version": "1.0.0",
    "tables": {
        "T": {
            "columns": {
                "name": {"type": "string"},
                "number": {"type": "integer"},
                "maybe": {"type": {"key": "string", "min": 0}},
                "many": {"type": {"key": "string", "min": 0, "max": "unlimited"}},
                "map": {"type": {"key": "string", "value": "string", "min": 0, "max": "unlimited"}},
                "other": {"type": {"key": {"type": "uuid", "refTable": "T"}, "min": 0}},
            }
        }
    },
}
