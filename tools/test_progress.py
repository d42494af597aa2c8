"""The progress of a build in a log: steps are summarised, and all output of the compiler is kept."""

from progress import PASSED_BINARY, Steps


def of_interest(lines, seconds_a_line):
    now = [0.0]

    def clock():
        return now[0]

    def slowly():
        for line in lines:
            now[0] += seconds_a_line
            yield line

    return list(Steps(clock).of_interest(slowly()))


def test_steps_are_reported_periodically_and_at_the_end():
    lines = ["ninja: Entering directory `build'\n"] + [f"[{n}/20] Building CXX object {n}.o\n" for n in range(1, 21)]
    assert of_interest(lines, 5) == [f"dev: {n} of 20 steps done\n" for n in (2, 5, 8, 11, 14, 17, 20)]


def test_compiler_output_is_passed_on():
    lines = ["[1/2] Building CXX object a.o\n", "a.cc:1:1: error: no\n", "ninja: build stopped\n"]
    assert of_interest(lines, 0) == lines[1:]


def test_only_failed_binaries_of_ctest_are_named():
    lines = [
        "      Start  1: core/raft\n",
        " 1/12 Test  #1: core/raft ........   Passed    0.52 sec\n",
        " 2/12 Test  #2: core/wal .........***Failed    0.10 sec\n",
        "log_test.cc:7: Failure\n",
        "12/12 Test #12: core/node ........   Passed   10.01 sec\n",
    ]
    shown = Steps(lambda: 0, PASSED_BINARY, "binaries").of_interest(lines)
    assert list(shown) == [*lines[2:4], "dev: 12 of 12 binaries done\n"]
