"""tools/packages.sh names exactly what is missing when it cannot install."""

import shutil
import subprocess

import pytest
from project import ROOT

PACKAGES = """[run]
bash bash
libc6-dev|libc6-dev <stdio.h>
witan-no-program no-program
witan-no-header <no/header.h>
witan-no-module py:no_module
[other]
witan-unneeded unneeded
"""


@pytest.mark.parametrize("has_apt", [True, False])
def test_missing_packages_are_named_without_root(tmp_path, has_apt):
    for folder in ("bin", "cmake", "tools"):
        (tmp_path / folder).mkdir()
    (tmp_path / "cmake" / "packages.txt").write_text(PACKAGES)
    for program in "awk bash comm cut dirname dpkg-query g++ grep sort".split():
        (tmp_path / "bin" / program).symlink_to(shutil.which(program))
    for program in ("id", "apt-get") if has_apt else ():
        (tmp_path / "bin" / program).write_text("#!/bin/sh\necho 1000\n")
        (tmp_path / "bin" / program).chmod(0o755)
    script = shutil.copy(ROOT / "tools" / "packages.sh", tmp_path / "tools")
    done = subprocess.run([script, "run"], env={"PATH": tmp_path / "bin"}, capture_output=True, text=True, check=False)
    named = {word for word in done.stderr.split() if word.startswith(("witan-", "bash", "libc6"))}
    assert named == {"witan-no-program", "witan-no-header", "witan-no-module"}
    assert done.returncode == (1 if has_apt else 0)
