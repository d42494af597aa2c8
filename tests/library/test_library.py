"""Installs the C++ client library, and uses it in programs outside the source tree."""

import os
import shutil
import subprocess

import pytest

import harness
import library_package
import secure_etcd
from clusters.machines import READY
from library_package import TEST_PROGRAM

PROGRAM = """
#include <witan/witan.h>
#include <iostream>

int main(int, char** argv) {
  using namespace std::chrono_literals;
  witan::Client client(argv[1]);
  witan::Session session(client, 10s);
  auto lock = witan::Mutex(session, "/locks/migration").lock(5s);
  if (!lock) return std::cerr << lock.error().message << '\\n', 1;
  if (!lock->transaction().put("/schema", "42").commit()) return 2;
  std::cout << client.get("/schema")->value << '\\n';
}
"""

# Connects with the file names and the password in its arguments.
SECURE_PROGRAM = """
#include <witan/witan.h>
#include <iostream>

int main(int, char** argv) {
  using namespace std::chrono_literals;
  const witan::Client client(argv[1], {.cacert = argv[2], .cert = argv[2], .key = argv[3], .user = argv[4]});
  const auto put = client.put("/schema", "42");
  if (!put) return std::cerr << put.error().message << '\\n', 1;
  witan::Session session(client, 10s);
  const auto lock = witan::Mutex(session, "/locks/migration").lock(5s);
  if (!lock) return 2;
  std::cout << client.get("/schema")->value << '\\n';
}
"""


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    """The prefix of an installation, next to the source of a program."""
    directory = tmp_path_factory.mktemp("library")
    (directory / "user.cc").write_text(PROGRAM)
    library_package.install(directory / "prefix")
    return directory


def check(program, subject):
    assert library_package.run(program, subject.endpoints) == "42\n"
    # The program has ended, and its lock was released at once.
    assert harness.etcdctl(subject.endpoints, "get", "--prefix", "/locks/migration/").out == ""


def build(installed, name, source="user.cc", **options):
    """Builds a program with the flags that pkg-config names, and returns its path."""
    program = installed / name
    library_package.compile_program(installed / "prefix", installed / source, program, **options)
    return program


@pytest.mark.parametrize("compiler", ["g++", pytest.param("clang++-22", marks=pytest.mark.long)])
def test_program_builds_with_pkg_config(installed, subject, compiler):
    if shutil.which(compiler) is None:
        pytest.skip(f"there is no {compiler}")
    check(build(installed, compiler, compiler=compiler, standard="c++23"), subject)


def test_program_starts_a_server_for_its_tests(installed):
    (installed / "test.cc").write_text(TEST_PROGRAM)
    program = build(installed, "test", source="test.cc")
    assert library_package.run(program, env=os.environ | {"WITAN_BIN": harness.require_witan()}) == "42\n"
    missing = subprocess.run([program], env={"WITAN_BIN": "/nowhere/witan"}, capture_output=True, text=True, timeout=60)
    assert missing.returncode != 0
    assert "set WITAN_BIN to its path" in missing.stderr


@pytest.fixture(scope="module")
def parts(installed):
    return build(installed, "parts", source=library_package.PROGRAMS / "parts.cc")


@pytest.mark.parametrize("size", [1, 3])
def test_all_parts_continue_after_the_death_of_the_leader(parts, make_recommended, size):
    """tests/library/programs/parts.cc checks what the parts promise, also at the moment of the death."""
    cluster = make_recommended(size)
    leader = cluster.leader()
    with cluster.grant("shop", "--write", "/shop/").running(parts) as running:

        def pass_a_round():
            running.send("\n")
            answer = running.line(60)
            assert answer and answer.startswith("passed"), [answer, *iter(running.line, None)]

        pass_a_round()
        leader.kill()
        if size > 1:
            pass_a_round()
        leader.serve()
        leader.logs(READY)
        pass_a_round()
        running.process.stdin.close()
        assert running.wait() == 0, running.lines


def test_program_uses_certificates_and_a_password(installed, tmp_path):
    (installed / "secure.cc").write_text(SECURE_PROGRAM)
    program = build(installed, "secure", source="secure.cc")
    with secure_etcd.running(tmp_path) as server:
        files = [server.address, server.certificate, server.key]
        assert library_package.run(program, *files, server.user) == "42\n"
        wrong = subprocess.run([program, *files, "root:wrong"], capture_output=True, text=True, timeout=60)
        assert wrong.returncode == 1
        assert "authentication failed" in wrong.stderr
