"""Another CMake project gets witan::witan from add_subdirectory or FetchContent."""

import json
import os
import re
import shutil

import pytest

import harness
import library_package
from library_package import run

# The parent has strict warnings, and targets, modules and headers with names that Witan's own build uses.
PARENT = """
cmake_minimum_required(VERSION 4.4)
project(parent CXX)
include(FetchContent)
enable_testing()
list(APPEND CMAKE_MODULE_PATH "${CMAKE_SOURCE_DIR}")
include_directories(.)
add_compile_options(-Wall -Wsign-conversion -Werror)
add_custom_target(extras)
add_custom_target(witan)
include(use.cmake OPTIONAL)
add_executable(unrelated main.cc)
set_target_properties(unrelated PROPERTIES EXCLUDE_FROM_ALL ON EXPORT_COMPILE_COMMANDS ON)
"""
USER = "add_executable(user main.cc)\ntarget_link_libraries(user PRIVATE witan::witan)\n"


@pytest.fixture
def parent(tmp_path):
    """The folder of a configured project that does not use Witan yet."""
    (tmp_path / "CMakeLists.txt").write_text(PARENT)
    (tmp_path / "main.cc").write_text(library_package.TEST_PROGRAM)
    (tmp_path / "foundation/base").mkdir(parents=True)
    for name in ("options.cmake", "language.cmake", "libraries.cmake", "witan.cmake", "foundation/base/check.h"):
        (tmp_path / name).write_text("Witan must not read this file of the parent\n")
    run("cmake", "-B", "build", "-G", "Ninja", cwd=tmp_path)
    return tmp_path


def add_subdirectory(parent):
    (parent / "use.cmake").write_text(f'add_subdirectory("{harness.REPOSITORY}" third_party)\n{USER}')
    run("cmake", parent / "build")


def fetch_content(parent):
    """Follows docs/operate/install.md, with a repository that also has the uncommitted changes."""
    origin = parent / "origin"
    for folder in ("cmake", "include", "src"):
        shutil.copytree(harness.REPOSITORY / folder, origin / folder)
    shutil.copy(harness.REPOSITORY / "CMakeLists.txt", origin)
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false"]
    for command in ("init -b main", "add .", "commit -m sources"):
        run(*git, *command.split(), cwd=origin)
    (block,) = re.findall(r"```cmake\n(.*?)```", (harness.REPOSITORY / "docs/operate/install.md").read_text(),
                          re.DOTALL)
    (parent / "use.cmake").write_text(block.replace("file:///path/to/witan", origin.as_uri()))
    run("cmake", parent / "build")


def settings(build):
    cached = re.findall(r"^(?:CMAKE|CPACK|BUILD)_\w+:(?!INTERNAL).*", (build / "CMakeCache.txt").read_text(), re.M)
    return cached, json.loads((build / "compile_commands.json").read_text())


@pytest.mark.parametrize("add", [add_subdirectory, fetch_content])
def test_parent_keeps_its_settings_and_needs_only_the_packages_of_the_library(parent, add):
    build = parent / "build"
    before = settings(build)
    add(parent)
    assert settings(build) == before
    assert "Total Tests: 0" in run("ctest", "-N", cwd=build)
    run("cmake", "--install", build, "--prefix", parent / "prefix")
    assert not (parent / "prefix").exists()
    unneeded = r"(?im)^\w*(?:protobuf|cli11|tomlplusplus|gtest|benchmark|zstd|snappy|jemalloc|re2)\w*"
    assert re.findall(unneeded, (build / "CMakeCache.txt").read_text()) == []
    assert "libwitan.so" in run("ninja", "-t", "query", "user", cwd=build)


@pytest.mark.accept
def test_program_with_the_fetched_library_runs(parent):
    fetch_content(parent)
    run("cmake", "--build", parent / "build", "--parallel", 1, timeout=1500)
    assert run(parent / "build/user", env=os.environ | {"WITAN_BIN": harness.require_witan()}) == "42\n"
