"""Installs the C++ client library, and builds programs that use it, or that use Go's client of etcd."""

import os
import pathlib
import shutil
import subprocess

import pytest

import built_once
import harness

TESTS = harness.REPOSITORY / "tests"
PROGRAMS = TESTS / "library" / "programs"
WARNINGS = ("-Wall", "-Wextra", "-Wpedantic", "-Winvalid-pch", "-Werror")
# witan/client.h includes these headers anyway, so precompiling them hides no missing include of a program.
STANDARD_HEADERS = ("chrono", "expected", "format", "functional", "memory", "optional", "stdexcept", "string", "vector")


def run(*argv, timeout=300, **options):
    """Runs a command that must succeed. Returns its output."""
    done = subprocess.run([str(word) for word in argv], capture_output=True, text=True, timeout=timeout, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def build_directory():
    return pathlib.Path(os.environ.get("WITAN_BUILD", harness.witan_binary().parent))


def install(prefix):
    run("cmake", "--install", build_directory(), "--prefix", prefix, "--component", "client")


def precompiled_standard_headers():
    """Returns a header that g++ has precompiled for C++23."""

    def precompile(folder):
        (folder / "standard.h").write_text("".join(f"#include <{name}>\n" for name in STANDARD_HEADERS))
        run("g++", "-std=c++23", *WARNINGS, folder / "standard.h")  # -Wpedantic changes a macro: flags must be equal

    return built_once.folder(precompile, [shutil.which("g++")], (STANDARD_HEADERS, WARNINGS)) / "standard.h"


def compile_program(prefix, source, program, compiler="g++", standard=None):
    """Compiles one file with the flags of pkg-config. A warning is an error.

    With a `standard`, the command is that of a user. Otherwise precompiled headers of C++23 save much of the time.
    """
    (metadata,) = pathlib.Path(prefix).rglob("witan.pc")
    flags = run("pkg-config", "--cflags", "--libs", metadata).split()
    flags += [f"-std={standard}"] if standard else ["-std=c++23", "-include", precompiled_standard_headers()]
    run(compiler, *WARNINGS, source, "-o", program, *flags, f"-Wl,-rpath,{metadata.parent.parent}")


def build_project(prefix, source, build):
    """Builds a CMake project that calls find_package(witan)."""
    run("cmake", "-S", source, "-B", build, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}")
    run("cmake", "--build", build, "--parallel", 1)  # Other tests run at the same time.


def build_go(name, directory):
    """Builds tests/support/go/NAME. Skips the test if there is no Go, or if its modules cannot be downloaded."""
    if shutil.which("go") is None:
        pytest.skip("there is no Go compiler")
    module = TESTS / "support" / "go"
    fetched = subprocess.run(["go", "mod", "download"], cwd=module, capture_output=True, text=True)
    if fetched.returncode != 0:
        pytest.skip(f"the modules of tests/support/go cannot be downloaded: {fetched.stderr[-300:]}")
    program = pathlib.Path(directory) / f"go-{name}"
    # Without the optimiser, debug information and the C compiler; the compiler collects garbage only above a gigabyte.
    quick = os.environ | {"CGO_ENABLED": "0", "GOGC": "off", "GOMEMLIMIT": "1GiB"}
    run("go", "build", "-gcflags=all=-N -l -dwarf=false", "-ldflags=-w", "-o", program, f"./{name}", cwd=module,
        env=quick)
    return program


# A test that a user of the library could write.
TEST_PROGRAM = """
#include <witan/testing.h>
#include <witan/witan.h>
#include <iostream>

int main() {
  witan::testing::Server server;
  const witan::Client client(server.endpoint());
  if (!client.put("/schema", "42")) return 1;
  server.restart();
  std::cout << client.get("/schema")->value << '\\n';
}
"""
