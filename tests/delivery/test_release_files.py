"""The archive, the image and the wheel, each in a root that has nothing else, as a user without a name."""

import json
import re
import shutil
import ssl
import zipfile

import pytest

import consul_server
import install
import release_archive
import release_files
from clients import certificates, mixed_load
from clients.commands import witan
from foreign import conda_forge, object_store
from library_package import run
from scenes.bundled_crypto import old_key_store, write_with_a_password
from scenes.probed_servers import checks
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.packaged]

# Runs a program in a read-only root, in which only the test's folder can be written.
ENTER = """#!/usr/bin/env -S unshare --mount /bin/sh -e
chown -R 54321 {folder} 2> /dev/null || true
mount --bind -o ro {root} {root}
cd {root}
mount -t proc none proc
mount --rbind /dev dev
mount -t tmpfs none tmp
mkdir -p .{folder}
mount --bind {folder} .{folder}
exec /usr/sbin/chroot --userspec=54321:54321 . '{program}' "$@"
"""
PREFIX = "opt/with space"


def old_glibc(root):
    system = conda_forge.installed("sysroot_linux-64", "2.34") / "x86_64-conda-linux-gnu/sysroot"
    shutil.copytree(system / "lib64", root / "lib64")
    assert "version 2.34" in run("chroot", root, "/lib64/libc.so.6")
    return root


def entering(root, program, folder):
    for name in ("proc", "dev", "tmp"):
        (root / name).mkdir(exist_ok=True)
    script = folder / "enter"
    script.write_text(ENTER.format(root=root, program=program, folder=folder))
    script.chmod(0o755)
    return script


@pytest.fixture(scope="module", params=["glibc 2.34", "Debian 13", "image"])
def system(request, tmp_path_factory):
    """A root, and the path of the program in it."""
    root = tmp_path_factory.mktemp("system") / "root"
    if request.param == "image":
        return release_files.unpack_image("amd64", root), "/usr/bin/witan"
    if request.param == "Debian 13":
        run("cp", "--archive", release_files.debian_system("trixie", "trixie", "ca-certificates"), root)
    else:
        old_glibc(root)
    release_files.unpack_archive("amd64", root / PREFIX)
    (root / "witan").symlink_to(f"{PREFIX}/bin/witan")
    return root, "/witan"


@pytest.fixture
def root(system, tmp_path, monkeypatch):
    """Makes the program in this root the program under test."""
    monkeypatch.setenv("WITAN_BIN", str(entering(*system, tmp_path)))
    for name in ("SSL_CERT_FILE", "SSL_CERT_DIR"):
        monkeypatch.delenv(name, raising=False)
    return system[0]


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    started = object_store.Store(tmp_path_factory.mktemp("store"))
    started.start()
    yield started
    started.kill()


def test_three_members_serve_all_apis_through_a_restart(root, tmp_path):
    with consul_server.cluster(3, tmp_path) as cluster, mixed_load.running(cluster.servers):
        cluster[0].kill()
        cluster[0].start().wait_ready()


def test_passwords_and_old_key_stores_work(root, tmp_path, make_cluster):
    made = certificates.Authority(tmp_path / "certs")
    write_with_a_password(make_cluster(1, extra=old_key_store(made, tmp_path)), made)


@pytest.mark.parametrize("place", ["etc/ssl/certs/ca-certificates.crt", "etc/pki/tls/certs/ca-bundle.crt",
                                   "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "etc/ssl/ca-bundle.pem"])
def test_authorities_of_the_system_secure_clients_and_buckets(root, place, store, tmp_path, make_cluster, stack):
    made = certificates.Authority(tmp_path / "certs")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(made.cert("n1"), made.key("n1"))
    bucket = stack.enter_context(object_store.relay(store, lambda *_: None, tls))
    server = make_cluster(1, extra=made.server_flags(client_certificates=False))
    options = {"endpoints": f"https://{server.endpoints}",
               "env": object_store.variables(bucket, AWS_ENDPOINT_URL=f"https://{bucket}")}
    backup = ("backup", f"s3://backups/{tmp_path.name}.db")
    (root / "etc/ssl/certs/ca-certificates.crt").unlink(missing_ok=True)
    assert "certificate" in witan(*backup, code=1, **options)
    (root / place).parent.mkdir(parents=True, exist_ok=True)
    (root / place).write_text((made.directory / "ca.pem").read_text())
    stack.callback((root / place).unlink)
    witan(*backup, **options)
    assert store.call("GET", f"/backups/{tmp_path.name}.db", "-f", "-o", "/dev/null") is not None


def test_server_runs_scripts_after_its_folder_is_deleted(tmp_path, monkeypatch):
    folder = release_files.unpack_archive("amd64", tmp_path / "old")
    monkeypatch.setenv("WITAN_BIN", str(folder / "bin/witan"))
    file = tmp_path / "checks.json"
    file.write_text(json.dumps({"check": {"name": "c", "args": ["test", "-e", str(file)], "interval": "1s"}}))
    with consul_server.cluster(1, tmp_path, "--consul-definitions", str(file)) as (member,):
        eventually(lambda: checks(member).get("c", {}).get("Status") == "passing")
        shutil.rmtree(folder)
        file.unlink()
        eventually(lambda: checks(member)["c"]["Status"] == "warning")


def test_library_path_of_the_user_replaces_no_library_of_the_archive(tmp_path):
    folder = release_files.unpack_archive("amd64", tmp_path / "archive")
    for library in folder.glob("lib/witan/*.so*"):
        (tmp_path / library.name).write_text("of another program")
    assert "feature level" in run("env", f"LD_LIBRARY_PATH={tmp_path}", folder / "bin/witan", "--version")


def test_archive_has_the_newer_openssl_which_reads_only_folders_of_the_system(tmp_path):
    """A folder of the build could belong to anybody on the user's machine, and OpenSSL trusts what it finds there."""
    library = release_files.unpack_archive("amd64", tmp_path) / "lib/witan/libcrypto.so.3"
    assert b"OpenSSL 3.5." in library.read_bytes()
    folders = dict(re.findall(rb'(OPENSSL|ENGINES|MODULES)DIR: "([^"]+)"', library.read_bytes()))
    assert folders.pop(b"OPENSSL") == b"/usr/lib/ssl"
    assert [folder.startswith(b"/usr/lib/") for folder in folders.values()] == [True, True]


def test_script_of_zookeeper_serves_a_user_without_a_name(tmp_path):
    script = release_files.unpack_archive("amd64", tmp_path / "archive") / "libexec/witan/zkServer.sh"
    (tmp_path / "zoo.cfg").write_text(f"dataDir={tmp_path}\n")
    nameless = ("unshare", "--user", "--map-user=54321", "env", "--unset=USER")
    assert "no zookeeper to stop" in run(*nameless, script, "--config", tmp_path, "stop")


def test_checksums_and_the_sbom_cover_the_files(tmp_path):
    folder = release_files.find("SHA256SUMS").parent
    assert run("sha256sum", "--check", "SHA256SUMS", cwd=folder).count(": OK") == len(list(folder.iterdir())) - 1
    documents = release_files.unpack_archive("amd64", tmp_path) / "share/doc/witan"
    assert (documents / "sbom.cdx.json").read_text() == release_files.find("*-amd64.cdx.json").read_text()
    names = {one["name"] for one in json.loads((documents / "sbom.cdx.json").read_text())["components"]}
    assert {"libstdcxx", "libgcc", "libxcrypt", "openssl", "node-react", "libcli11-dev"} <= names
    assert "libc6" not in names
    for library in (tmp_path / "lib/witan").glob("lib*"):
        if not re.match(r"libstdc|libgcc|libcrypto?\.|libssl\.", library.name):
            assert run("dpkg-query", "--search", f"*-gnu/{library.name}").partition(":")[0] in names
    assert [name for name in names if not list((documents / "licenses" / name).iterdir())] == []


def test_archive_has_the_site_of_the_manual_and_the_man_pages(tmp_path):
    shared = release_files.unpack_archive("amd64", tmp_path) / "share"
    site = shared / "doc/witan/manual"
    assert (site / "index.html").is_file() and (site / "docs/operate/production.html").is_file()
    assert list(site.glob("searchindex*.js"))
    assert (shared / "man/man1/witan.1").is_file()


def test_image_is_small_and_has_no_other_program(tmp_path):
    assert release_files.find("*-amd64.oci.tar").stat().st_size <= 25_000_000
    root = release_files.unpack_image("amd64", tmp_path)
    assert list(root.glob("**/*bin/*")) == [root / "usr/bin/witan"]
    assert len(ssl.create_default_context(cafile=root / "etc/ssl/certs/ca-certificates.crt").get_ca_certs()) > 100
    assert (root / "usr/share/zoneinfo/Europe/Berlin").exists()
    assert (root / "var/lib/witan").stat().st_mode & 0o7777 == 0o1777


def test_wheel_serves_on_old_glibc_and_asks_for_no_later_cpp_runtime(tmp_path, tmp_path_factory):
    version = "3.15"
    root = old_glibc(tmp_path_factory.mktemp("system") / "root")
    wheel = release_files.find("*abi3-*manylinux_2_34*.whl")
    python = conda_forge.installed("python", version, conda_forge.BUILD / "systems")  # build/python is the wheel's
    shutil.copytree(python, root / "usr", symlinks=True)
    shutil.copy(conda_forge.installed("libstdcxx", "16.2") / "lib/libstdc++.so.6", root / "lib64")
    shutil.copy(root / "usr/lib/libgcc_s.so.1", root / "lib64")
    shutil.copy(root / "usr/lib/libz.so.1", root / "lib64")
    run(root / "usr/bin/python3", "-m", "pip", "install", "--no-index", wheel)
    with zipfile.ZipFile(wheel) as files:
        in_process = [name for name in files.namelist() if ".so" in name and not name.startswith("witan_command/")]
    for name in in_process:
        versions = run("readelf", "-V", root / f"usr/lib/python{version}/site-packages" / name)
        assert not re.search(r"GLIBCXX_3\.4\.3\d", versions), name
    program = """import witan, witan.testing
with witan.testing.Server() as server, witan.Client(server.endpoint) as client, client.session() as session:
    with session.lock("/lock"):
        client.put("/key", b"value")
    print(client.get("/key").value)"""
    assert run(entering(root, "/usr/bin/python3", tmp_path), "-c", program, env={}) == "b'value'\n"


def test_missing_tool_is_named_and_the_other_packages_are_made(tmp_path, monkeypatch):
    monkeypatch.setattr(release_archive, "PROGRAMS", ("absent-tool",))
    assert "need absent-tool" in install.write_packages(tmp_path, "1", ["amd64"])
    assert sorted(file.suffix for file in tmp_path.iterdir()) == ["", ".deb", ".deb", ".deb", ".whl"]
