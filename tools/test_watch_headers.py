"""The build survives an update of system packages, whose files may be older than the precompiled headers."""

import os
import shutil
import subprocess

import pytest

from project import ROOT

PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(sample NONE)
set(CMAKE_CXX_COMPILER_FORCED ON) # skips the slow tests of the compiler
enable_language(CXX)
add_library(fmt::fmt INTERFACE IMPORTED)
target_include_directories(fmt::fmt INTERFACE system)
include(cmake/witan.cmake)
add_executable(sample main.cc)
target_link_libraries(sample PRIVATE fmt::fmt)
target_precompile_headers(sample REUSE_FROM witan_precompiled)
"""
FILES = {
    "CMakeLists.txt": PROJECT,
    "main.cc": "int main() { return kVersion; }\n",
    "cmake/precompiled.h": "#include <library.h>\n",
    "cmake/precompiled.cc": "",
    "system/library.h": "#include <nested.h>\n",
}


@pytest.mark.parametrize("compiler", ["clang++-22", pytest.param("g++", marks=pytest.mark.long)])
def test_only_an_update_of_a_system_header_causes_a_rebuild(compiler, tmp_path):
    def install(version):
        """As dpkg does, gives the file the time at which its package was made."""
        header = tmp_path / "system/nested.h"
        header.write_text(f"constexpr int kVersion = {version};\n")
        os.utime(header, (1_600_000_000 + version,) * 2)

    def build():
        """Returns the exit code of the program, and whether anything was compiled or linked."""
        done = subprocess.run(["ninja", "-C", tmp_path / "build"], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout
        return subprocess.call([tmp_path / "build/sample"]), " CXX " in done.stdout

    shutil.copytree(ROOT / "cmake", tmp_path / "cmake")
    (tmp_path / "system").mkdir()
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    install(1)
    subprocess.run(["cmake", "-Bbuild", "-GNinja", f"-DCMAKE_CXX_COMPILER={compiler}"], cwd=tmp_path, check=True)
    assert [build(), build()] == [(1, True), (1, False)]
    install(2)
    assert [build(), build()] == [(2, True), (2, False)]
