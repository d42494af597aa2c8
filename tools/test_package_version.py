"""The version of the Debian packages rises from commit to commit."""

import itertools
import shutil
import subprocess

import pytest

import install
import project


def test_versions_rise_and_need_the_whole_history(tmp_path):
    def git(*arguments):
        identity = ["-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *identity, *arguments], cwd=tmp_path, check=True)

    shutil.copy(project.ROOT / "CMakeLists.txt", tmp_path)
    git("init")
    versions = []
    for number in range(11):
        (tmp_path / "file").write_text(str(number))
        git("add", ".")
        git("commit", "-m", "change")
        versions.append(install.package_version(tmp_path))
        (tmp_path / "file").write_text("edited")
        versions.append(install.package_version(tmp_path))
    for older, newer in itertools.pairwise(versions):
        subprocess.run(["dpkg", "--compare-versions", older, "lt", newer], check=True)

    git("clone", "--depth=1", tmp_path.as_uri(), "shallow")
    (tmp_path / "unpacked").mkdir()
    for name in ("shallow", "unpacked"):
        with pytest.raises(project.Failed, match="--version"):
            install.package_version(tmp_path / name)
