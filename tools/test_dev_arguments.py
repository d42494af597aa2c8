"""./dev installs nothing for wrong arguments or for its help."""

import shutil
import subprocess

import pytest
from project import ROOT


@pytest.fixture(scope="module")
def dev(tmp_path_factory):
    """A copy whose installation of packages only prints its groups, and then fails, so that nothing is built."""
    folder = tmp_path_factory.mktemp("dev")
    shutil.copytree(ROOT / "tools", folder / "tools")
    for name in ("tests", "bench"):
        (folder / name).symlink_to(ROOT / name)
    (folder / "tools/packages.sh").write_text('#!/bin/sh\necho "installs $*"\nexit 9\n')
    script = shutil.copy(ROOT / "dev", folder)
    return lambda words: subprocess.run([script, *words.split()], capture_output=True, text=True, check=False)


@pytest.mark.parametrize("words, code", [("", 2), ("tset", 2), ("test --al", 2), ("accept cod", 2), ("bench no", 2),
                                         ("install", 2), ("--help", 0), ("accept --help", 0)])
def test_nothing_is_installed(dev, words, code):
    done = dev(words)
    assert done.returncode == code and "usage: ./dev" in done.stdout + done.stderr
    assert not done.stdout.startswith("installs")


def test_right_arguments_install_the_groups_of_their_part(dev):
    assert dev("accept --resume").stdout == dev("accept").stdout
    assert dev("accept --resume moving").stdout == "installs run build test package kerberos\n"
