"""``python -m tests.support.drift STEP FOLDER [WORD]``: is the network what the objects say, and does ko-tui
notice if not?

record           build the cluster, save it, and make each fault; needs what ``make lab`` needs for the real controller
judge            find the mutations that change a connection; needs that cluster's OVN in PATH or OVN_PREFIX
mutations        score ``status`` on them
unseen-tag       the same, with an image tag that ko-tui does not know
faults           score the five commands on the faults
sample           copy some judged mutations to the fixtures

``record`` and ``judge`` continue where they were stopped. WORD selects mutations by kind or owner, and faults by name.
"""

import sys
from pathlib import Path

from tests.support.drift import steps

STEPS = {
    "record": steps.record_faults,
    "judge": steps.record_mutations,
    "mutations": steps.score_mutations,
    "unseen-tag": steps.score_with_unseen_tag,
    "faults": steps.score_faults,
    "sample": steps.write_sample,
}

if __name__ == "__main__":
    if len(sys.argv) < 3 or sys.argv[1] not in STEPS:
        sys.exit(__doc__)
    failures = STEPS[sys.argv[1]](Path(sys.argv[2]), *sys.argv[3:4])
    sys.exit(bool(failures))
