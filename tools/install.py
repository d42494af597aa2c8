"""./dev install and ./dev package. packaging/CMakeLists.txt lists the installed files."""

import argparse
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import project
import python_package
from project import ROOT, Failed, say

UMASK = 0o022  # other users must be able to read the installed folders


def install(options: argparse.Namespace) -> None:
    if not options.directory:
        raise Failed("the name of the directory is empty; give one such as /usr/local or ~/witan")
    prefix = Path(options.directory).resolve()
    project.build("release", "witan_installable", tests=False)
    command = ["cmake", "--install", project.build_dir("release"), "--prefix", prefix]
    if subprocess.run(command, umask=UMASK, check=False).returncode != 0:
        raise Failed(f"Witan was not installed in {prefix}; the reason is above")
    say(f"installed; the program is {prefix}/bin/witan")


def package_version(root: Path) -> str:
    """A version that rises with every commit: the project's version, the number of commits, and the commit."""

    def git(*arguments: str) -> str:
        command = ["git", "--git-dir=.git", *arguments]
        return subprocess.run(command, cwd=root, capture_output=True, text=True, check=False).stdout.strip()

    count = git("rev-list", "--count", "HEAD")
    if not count or git("rev-parse", "--is-shallow-repository") != "false":
        raise Failed("the version of the packages needs the whole git history; use a full clone, or give --version")
    (release,) = re.findall(r"project\(witan VERSION ([\d.]+)", (root / "CMakeLists.txt").read_text())
    modified = ".modified" if git("status", "--porcelain", "--untracked-files=no") else ""
    return f"{release}+{count}.g{git('rev-parse', '--short=7', 'HEAD')}{modified}"


def package(options: argparse.Namespace) -> None:
    version = options.version or package_version(ROOT)
    if not re.fullmatch(r"[0-9][A-Za-z0-9.+~]*", version):
        raise Failed(f"{version} is no version: begin with a digit, and use only letters, digits and . + ~")
    project.build("release", "witan_installable", tests=False)
    folder = ROOT / "build" / "packages"
    with tempfile.TemporaryDirectory() as staging:
        command = ["cpack", "-R", version, "-B", staging]
        if subprocess.run(command, cwd=project.build_dir("release"), umask=UMASK, check=False).returncode != 0:
            raise Failed("the packages were not built; the reason is above")
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        for made in sorted(Path(staging).glob("*.deb")):
            say(f"built {shutil.move(made, folder)}")
    say(f"built {python_package.portable_wheel(folder)}")
