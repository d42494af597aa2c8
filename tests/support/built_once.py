"""Files that only speed up the tests. All processes of pytest share them, also those of later runs."""

import fcntl
import hashlib
import os

import harness

FOLDER = harness.REPOSITORY / "build" / "test-cache"


def folder(fill, programs, settings):
    """Returns a folder for which `fill(folder)` has succeeded.

    A new folder is filled after a change of `settings`, or after an update of one of the files `programs`.
    """
    versions = [(status.st_mtime_ns, status.st_size) for status in map(os.stat, programs)]
    path = FOLDER / hashlib.sha256(repr((versions, settings)).encode()).hexdigest()[:16]
    path.mkdir(parents=True, exist_ok=True)
    with (path / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (path / "complete").exists():
            fill(path)
            (path / "complete").touch()
    return path
