"""witan.h takes no common name from a released program that says `using namespace witan`."""

import subprocess

import pytest

import harness

# One class of each header that witan.h does not include.
NAMES = ("Barrier", "Config", "Participant", "Request", "Role", "Router", "Semaphore", "SharedMutex", "Task")


@pytest.mark.parametrize("folder", ["tests/released/include", "include"])
def test_own_classes_of_a_released_program_stay_unambiguous(folder):
    program = "#include <witan/witan.h>\nusing namespace witan;\n"
    program += "".join(f"struct {name} {{}};\n{name} own_{name};\n" for name in NAMES)
    done = subprocess.run(["g++", "-std=c++20", "-fsyntax-only", f"-I{harness.REPOSITORY / folder}", "-xc++", "-"],
                          input=program, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
