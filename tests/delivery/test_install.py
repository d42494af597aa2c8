"""The files of `./dev install` work in any place, and do not refer to the checkout."""

import os

import pytest

import harness
import library_package
from library_package import run


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    """An installation that was moved."""
    first = tmp_path_factory.mktemp("install") / "first place"
    run("cmake", "--install", library_package.build_directory(), "--prefix", first)
    return first.rename(first.with_name("moved"))


def test_no_file_refers_to_the_checkout(prefix):
    for path in prefix.rglob("*"):
        assert path.resolve(strict=True).is_relative_to(prefix)
        if path.is_file():
            for folder in (harness.REPOSITORY / "include" / "witan", library_package.build_directory()):
                assert bytes(folder) not in path.read_bytes(), path


def test_programs_run_and_hide_no_other_product(prefix):
    assert os.listdir(prefix / "bin") == ["witan"]
    built = harness.require_witan()
    for program in ("bin/witan", "libexec/witan/zkServer.sh"):
        assert run(prefix / program, "version", env={}) == run(built, "version")
    assert run(prefix / "libexec/witan/consul", "version", env={}) == run(built, "consul", "version")
    assert run(prefix / "libexec/witan/etcd", "--version", env={}) == run(built, "etcd", "--version")
    assert [path.name for path in (prefix / "bin").iterdir()] == ["witan"]


@pytest.mark.parametrize("shell, path", [
    ("bash", "bash-completion/completions/witan"),
    ("fish", "fish/vendor_completions.d/witan.fish"),
    ("zsh", "zsh/site-functions/_witan"),
])
def test_completions_are_installed(prefix, shell, path):
    assert (prefix / "share" / path).read_text() == run(prefix / "bin/witan", "completion", shell)


def test_testing_server_finds_the_installed_program(prefix, tmp_path):
    (tmp_path / "test.cc").write_text(library_package.TEST_PROGRAM)
    library_package.compile_program(prefix, tmp_path / "test.cc", tmp_path / "test")
    assert run(tmp_path / "test", env={"PATH": tmp_path}) == "42\n"
    with pytest.raises(AssertionError, match="set WITAN_BIN to its path"):
        run(tmp_path / "test", env={"WITAN_BIN": tmp_path / "missing"})
