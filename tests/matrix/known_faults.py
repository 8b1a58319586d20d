"""Cells in which a released program is known to be wrong. They are counted, but not run."""

import re

RELEASED = r"0\.[34]\.0"
KNOWN_FAULTS = {
    # A node cannot tell these requests from those of a restore, and a released program cannot be changed.
    "a released command gives no warning of a setting without effect": [
        rf"set_versions/(versioned|locked)/{RELEASED}/.*",
        rf"set_versions/fs/{RELEASED}/2",
        rf"set_keep/(versioned|locked|no-undo)/{RELEASED}",
        rf"set_compressed/(encrypted|sse-.*)/{RELEASED}",
    ],
    "a released command sets the class before the node refuses another setting": [
        rf"set_several/(locked|fs)/{RELEASED}",
    ],
    # Its request is the same with --raw.
    "a client of 0.4.0 returns the ciphertext of SSE-C": [
        r"read(_range)?/sse-c/(s3/|multipart/)?0\.4\.0"
    ],
    # With sse=off the nodes allow it, as S3 does.
    "a released client replaces an object with SSE-C by plain text": [
        f"replace/sse-c/{RELEASED}"
    ],
}


def known_fault(name):
    for fault, patterns in KNOWN_FAULTS.items():
        if any(re.fullmatch(pattern, name) for pattern in patterns):
            return fault
    return None
