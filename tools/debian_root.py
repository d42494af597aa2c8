"""Unpacks Debian packages of any architecture into a folder. Needs no root, and installs nothing on this machine."""

import json
import os
import shutil
from collections.abc import Iterable
from pathlib import Path

from project import ROOT, output_of, say

CONTENTS = "packages.json"  # in the folder: for each package its version, source package and files


def download(packages: Iterable[str], architecture: str) -> list[Path]:
    """Returns the newest files of the packages and of all that they depend on, from this machine's sources."""
    state = ROOT / "build" / f"apt-{architecture}"
    for folder in ("lists/partial", "archives/partial"):
        (state / folder).mkdir(parents=True, exist_ok=True)
    # With an empty status, apt believes that nothing is installed.
    settings = {"Dir::State": state, "Dir::State::status": "/dev/null", "Dir::Cache": state,
                "APT::Architecture": architecture, "APT::Architectures": architecture}
    apt = ["apt-get", "-qq", *(f"-o{name}={value}" for name, value in settings.items())]
    output_of(*apt, "update", "--error-on=any")
    install = [*apt, "install", "--no-install-recommends", "--download-only", *packages]
    output_of(*install)
    # apt names only the files that it still lacks, so this call looks for them in a folder without packages.
    listing = output_of(*install, "--print-uris", f"-oDir::Cache::archives={state / 'lists'}")
    return sorted(state / "archives" / line.split()[1] for line in listing.splitlines())


def keep_links_inside(root: Path) -> None:
    """An absolute link would lead to a file of this machine."""
    for link in [path for path in root.rglob("*") if path.is_symlink() and path.readlink().is_absolute()]:
        target = os.path.relpath(root / link.readlink().relative_to("/"), link.parent)
        link.unlink()
        link.symlink_to(target)


def unpack(root: Path, packages: Iterable[str], architecture: str) -> bool:
    """Replaces `root` unless it has the newest versions already. Returns whether it was replaced."""
    say(f"looking for the newest Debian packages of {root.relative_to(ROOT)}")
    files = download(packages, architecture)
    if (root / CONTENTS).exists() and list(json.loads((root / CONTENTS).read_text())) == [one.name for one in files]:
        return False
    say(f"unpacking {len(files)} packages")
    shutil.rmtree(root, ignore_errors=True)
    root.mkdir(parents=True)
    contents = {}
    for file in files:
        fields = output_of("dpkg-deb", "--show", "--showformat=${Package} ${Version} ${source:Package}", file).split()
        paths = [os.path.normpath(line) for line in output_of("dpkg-deb", "--vextract", file, root).splitlines()]
        contents[file.name] = {"name": fields[0], "version": fields[1], "source": fields[2], "files": paths}
    keep_links_inside(root)
    (root / CONTENTS).write_text(json.dumps(contents))
    return True
