"""Progress of a build or of the unit tests: one changing line on a terminal, an occasional line in a log.

On a terminal, ninja updates its line itself. Otherwise ninja prints hundreds of lines, one for each step; this module
passes on only errors, warnings and an occasional line of progress. It treats the two lines that ctest prints for each
binary alike.
"""

import os
import re
import subprocess
import time

EVERY_S = 15
STEP = re.compile(r"\[(\d+)/(\d+)\] ")
PASSED_BINARY = re.compile(r" *(\d+)/(\d+) Test +#\d+: .* Passed +[\d.]+ sec$")
NOISE = re.compile(r"ninja: Entering directory|Internal ctest changing into|Test project /| +Start +\d+: ")


def on_terminal(command, cwd):
    """Runs ninja with its output on the terminal. Returns its exit code."""
    environment = os.environ | {"NINJA_STATUS": "[%p, %es] "}
    return subprocess.run(command, cwd=cwd, env=environment, stdin=subprocess.DEVNULL).returncode


def in_log(command, cwd):
    """Runs ninja; prints its progress every 15 seconds, and all output other than steps. Returns its exit code."""
    return summarised(command, cwd, os.environ | {"NINJA_STATUS": "[%f/%t] "}, Steps(time.monotonic))


def of_ctest(command, cwd, environment):
    """Runs ctest; prints its progress every 15 seconds, and the output of failed binaries. Returns its exit code."""
    return summarised(command, cwd, environment, Steps(time.monotonic, PASSED_BINARY, "test binaries"))


def summarised(command, cwd, environment, steps):
    process = subprocess.Popen(
        command, cwd=cwd, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        text=True, errors="replace",
    )
    for line in steps.of_interest(process.stdout):
        print(line, end="", flush=True)
    return process.wait()


class Steps:
    """Filters output: removes the lines that match `pattern`, whose groups are the number of a step and the total."""

    def __init__(self, clock, pattern=STEP, noun="steps"):
        self._clock, self._pattern, self._noun = clock, pattern, noun
        self._told = clock()

    def of_interest(self, lines):
        for line in lines:
            step = self._pattern.match(line)
            if not step:
                if not NOISE.match(line):
                    yield line
            elif self._clock() - self._told >= EVERY_S or step[1] == step[2]:
                self._told = self._clock()
                yield f"dev: {step[1]} of {step[2]} {self._noun} done\n"
