"""The settings that make builds and sanitized tests quick hide no fault."""

import re
import shutil
import subprocess

import pytest

import project
import suites
import tidy_rules
from project import ROOT

CATCH = re.compile(r"\} catch \(|_THROW\(|\bThrows\w*<")
PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(sample CXX)
list(APPEND CMAKE_MODULE_PATH "${CMAKE_SOURCE_DIR}/cmake")
include(options)
add_executable(sample main.cc)
target_compile_options(sample PRIVATE ${WITAN_NO_CLEANUP_FLAG})
"""
# The argument selects the fault. The variables are volatile, so that the optimiser keeps each fault.
FAULTS = """
int* volatile pointer;
volatile int number = 2147483647;
[[gnu::noinline]] void point_to_the_stack() { int local = 0; pointer = &local; }
int main(int, char** words) {
  switch (words[1][0]) {
    case 'l': for (int i = 0; i < 100; ++i) pointer = new int; break;
    case 'f': pointer = new int; delete pointer; number = *pointer; break;
    case 'r': point_to_the_stack(); number = *pointer; break;
    case 'o': number = number + 1; break;
    case 't': throw 1;
  }
}
"""
REPORTS = {
    "leak": "detected memory leaks",
    "freed": "heap-use-after-free",
    "returned": "stack-use-after-return",
    "overflow": "signed integer overflow",
    "thrown": "after throwing",
}


def test_exactly_the_modules_that_catch_exceptions_keep_their_cleanup():
    catching = {
        tidy_rules.module_of(name) or name
        for name in project.sources(".cc", ".h")
        if name.startswith(("src/", "fuzz/")) and CATCH.search((ROOT / name).read_text())
    }
    [listed] = re.findall(r"set\(WITAN_CATCHING_MODULES ([^)]*)", (ROOT / "cmake/options.cmake").read_text())
    assert catching == set(listed.split()), "correct WITAN_CATCHING_MODULES in cmake/options.cmake"


@pytest.mark.long
def test_quick_sanitizers_report_each_kind_of_fault(tmp_path):
    shutil.copytree(ROOT / "cmake", tmp_path / "cmake")
    shutil.copy(ROOT / "CMakePresets.json", tmp_path)
    (tmp_path / "CMakeLists.txt").write_text(PROJECT)
    (tmp_path / "main.cc").write_text(FAULTS)
    for step in ([], ["--build"]):
        project.output_of("cmake", *step, "--preset", "asan-quick", folder=tmp_path)

    def run(fault):
        return subprocess.run([tmp_path / "build/asan-quick/sample", fault], env=suites.environment_of("asan-quick"),
                              capture_output=True, text=True, check=False)

    assert run("none").returncode == 0
    for fault, report in REPORTS.items():
        done = run(fault)
        assert done.returncode != 0 and report in done.stderr, done
