"""`witan archive`, and `witan restore` of its directory."""

import concurrent.futures
import contextlib
import json
import random
import shutil
import threading
import time

import grpc
import pytest

import client
import consul_server
import harness
from clients.commands import witan
from clusters import lasting_faults
from scenes import access
from waiting import eventually, wait_for


@pytest.fixture
def member(tmp_path):
    with consul_server.cluster(1, tmp_path) as cluster:
        yield cluster[0]


def archiver(directory, endpoints, *flags):
    words = ["archive", str(directory), "--endpoints", endpoints, "--interval", "100ms", *flags]
    return harness.RunningProcess([harness.require_witan(), *words], interactive=False)


def dry_run(directory, *flags):
    return json.loads(witan("restore", directory, "--dry-run", "--json", *flags))


def put(server, key, value="v"):
    return json.loads(witan("put", key, value, "--json", endpoints=server.endpoint))["revision"]


@contextlib.contextmanager
def restored(archive, *flags):
    """Yields a client of the new cluster."""
    cluster = harness.Cluster("witan", 1, archive.parent / "restored")
    for server in cluster.servers:
        witan("restore", archive, "--end-sessions=false", *flags, "--", *server.argv()[1:])
    with cluster, client.Client(cluster[0].endpoint) as etcd:
        yield etcd
    shutil.rmtree(cluster.directory, ignore_errors=True)


def test_three_members_are_restored_to_a_time_with_a_higher_revision(make_recommended):
    cluster = make_recommended(3)
    shop, keeper = cluster.grant("shop", "--write", "/shop/"), cluster.grant("archiver", "--backup")
    archive = keeper.folder / "archive"
    running = keeper.running("witan", "archive", archive, "--interval", "100ms")
    wait_for(running, "full backup")
    assert "another process" in keeper.witan("archive", archive, code=1)
    for value in "123":
        shop.witan("put", "/shop/k", value)
    eventually(lambda: "the newest backup is" in cluster.operator.witan("status", code=None))
    assert running.interrupt() == 0
    assert {file.stat().st_mode & 0o077 for file in archive.iterdir()} == {0}
    second = json.loads(shop.witan("history", "/shop/k", "--json").splitlines()[1])
    for member in cluster.members:
        member.wipe()
    cluster.start(f"--restore-from {archive} --restore-to '{second['time']}' --hold-writes 100ms")
    assert shop.witan("get", "/shop/k") == "2"
    assert json.loads(shop.retry("witan put /shop/k 4 --json"))["revision"] > 1_000_000_000
    assert "nearest targets" in witan("restore", archive, "--to", "2001-01-01 00:00", "--dry-run", code=1)


def test_restore_to_an_earlier_moment_keeps_revocations_unless_asked(make_recommended):
    cluster = make_recommended()
    operator, (member,) = cluster.operator, cluster.members
    former, renewed = (cluster.grant(name, "--read", "/shop/") for name in ("former", "renewed"))
    archive = operator.folder / "archive"
    operator.witan("archive", archive, "--once")
    moment = json.loads(operator.witan("put", "/shop/k", "good", "--json"))["revision"]
    operator.witan("put", "/shop/k", "mistake")
    operator.witan("archive", archive, "--once")
    shorter = shutil.copytree(archive, operator.folder / "shorter")
    operator.witan("grant", "former", "--revoke")
    operator.witan("grant", "renewed", "--revoke")
    again = cluster.grant("renewed", "--read", "/shop/", host="again")
    operator.witan("archive", archive, "--once")

    for flags, works in (("", [False, False, True]), ("--restore-old-credentials true", [True, True, False])):
        member.wipe()
        cluster.start(f"--restore-from {archive} --restore-to {moment} --hold-writes 100ms {flags}")
        assert [app.witan("get", "/shop/k", code=None) == "good" for app in (former, renewed, again)] == works

    # Members whose copies differ in their revocations must not form one cluster.
    ids = [json.loads(witan("restore", source, "--to", moment, "--data-dir", operator.folder / f"data{number}",
                            "--json"))["cluster_id"] for number, source in enumerate((archive, archive, shorter))]
    assert ids[0] == ids[1] != ids[2]
    max(archive.glob("*.entries")).write_bytes(b"damaged")
    assert "repeat the revocations" in dry_run(archive, "--to", moment)["warnings"][-1]


@pytest.mark.long
def test_entries_cross_a_narrow_link(make_recommended):
    cluster = make_recommended()
    keeper = cluster.grant("archiver", "--backup")
    keeper.start("witan archive archive")
    keeper.logs("full backup")
    cluster.network.narrow(keeper, "512kbit")  # one page then takes longer than a call's timeout, and than a lease
    cluster.operator.run("head -c 900k /dev/urandom | witan put /large - && witan put /last 1")
    eventually(lambda: keeper.witan("get", "/last", "--from", "archive", code=None) == "1", 90, pause_s=1)


@pytest.mark.accept
@pytest.mark.variants
def test_archiver_whose_disk_hangs_is_reported(make_recommended):
    cluster = make_recommended()
    keeper = cluster.grant("archiver", "--backup")
    lasting_faults.prepare_disk(keeper)
    keeper.start("witan archive archive")
    keeper.logs("full backup")
    with lasting_faults.hanging_disk(keeper):
        cluster.operator.witan("put", "/a", "1")
        eventually(lambda: "archives that fall behind: 1" in cluster.operator.witan("status"), 120, pause_s=2)
        assert "check the archive's disk" in keeper.log()
    eventually(lambda: "fall behind" not in cluster.operator.witan("status"), 30, pause_s=1)


def test_wrong_keys_damage_and_foreign_directories_change_nothing(member, tmp_path):
    archive, data = tmp_path / "archive", tmp_path / "data"
    right, wrong = (["--key-file", tmp_path / name] for name in ("right", "wrong"))
    for _, file in (right, wrong):
        witan("key", file)
    for key in "ab":
        put(member, key)
        witan("archive", archive, "--once", *right, endpoints=member.endpoint)
    (archive / "notes.txt").write_text("a file of another tool")
    files = sorted(archive.iterdir())
    for flags, text in (([], "--key-file"), (wrong, "another key")):
        assert text in witan("archive", archive, *flags, endpoints=member.endpoint, code=1)
        assert text in witan("restore", archive, *flags, "--data-dir", data, code=1)
    assert "is no archive" in witan("restore", member.data_dir, "--data-dir", data, code=1)
    assert "all files are whole" in witan("archive", archive, "--verify", *right)
    newest = max(archive.glob("*.entries"))
    newest.write_bytes(newest.read_bytes()[:-1])
    assert newest.name in witan("archive", archive, "--verify", *right, code=3)
    assert "nearest targets for --to: revision 2 " in witan("restore", archive, *right, "--data-dir", data, code=1)
    assert not data.exists() and files == sorted(archive.iterdir())


def test_a_full_disk_delays_the_archive_without_a_loss(member, small_disk):
    disk, resize = small_disk
    resize(1)
    archive = disk / "archive"
    with archiver(archive, member.endpoint) as running:
        wait_for(running, "full backup")
        with client.Client(member.endpoint) as etcd:
            revision = etcd.put(b"k", random.Random(1).randbytes(1 << 20)).header.revision
        assert "entries.part" in wait_for(running, "falls behind")
        assert dry_run(archive)["revision"] < revision
        resize(10)
        wait_for(running, "caught up")
    assert dry_run(archive)["revision"] == revision


def test_an_archiver_that_stops_after_its_cluster_reports_no_success(member, tmp_path):
    with archiver(tmp_path / "archive", member.endpoint, "--timeout", "500ms") as running:
        wait_for(running, "verified a full backup")
        member.kill()
        assert running.interrupt() == 1
        wait_for(running, "may lack the last changes")
    assert "--keep has no effect with --verify" in witan("archive", tmp_path, "--verify", "--keep", "1h", code=1)


def test_an_empty_cluster_at_the_same_address_deletes_nothing(member, tmp_path):
    archive = tmp_path / "archive"
    put(member, "precious")
    witan("archive", archive, "--once", endpoints=member.endpoint)
    old = set(archive.glob("*-*"))
    member.kill()
    shutil.rmtree(member.data_dir)
    member.start().wait_ready()
    with archiver(archive, member.endpoint, "--keep", "1s", "--full-every", "1s") as running:
        wait_for(running, "full backup")
        first = min(set(archive.glob("*.full")) - old)
        eventually(lambda: put(member, "new") and not first.exists(), 60)
    assert old < set(archive.iterdir()) and len(dry_run(archive)["histories"]) == 2
    assert "the digests are equal" in witan("restore", archive, "--dry-run")
    assert "--history" in witan("restore", archive, "--data-dir", tmp_path / "data", code=1)
    with restored(archive, "--history", min(old).name[:16]) as etcd:
        assert etcd.value(b"precious") == b"v"


def test_the_archiver_outlasts_its_tokens_and_a_restore_names_revived_users(tmp_path):
    archive = tmp_path / "archive"
    with access.secured(tmp_path, "--auth-token-ttl=2") as callers:
        server, root = callers.server, ("--user", "root:" + access.password_of("root"))
        (tmp_path / "word").write_text("secret")
        witan("auth", "user", "add", "former", "--password-file", tmp_path / "word", *root, endpoints=server.endpoint)
        assert "denied" in witan("archive", archive, "--user", "former:secret", endpoints=server.endpoint, code=1)
        with archiver(archive, server.endpoint, *root, "--timeout", "2s") as running:
            wait_for(running, "full backup")
            server.kill()
            wait_for(running, "falls behind")
            server.start().wait_ready()
            wait_for(running, "caught up")
            revision = json.loads(witan("put", "k", "v", "--json", *root, endpoints=server.endpoint))["revision"]
            witan("auth", "user", "delete", "former", *root, endpoints=server.endpoint)
            assert running.interrupt() == 0
    assert "the deleted user former exists again" in dry_run(archive, "--to", revision, "--old-credentials")["warnings"]
    assert dry_run(archive, "--to", revision)["warnings"] == []
    assert dry_run(archive)["warnings"] == []


def write_until(stop, endpoint, seed):
    rng = random.Random(seed)
    while not stop.wait(0.05):
        with contextlib.suppress(grpc.RpcError), client.Client(endpoint, timeout_s=3) as etcd:
            lease = etcd.call("LeaseGrant", TTL=600).ID
            for _ in range(50):
                etcd.put(b"/k/%d" % rng.randrange(300), rng.randbytes(20), lease=rng.choice((0, lease)))
            etcd.delete(b"/k/%d" % rng.randrange(300))
            etcd.call("LeaseRevoke", ID=lease)


@pytest.mark.long
def test_random_revisions_are_restored_after_kills_under_load(tmp_path):
    archive, stop, rng = tmp_path / "archive", threading.Event(), random.Random(1)
    with consul_server.cluster(3, tmp_path, "--snapshot-entries=1000") as cluster:
        witan("archive", archive, "--once", endpoints=cluster.endpoints)
        with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
            stack.callback(stop.set)
            writers = [pool.submit(write_until, stop, each.endpoint, each.name) for each in cluster.servers]
            for _ in range(5):
                with archiver(archive, cluster.endpoints, "--full-every", "2s"):
                    time.sleep(rng.uniform(0.2, 1))
                    leader = consul_server.leader_of(cluster)
                    leader.kill()
                    leader.start().wait_ready()
                    time.sleep(rng.uniform(0, 1))
        assert [each.result() for each in writers] == [None] * 3
        witan("archive", archive, "--once", endpoints=cluster.endpoints)
        windows = json.loads(witan("archive", archive, "--verify", "--json"))["histories"][0]["covers"]
        revisions = [each for one in windows for each in range(one["first_revision"], one["last_revision"] + 1)]
        with client.Client(cluster[0].endpoint) as original:
            assert len(revisions) > original.get(b"k").header.revision / 2
            for revision in rng.sample(revisions, 20):
                with restored(archive, "--to", revision) as etcd:
                    assert etcd.prefix(b"/k/").kvs == original.prefix(b"/k/", revision=revision).kvs, revision
