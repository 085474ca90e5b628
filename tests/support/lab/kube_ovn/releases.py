"""Record all cases on one version of Kube-OVN, and compare its rows with those of the version before."""

import subprocess
import sys

from tests.support.lab.kube_ovn.programs import Programs
from tests.support.recordings import FOLDER, RELEASES
from tests.support.replay.release_diff import previous_release, release_diff


def record_release(jobs: int) -> bool:
    """Record the cases that the version lacks, in ``jobs`` labs at once. Return whether it now has all of them."""
    release = Programs.from_environment().release
    files = sorted(FOLDER.glob("cases/*.yaml"), key=lambda file: -file.stat().st_size)
    command = [sys.executable, "-m", "tests.support.lab", "record", "--only=new"]
    shares = (files[start::jobs] for start in range(min(jobs, len(files))))
    labs = [subprocess.Popen([*command, *map(str, share)]) for share in shares]
    is_complete = {lab.wait() for lab in labs} == {0}
    if earlier := previous_release(release):
        print("", *release_diff(earlier, release), sep="\n")
    if not is_complete:
        print("\nSome cases were not recorded. Run this again to record only those.")
    elif release not in RELEASES:
        print(f"\nAdd {release} to RECORDED_VERSIONS in ko_tui/backend/model/releases.py.")
        print(f"Then list where the model differs: python -m tests.support.replay.drift '*' {release}")
    return is_complete
