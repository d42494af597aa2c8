"""Watches and services of the C++ library, against Witan and against Debian's etcd."""

import json

import pytest

import harness
import library_package
from library_package import PROGRAMS, run


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    directory = tmp_path_factory.mktemp("views")
    library_package.install(directory)
    library_package.compile_program(directory, PROGRAMS / "views.cc", directory / "views")
    return str(directory / "views")


@pytest.fixture(params=["subject", "reference"])
def server(request):
    return request.getfixturevalue(request.param)[0]


def ctl(server, *arguments, stdin=""):
    """Returns the revision after the command."""
    done = harness.etcdctl(server.endpoint, "-w", "json", *arguments, stdin=stdin)
    assert done.code == 0, done.err
    return json.loads(done.out)["header"]["revision"]


def compact(server, revision):
    done = harness.etcdctl(server.endpoint, "compact", "--physical", str(revision))
    assert done.code == 0, done.err


def test_watch_from_now_delivers_the_next_write_of_its_client(program, server):
    assert run(program, server.endpoint, "now") == "60\n"


def test_watch_starts_at_an_own_put_that_was_compacted(program, server):
    with harness.RunningProcess([program, server.endpoint, "own"]) as process:
        compact(server, process.read(1, 30)[0])
        process.process.stdin.close()
        assert process.read(1, 30) == ["/own put;"]


def test_deletion_at_the_revision_of_a_compaction_is_never_skipped(program, server):
    ctl(server, "put", "/moved/a", "1")
    revision = ctl(server, "txn", stdin="\ndel /moved/a\nput /moved/b 1\n\n\n")
    compact(server, revision)
    seen = run(program, server.endpoint, "watch", "/moved/", revision)
    if server.kind == "etcd":
        assert "may have dropped the deletions" in seen
    else:
        assert seen == "/moved/a deleted;/moved/b put;\n"


def test_replaced_registration_leaves_its_successor_alone(program, server):
    assert run(program, server.endpoint, "replace") == "a later registration has replaced the instance web-80\nnew\n"
