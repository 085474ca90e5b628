"""The files that ``python -m tests.causes.record`` writes."""

from tests.recordings import FOLDER

SNAPSHOT = FOLDER / "causes.kosnap"
RECORD = FOLDER / "causes.jsonl.xz"
