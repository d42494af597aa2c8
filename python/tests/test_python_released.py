"""A program that uses each public class and function of release edab25c works with today's package."""

import sys

import harness
from library_package import run


def test_released_python_program_passes(tmp_path):
    program = harness.REPOSITORY / "tests/released/released_python.py"
    assert run(sys.executable, program, cwd=tmp_path) == "the Python program of 0.3.0 passes\n"
