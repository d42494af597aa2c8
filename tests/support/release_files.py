"""The files of `./dev package` in the folder WITAN_PACKAGES, and the Debian systems on which they are tried."""

import json
import os
import pathlib
import shutil
import tarfile

import harness
from library_package import run


def find(pattern):
    folder = pathlib.Path(os.environ.get("WITAN_PACKAGES", harness.REPOSITORY / "build/packages"))
    found = list(folder.glob(pattern))
    assert len(found) == 1, f"{folder} needs one file {pattern}; ./dev package makes it"
    return found[0]


def unpack_archive(architecture, folder):
    folder.mkdir(parents=True, exist_ok=True)
    run("tar", "-xf", find(f"*-{architecture}.tar.gz"), "--strip-components=1", cwd=folder)
    return folder


def name_of_image(file):
    with tarfile.open(file) as archive:
        (manifest,) = json.load(archive.extractfile("index.json"))["manifests"]
    return manifest["annotations"]["org.opencontainers.image.ref.name"]


def unpack_image(architecture, folder):
    """Returns the root of the image."""
    file, layout = find(f"*-{architecture}.oci.tar"), folder / "layout"
    layout.mkdir(parents=True)
    run("tar", "-xf", file, cwd=layout)
    run("umoci", "raw", "unpack", f"--image={layout}:{name_of_image(file)}", folder / "root")
    return folder / "root"


def debian_system(name, release, *packages):
    """A minimal Debian, which stays in build/. Tests must not change it."""
    root = harness.REPOSITORY / "build" / "systems" / name
    wanted, complete = ",".join(sorted(packages)), root / "included"
    if not complete.exists() or complete.read_text() != wanted:
        shutil.rmtree(root, ignore_errors=True)
        root.mkdir(parents=True)
        # debootstrap's mounts end with its namespace, also after a failure.
        run("unshare", "--mount", "debootstrap", "--variant=minbase", release, root, timeout=1500)
        (root / "usr/sbin/policy-rc.d").write_text("#!/bin/sh\nexit 101\n")  # forbids the start of services
        (root / "usr/sbin/policy-rc.d").chmod(0o755)
        shutil.copy("/etc/hosts", root / "etc")
        run("chroot", root, "apt-get", "install", "-qq", "--no-install-recommends", *packages, timeout=1500,
            env={"PATH": "/usr/sbin:/usr/bin", "DEBIAN_FRONTEND": "noninteractive"})
        (root / "usr/sbin/policy-rc.d").unlink()
        (root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        complete.write_text(wanted)
    return root
