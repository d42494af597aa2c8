"""The release archive, and the OCI image with the same files."""

import gzip
import hashlib
import json
import platform
import re
import shutil
import subprocess
import tarfile
import tempfile
from pathlib import Path

import components
import manual_site
import project
from bundle import Bundle, patchelf
from project import ROOT, output_of

DOCUMENTS = "share/doc/witan"
PROGRAMS = ("micromamba", "clang++-22", "ld.lld-22", "llvm-profdata-22", "llvm-strip-22", "readelf",
            "libdeflate-gzip")
# The variables let deploy/statefulset.yaml run this image, too. Kubernetes checks runAsNonRoot only for a number.
IMAGE_SETTINGS = ("entrypoint=/usr/bin/witan", "cmd=--help", "user=10001:10001", "workingdir=/var/lib/witan",
                  "env=PATH=/usr/bin:/usr/libexec/witan", "env=ETCD_DATA_DIR=/var/lib/witan/data")
WRITABLE = ("tmp", "var/lib/witan")  # in the image, for any user; a new volume of Docker inherits the mode


def missing_tools() -> list[str]:
    """Names what this machine lacks for the archive."""
    system = platform.freedesktop_os_release()
    if (system["ID"], system.get("VERSION_ID"), platform.machine()) != ("debian", "12", "x86_64"):
        return ["Debian 12 on amd64, whose libraries run on glibc 2.34"]
    missing = [name for name in PROGRAMS if not shutil.which(name)]
    if not list(Path("/usr/lib/clang/22/lib").glob("*/libclang_rt.profile*")):
        missing.append("libclang-rt-22-dev")
    return missing


def owned_by_root(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    """Keeps the builder's user and umask out of the files."""
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = "root"
    entry.mtime = int(entry.mtime)
    entry.mode = 0o1777 if entry.name in WRITABLE else 0o755 if entry.mode & 0o100 else 0o644
    return entry


def pack(folder: Path, file: Path) -> Path:
    """Writes the contents of the folder as a tar file, which is compressed if its name says so."""
    with tarfile.open(file, "w:gz" if file.suffix == ".gz" else "w") as archive:
        for child in sorted(folder.iterdir()):
            archive.add(child, child.name, filter=owned_by_root)
    return file


def install_program(bundle: Bundle, program: Path, prefix: Path) -> None:
    """The completions and the links are the same for all architectures, so the ordinary build provides them."""
    output_of("cmake", "--install", project.build_dir("release"), "--component", "server", "--prefix", prefix)
    bundle.copy(program, prefix / "bin/witan", prefix / "lib/witan")


def write_archive(bundle: Bundle, program: Path, version: str, folder: Path) -> None:
    """Writes the archive into `folder`, and a copy of its SBOM."""
    name = f"witan-{version}-linux-{bundle.architecture}"
    with tempfile.TemporaryDirectory() as staging:
        prefix = Path(staging, name)
        install_program(bundle, program, prefix)
        shutil.copytree(ROOT / "docs", prefix / DOCUMENTS / "docs")
        for page in ROOT.glob("*.md"):
            shutil.copy(page, prefix / DOCUMENTS)
        manual_site.build(prefix / DOCUMENTS / "manual")
        for part in ("chart", "monitoring"):
            shutil.copytree(ROOT / "deploy" / part, prefix / "share/witan" / part)
        components.describe(prefix / DOCUMENTS, version, bundle.used)
        shutil.copy(prefix / DOCUMENTS / "sbom.cdx.json", folder / f"{name}.cdx.json")
        pack(Path(staging), folder / f"{name}.tar.gz")


def add_system_files(bundle: Bundle, root: Path) -> set[components.Component]:
    """Adds to an image what the archive expects from its machine. Returns the packages of these files."""
    loader = bundle.system / patchelf("--print-interpreter", root / "usr/bin/witan").strip().lstrip("/")
    for file in (loader, *bundle.glibc):
        copy = root / file.relative_to(bundle.system)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, copy)
    for name in (*WRITABLE, "etc/ssl/certs"):
        (root / name).mkdir(parents=True)
    authorities = sorted(bundle.system.glob("usr/share/ca-certificates/mozilla/*.crt"))
    (root / "etc/ssl/certs/ca-certificates.crt").write_text("\n".join(file.read_text() for file in authorities))
    (root / "etc/passwd").write_text("witan:x:10001:10001::/var/lib/witan:\n")  # else containerd takes the group 0
    (root / "etc/nsswitch.conf").write_text("hosts: files dns\n")
    shutil.copytree(bundle.system / "usr/share/zoneinfo", root / "usr/share/zoneinfo", symlinks=True,
                    ignore=shutil.ignore_patterns("posix", "right"))
    return {bundle.packages[name] for name in ("libc6", "ca-certificates", "tzdata")}


def shrink_layer(layout: Path) -> None:
    """Compresses the one layer of an OCI layout again, because umoci has only a quick level of gzip.

    The index names the manifest by its digest, and the manifest names the layer. So both change too.
    """
    def path_of(digest: str) -> Path:
        return layout / "blobs" / digest.replace(":", "/")

    def store(blob: bytes) -> dict[str, str | int]:
        digest = f"sha256:{hashlib.sha256(blob).hexdigest()}"
        path_of(digest).write_bytes(blob)
        return {"digest": digest, "size": len(blob)}

    index = json.loads((layout / "index.json").read_text())
    (image,) = index["manifests"]
    manifest = json.loads(path_of(image["digest"]).read_text())
    (layer,) = manifest["layers"]
    files = gzip.decompress(path_of(layer["digest"]).read_bytes())
    layer.update(store(subprocess.check_output(["libdeflate-gzip", "-12"], input=files)))  # 4 % below gzip -9
    image.update(store(json.dumps(manifest).encode()))
    (layout / "index.json").write_text(json.dumps(index))


def pack_image(root: Path, name: str, settings: list[str], file: Path) -> None:
    """Writes an OCI archive with the folder `root` as its one layer. `settings` are flags of `umoci config`."""
    with tempfile.TemporaryDirectory() as staging:
        layout = Path(staging, "layout")
        image = f"--image={layout}:{name}"
        output_of("umoci", "init", f"--layout={layout}")
        output_of("umoci", "new", image)
        output_of("umoci", "raw", "add-layer", image, pack(root, Path(staging, "layer.tar")))
        output_of("umoci", "config", image, *settings)
        shrink_layer(layout)
        output_of("umoci", "gc", f"--layout={layout}")
        pack(layout, file)


def write_image(bundle: Bundle, program: Path, version: str, folder: Path) -> None:
    settings = [f"--architecture={bundle.architecture}", f"--config.label=org.opencontainers.image.version={version}",
                *(f"--config.{setting}" for setting in IMAGE_SETTINGS)]
    tag = "-".join(re.findall(r"\w+(?:\.\w+)*", version))  # a tag cannot have + or ~
    with tempfile.TemporaryDirectory() as staging:
        root = Path(staging)
        install_program(bundle, program, root / "usr")
        (root / "usr/libexec/witan/zkServer.sh").unlink()  # needs a shell
        shutil.rmtree(root / "usr/share/man")
        components.describe(root / "usr" / DOCUMENTS, version, bundle.used | add_system_files(bundle, root))
        file = folder / f"witan-{version}-linux-{bundle.architecture}.oci.tar"
        pack_image(root, f"localhost/witan:{tag}", settings, file)
