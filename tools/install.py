"""./dev install and ./dev package. packaging/CMakeLists.txt lists the installed files."""

import argparse
import re
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

import portable_build
import project
import python_package
import release_archive
import release_wheel
from bundle import Bundle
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


def write_debian_packages(version: str, folder: Path) -> None:
    with tempfile.TemporaryDirectory() as staging:
        command = ["cpack", "-R", version, "-B", staging]
        if subprocess.run(command, cwd=project.build_dir("release"), umask=UMASK, check=False).returncode != 0:
            raise Failed("the packages were not built; the reason is above")
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        for made in Path(staging).glob("*.deb"):
            shutil.move(made, folder)


def write_portable_files(architecture: str, version: str, folder: Path, *, has_wheel: bool) -> None:
    built = portable_build.build(architecture, "witan", *(["witan_shared"] if has_wheel else []))
    say(f"packing the files for {architecture}")
    bundle = Bundle(architecture)
    release_archive.write_archive(bundle, built / "witan", version, folder)
    if shutil.which("umoci"):
        release_archive.write_image(bundle, built / "witan", version, folder)
    if has_wheel:
        release_wheel.write(bundle, built, version, folder)


def write_packages(folder: Path, version: str, architectures: Sequence[str], *, wheel: bool = True) -> str:
    """Replaces `folder`. Returns a text about the files that were left out for a missing tool, if there are any."""
    project.build("release", "witan_installable", tests=False)
    write_debian_packages(version, folder)
    missing = release_archive.missing_tools() if architectures else []
    for architecture in [] if missing else architectures:
        write_portable_files(architecture, version, folder, has_wheel=wheel and architecture == "amd64")
    if wheel and not list(folder.glob("*.whl")):
        python_package.portable_wheel(folder)
    names = sorted(file.name for file in folder.iterdir())
    (folder / "SHA256SUMS").write_text(project.output_of("sha256sum", *names, folder=folder))
    for name in names:
        say(f"built {folder / name}")
    if missing:
        return f"no archive and no image were made, because they need {', '.join(missing)}"
    return "no image was made, because it needs umoci" if architectures and not shutil.which("umoci") else ""


def package(options: argparse.Namespace) -> None:
    version = options.version or package_version(ROOT)
    if not re.fullmatch(r"[0-9][A-Za-z0-9.+~]*", version):
        raise Failed(f"{version} is no version: begin with a digit, and use only letters, digits and . + ~")
    architectures = [] if options.no_archive or options.debian_only else sorted(set(options.arch or ["amd64"]))
    lack = write_packages(ROOT / "build" / "packages", version, architectures, wheel=not options.debian_only)
    if lack and options.arch:
        raise Failed(lack)
    if lack:
        say(lack)


def add_package_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--version", help="of the packages (default: from the project's version and the commit)")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--arch", action="append", choices=portable_build.MACHINES,
                        help="processor of the archive and the image; may be repeated (default amd64)")
    choice.add_argument("--no-archive", action="store_true", help="make only the Debian packages and a wheel")
    choice.add_argument("--debian-only", action="store_true", help="make only the Debian packages")
