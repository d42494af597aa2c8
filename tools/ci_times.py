"""The times of the stages of .ci/run, and their total against the budget.

.ci/run names a file in the variable below. Each line of that file has a time in seconds since 1970, a space, and the
title of the stage that has ended then. The first line marks the start of the run.
"""

import itertools
import os
import time
from pathlib import Path

VARIABLE = "WITAN_CI_TIMES"
BUDGET_MINUTES = 60
REFERENCE_MACHINE = "two cores of a Xeon at 2 GHz"


def note_end(title: str) -> None:
    """Does nothing outside .ci/run."""
    if name := os.environ.get(VARIABLE):
        with Path(name).open("a") as file:
            file.write(f"{int(time.time())} {title}\n")


def minutes_and_seconds(seconds: float) -> str:
    return "{} min {} s".format(*divmod(int(seconds), 60))


def table(notes: str) -> str:
    """A run above the budget gets a warning and still passes, because a busy machine is no fault of the code."""
    ends = [(int(moment), title) for moment, _, title in (line.partition(" ") for line in notes.splitlines())]
    lines = ["| stage | time |", "|---|---|"]
    for (start, _), (end, title) in itertools.pairwise(ends):
        lines.append(f"| {title} | {minutes_and_seconds(end - start)} |")
    total_s, budget_s = ends[-1][0] - ends[0][0], BUDGET_MINUTES * 60
    lines.append(f"| total | {minutes_and_seconds(total_s)} |")
    lines.append(f"CI has used {100 * total_s // budget_s} % of its budget, which is {BUDGET_MINUTES} minutes "
                 f"from empty caches on {REFERENCE_MACHINE}.")
    if total_s > budget_s:
        lines.append(f"WARNING: CI is {minutes_and_seconds(total_s - budget_s)} above its budget. "
                     "Move checks to ./dev accept, as docs/internals/testing.md describes.")
    return "\n".join(lines)


def report() -> None:
    """Does nothing outside .ci/run."""
    if name := os.environ.get(VARIABLE):
        print(table(Path(name).read_text()), flush=True)
