"""Shared code of the benchmarks: the servers of the black-box tests, and figures from /proc."""

import os
import pathlib
import re
import statistics
import sys
import time

os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"
os.environ.setdefault("GRPC_VERBOSITY", "NONE")
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "tests" / "support"))


def cpu_seconds(pid):
    """Returns the user and system time of all threads of a process so far."""
    return time.clock_gettime(~pid << 3 | 2)  # Linux's id of that clock; /proc counts only hundredths of a second


def _memory(pid, name):
    text = pathlib.Path(f"/proc/{pid}/status").read_text()
    return int(re.search(rf"{name}:\s+(\d+) kB", text).group(1)) * 1024


def peak_memory(pid):
    return _memory(pid, "VmHWM")


def resident_memory(pid):
    return _memory(pid, "VmRSS")


def anonymous_memory(pid):
    """The resident memory without the pages of files, such as the program and its libraries."""
    return _memory(pid, "RssAnon")


def on_disk(directory):
    """Returns the disk space of a directory in bytes, including preallocated space."""
    return sum(p.stat().st_blocks * 512 for p in pathlib.Path(directory).rglob("*") if p.is_file())


def percentile(ordered, percent):
    return ordered[min(len(ordered) - 1, int(len(ordered) * percent / 100))]


def median_of(rounds, field):
    return statistics.median(r[field] for r in rounds)


def progress(text):
    """Prints a line that the next one replaces. Prints nothing if the output is not a terminal."""
    if sys.stderr.isatty():
        print(f"\r\033[K{text}", end="", file=sys.stderr, flush=True)


def machine():
    cpu = re.search(r"model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
    return f"{os.cpu_count()} cores, {cpu.group(1) if cpu else 'unknown processor'}"
