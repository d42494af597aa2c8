"""Programs of the releases work with today's library. Their sources and headers in tests/released/ never change."""

import json
import os
import shutil

import pytest

import harness
import library_package
from earlier import released_library, releases
from library_package import run

RELEASED = library_package.TESTS / "released"
WITH_HEADERS = ("d5b3b0e", "edab25c", "2863532", "b60b2c2")  # the releases with a folder of their headers


@pytest.mark.parametrize("headers, standard", [
    ("released", "c++20"),
    pytest.param("new", "c++20", marks=pytest.mark.long),
    pytest.param("new", "c++23", marks=harness.VARIANT),
])
def test_released_program_passes(make_consul, tmp_path, headers, standard):
    prefix, program = tmp_path / "prefix", tmp_path / "program"
    library_package.install(prefix)
    if headers == "released":
        shutil.rmtree(prefix / "include")
        shutil.copytree(RELEASED / "include", prefix / "include")
    library_package.compile_program(prefix, RELEASED / "released_api.cc", program, standard=standard)
    assert "[libwitan.so.0.1.0]" in run("readelf", "--dynamic", program), "released programs load this name"
    printed = run(program, make_consul().endpoints, env=os.environ | {"WITAN_BIN": harness.require_witan()})
    assert printed.split()[1:] == ["checks", "passed"]


def compiled(folder, headers, source):
    """Returns the prefix of today's library, and a program for it that was compiled with the headers of a release."""
    prefix, program = folder / "prefix", folder / "program"
    library_package.install(prefix)
    if headers != "new":
        shutil.rmtree(prefix / "include")
        shutil.copytree(RELEASED / headers / "include", prefix / "include")
    library_package.compile_program(prefix, RELEASED / source, program)
    return prefix, program


@pytest.mark.parametrize(
    "headers", [*harness.in_long_run(*WITH_HEADERS[:1]), *releases.in_upgrade_run(*WITH_HEADERS[1:]), "new"])
def test_released_recipes_pass_and_keep_their_keys(make_cluster, tmp_path, headers):
    prefix, program = compiled(tmp_path, headers, "released_recipes.cc")
    server = make_cluster()[0]
    run(program, server.endpoint)
    symbols, keys = released_library.symbols(prefix), released_library.key_forms(server)
    for release in releases.with_file("library.json"):
        recorded = json.loads((RELEASED / f"{release}-library.json").read_text())
        assert set(recorded["symbols"]) - symbols == set(), release
        assert set(recorded["keys"]) - keys == set(), release


@pytest.mark.parametrize("headers", [*harness.in_long_run("2863532"), *releases.in_upgrade_run("new")])
def test_released_program_with_contexts_and_policies_passes(make_consul, tmp_path, headers):
    _, program = compiled(tmp_path, headers, "released_0_4.cc")
    run(program, make_consul().endpoints, cwd=tmp_path)


@pytest.mark.parametrize("headers", [*harness.in_long_run("b60b2c2"), *releases.in_upgrade_run("new")])
def test_released_program_that_keeps_trying_and_outlasts_hangs_passes(make_cluster, tmp_path, headers):
    _, program = compiled(tmp_path, headers, "released_0_5.cc")
    run(program, make_cluster()[0].endpoint, cwd=tmp_path, env=os.environ | {"WITAN_BIN": harness.require_witan()})


@pytest.mark.long
def test_released_program_with_samples_and_callbacks_passes(make_cluster, tmp_path):
    _, program = compiled(tmp_path, "new", "released_0_6.cc")
    run(program, make_cluster()[0].endpoint, cwd=tmp_path, env=os.environ | {"WITAN_BIN": harness.require_witan()})


@pytest.mark.long
def test_released_classes_keep_their_layout():
    present = released_library.layouts(harness.REPOSITORY / "include")
    for release in WITH_HEADERS:
        released = released_library.layouts(RELEASED / release / "include")
        assert "witan::PlacementSpec" in released
        assert {name: present.get(name) for name in released} == released, release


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
