"""The files of a build with GCC 16's library work with the C++ runtime of Debian 12's GCC."""

import re

import pytest

import harness
import library_package
from library_package import run

LATEST_VERSIONS = {"GLIBCXX": (3, 4, 30), "CXXABI": (1, 3, 13), "GCC": (12, 0, 0)}


@pytest.mark.parametrize("file", ["witan", "src/client/library/libwitan.so"])
def test_no_function_of_a_later_runtime_is_needed(file):
    listing = run("nm", "--dynamic", "--undefined-only", library_package.build_directory() / file)
    needed = re.findall(rf"(\S+)@({'|'.join(LATEST_VERSIONS)})_([\d.]+)", listing)
    later = [name for name, part, version in needed if tuple(map(int, version.split("."))) > LATEST_VERSIONS[part]]
    assert needed and not later, "add these to src/foundation/base/runtime_additions.cc"


def test_the_library_wakes_a_program_that_waits_for_its_stop_callback(make_cluster, tmp_path):
    library_package.install(tmp_path)
    source, program = library_package.PROGRAMS / "stop_waiter.cc", tmp_path / "stop_waiter"
    library_package.compile_program(tmp_path, source, program)
    assert run(program, make_cluster()[0].endpoint, timeout=45) == "waited"


# The store without a notification stands for a program whose runtime knows nothing of the library's wait.
UNWOKEN = """
#include <atomic>
#include <thread>
int main() {
  std::atomic<int> value = 0;
  const std::jthread other([&] { std::this_thread::sleep_for(std::chrono::milliseconds(300)); value = 1; });
  value.wait(0);
}
"""


def test_a_wait_ends_although_its_wake_is_lost(tmp_path):
    additions = harness.REPOSITORY / "src/foundation/base/runtime_additions.cc"
    run("g++", "-std=c++23", "-o", tmp_path / "unwoken", additions, "-xc++", "-", input=UNWOKEN)
    run(tmp_path / "unwoken", timeout=30)
