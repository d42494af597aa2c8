"""The library is a good guest in a process, and a holder learns of every loss. programs/guest.cc has the cases."""

import re

import pytest

import harness
import library_package
import secure_etcd
from clients.certificates import Authority
from library_package import run
from waiting import eventually

SOURCE = library_package.PROGRAMS / "guest.cc"
CASES = re.findall(r'\{"(\w+)", \1\}', SOURCE.read_text())


@pytest.fixture(scope="module")
def guest(tmp_path_factory):
    directory = tmp_path_factory.mktemp("guest")
    library_package.install(directory / "prefix")
    library_package.compile_program(directory / "prefix", SOURCE, directory / "guest")
    return directory / "guest"


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory):
    with harness.Cluster("witan", 1, tmp_path_factory.mktemp("server")) as cluster:
        yield cluster[0].endpoint


def expect_free(case, *flags):
    eventually(lambda: not run(harness.require_witan(), "get", "--prefix", f"/guest/{case}/", *flags))


@pytest.mark.parametrize("case", CASES)
def test_program_ends_normally_and_leaves_no_lock(guest, endpoint, case):
    run(guest, f" {endpoint} , {endpoint}", case, timeout=60)
    expect_free(case, "--endpoints", endpoint)


def expect_exits_with_tls(guest, address, files, user):
    flags = [word for pair in zip(("--cacert", "--cert", "--key"), files, strict=True) for word in pair]
    for case in ("global_holder", "exit_with_locals", "callback_holds_client", "exit_in_callback"):
        run(guest, address, case, *files, user, timeout=60)
        expect_free(case, "--endpoints", address, *flags, "--user", user)


def test_program_with_tls_leaves_no_lock(guest, tmp_path):
    with secure_etcd.running(tmp_path) as server:
        expect_exits_with_tls(guest, server.address, (server.certificate, server.certificate, server.key), server.user)


def test_program_with_tls_and_a_password_leaves_no_lock_on_witan(guest, make_cluster, tmp_path):
    authority = Authority(tmp_path / "certs")
    address = "https://" + make_cluster(1, "witan", extra=(*authority.server_flags(), "--bcrypt-cost=4"))[0].endpoint
    (tmp_path / "password").write_text("secret")
    for words in (["user", "add", "root", "--password-file", tmp_path / "password"], ["enable"]):
        run(harness.require_witan(), "auth", *words, "--endpoints", address, *authority.client_flags("alice"))
    files = (authority.ca, authority.cert("alice"), authority.key("alice"))
    expect_exits_with_tls(guest, address, files, "root:secret")
