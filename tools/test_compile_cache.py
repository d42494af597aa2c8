"""Clones in different folders share the compiler's cache, and a changed precompiled header is still noticed."""

import shutil
import subprocess

import pytest

from project import ROOT

PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(sample CXX)
list(APPEND CMAKE_MODULE_PATH "${CMAKE_SOURCE_DIR}/cmake")
include(options)
add_executable(sample src/main.cc src/other.cc)
target_include_directories(sample PRIVATE src)
target_precompile_headers(sample PRIVATE src/common.h)
set_target_properties(sample PROPERTIES UNITY_BUILD ON)
"""
COMMON = "#pragma once\n#include <cstdio>\n#define ONES {}\nconstexpr int kTens = {};\n"
FILES = {
    "CMakeLists.txt": PROJECT,
    "src/common.h": COMMON.format(1, 10),
    "src/own.h": "constexpr int kHundreds = 100;\n",
    "src/main.cc": '#include "own.h"\nint main() { return kHundreds + kTens + ONES; }\n',
    "src/other.cc": "const char* name() { return __FILE__; }\n",
}


@pytest.mark.parametrize("compiler", ["g++", pytest.param("clang++-22", marks=pytest.mark.long)])
def test_second_clone_compiles_only_after_a_change(compiler, tmp_path, monkeypatch):
    log = tmp_path / "results"
    monkeypatch.delenv("CCACHE_DISABLE", raising=False)
    monkeypatch.setenv("CCACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("CCACHE_STATSLOG", str(log))

    def build(name, files):
        """Returns the exit code of the program, and whether the cache lacked the last object."""
        clone = tmp_path / name
        (clone / "src").mkdir(parents=True, exist_ok=True)
        for path, text in files.items():
            (clone / path).write_text(text)
        if not (clone / "cmake").exists():
            shutil.copytree(ROOT / "cmake", clone / "cmake")
            subprocess.run(["cmake", "-Bbuild", "-GNinja", f"-DCMAKE_CXX_COMPILER={compiler}"], cwd=clone, check=True)
        log.write_text("")
        subprocess.run(["ninja", "-C", clone / "build"], check=True)
        return subprocess.call([clone / "build" / "sample"]), "cache_hit" not in log.read_text().rpartition("# ")[2]

    assert build("first", FILES) == (111, True)
    assert build("deep/second", FILES) == (111, False)
    assert build("deep/second", {"src/own.h": "constexpr int kHundreds = 200;\n"}) == (211, True)
    assert build("deep/second", {"src/common.h": COMMON.format(2, 10)}) == (212, True)
    assert build("deep/second", {"src/common.h": COMMON.format(2, 20)}) == (222, True)
