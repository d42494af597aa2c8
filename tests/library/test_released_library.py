"""Programs that use the documented names of the releases work with today's library, after the changelog's steps."""

import json
import os

import pytest

import harness
import library_package
from earlier import released_library, releases
from library_package import run

RELEASED = library_package.TESTS / "released"


def compiled(folder, source):
    library_package.install(folder / "prefix")
    library_package.compile_program(folder / "prefix", RELEASED / source, folder / "program")
    return folder / "program"


@pytest.mark.parametrize("source", [
    "released_api.cc", *harness.in_long_run("released_0_4.cc", "released_0_5.cc", "released_0_6.cc")])
def test_released_program_passes(make_consul, tmp_path, source):
    program = compiled(tmp_path, source)
    assert "[libwitan.so.0.7]" in run("readelf", "--dynamic", program)
    run(program, make_consul().endpoints, cwd=tmp_path, env=os.environ | {"WITAN_BIN": harness.require_witan()})


def test_released_recipes_pass_and_keep_their_keys(make_cluster, tmp_path):
    server = make_cluster()[0]
    run(compiled(tmp_path, "released_recipes.cc"), server.endpoint)
    keys = released_library.key_forms(server)
    for release in releases.with_file("library.json"):
        recorded = json.loads((RELEASED / f"{release}-library.json").read_text())
        assert set(recorded["keys"]) - keys == set(), release


@pytest.mark.parametrize(
    "version, found", [*((f"0.{minor}", 1) for minor in range(1, 7)), ("0.1.0", 1), ("0.999", 0)])
def test_find_package_accepts_released_versions(tmp_path, version, found):
    library_package.install(tmp_path / "prefix")
    (tmp_path / "CMakeLists.txt").write_text(f"""
        cmake_minimum_required(VERSION 3.25)
        project(user NONE)
        find_package(witan {version} PATHS "{tmp_path}/prefix" NO_DEFAULT_PATH)
        message(STATUS "found: ${{witan_FOUND}}")
    """)
    assert f"found: {found}" in run("cmake", "-S", tmp_path, "-B", tmp_path / "build", "-G", "Ninja")
