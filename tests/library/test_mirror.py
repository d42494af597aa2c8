"""`witan mirror` between real clusters, from Witan and from Debian's etcd."""

import json
import random
import shutil
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from kazoo.security import CREATOR_ALL_ACL

import client
import harness
from clients import mesh
from clients.mesh import run
from consul_server import call
from earlier import releases
from scenes import access
from waiting import eventually, wait_for

CHECKPOINT = b"/witan/mirrors/%2fa%2f*/checkpoint"


class Pair(mesh.Scene):
    def __init__(self, directory, source, destination):
        super().__init__(directory)
        self.servers = source, destination
        self.source, self.copy = (self.enter_context(client.Client(one.endpoint)) for one in self.servers)
        self.words = ("mirror", "/a/", "--endpoints", source.endpoint, "--to", destination.endpoint)

    def mirror(self, *flags):
        return self.start("mirror", harness.require_witan(), *self.words, *flags)

    def verify(self, *flags, code=0):
        return mesh.json_lines(run(*self.words, "--verify", "--json", *flags, code=code))[0]

    def conflicts(self, *flags, code=3):
        rows = mesh.json_lines(run(*self.words, "--conflicts", "--json", *flags, code=code))
        return [(row["state"], row["kind"], row["key"], row["value"]) for row in rows]

    def is_equal(self):
        return pairs_of(self.source) == pairs_of(self.copy)


def pairs_of(etcd, prefix=b"/a/"):
    return [(one.key, one.value) for one in etcd.call("Range", key=prefix, range_end=client.prefix_end(prefix)).kvs]


def put_all(etcd, pairs):
    return etcd.call("Txn", success=[{"request_put": {"key": key, "value": value}} for key, value in pairs])


@pytest.fixture
def pair(request, make_cluster, tmp_path):
    source = make_cluster(1, getattr(request, "param", "witan"))[0]
    with Pair(tmp_path, source, make_cluster(1, "witan")[0]) as made:
        yield made


from_both = pytest.mark.parametrize("pair", ["witan", "etcd"], indirect=True)


@from_both
def test_copy_passes_only_through_states_of_the_source_while_mirrors_die(pair):
    rng, states, state = random.Random(1), [{}], {}
    mirrors = [pair.mirror("--ttl", "2s").says("following")]
    mirrors.append(pair.mirror("--ttl", "2s").says("another mirror is active"))
    seen = []
    for step in range(300):
        if step == 100:
            harness.pause(mirrors[0].process)
        if step == 200:
            mirrors[1].says("continuing after revision")
            mirrors[0].resume()
            mirrors[0].says("another mirror is active")
            mirrors[1].kill()
        keys = [b"/a/%d" % number for number in rng.sample(range(8), 3)]
        if rng.random() < 0.2:
            pair.source.delete(keys[0])
            state.pop(keys[0], None)
        else:
            put_all(pair.source, [(key, b"%d" % step) for key in keys])
            state |= dict.fromkeys(keys, b"%d" % step)
        states.append(dict(state))
        seen.append(states.index(dict(pairs_of(pair.copy)), seen[-1] if seen else 0))
    eventually(pair.is_equal)
    assert "comparing" not in mirrors[1].output.text()


@from_both
def test_compaction_during_a_stop_leads_to_a_comparison_that_writes_only_differences(pair):
    for batch in range(10):
        put_all(pair.source, [(b"/a/%03d/%d" % (number, batch), b"\0\xff" * 50) for number in range(100)])
    pair.source.put(b"/a/large", b"x" * 1_400_000)
    pair.source.put(b"/b", b"other")
    assert mesh.json_lines(run(*pair.words, "--once", "--json"))[0]["changes"] == 1001
    assert pair.is_equal()
    pair.source.delete(b"/a/005/5")
    pair.source.put(b"/a/new")
    pair.source.call("Compact", revision=pair.source.put(b"/a/999").header.revision)
    printed = run(*pair.words, "--once")
    assert ("compacted" in printed, "wrote 3 changes" in printed) == (True, True), printed
    assert (pair.is_equal(), pair.copy.value(b"/b")) == (True, None)


def test_write_is_refused_after_another_mirror_has_changed_the_checkpoint(pair):
    mirror = pair.mirror().says("following")
    pair.source.put(b"/a/first")
    eventually(pair.is_equal)
    pair.copy.put(CHECKPOINT, b'{"version":1,"cluster":1,"prefix":"/b/","revision":1}')
    pair.source.put(b"/a/late")
    assert mirror.says("the leadership or the checkpoint has changed").wait_exit() == 1
    assert pair.copy.value(b"/a/late") is None


def test_write_is_refused_after_the_mirror_has_lost_its_key_in_the_election(pair):
    mirror = pair.mirror().says("following")
    ((key, _),) = pairs_of(pair.copy, b"/witan/mirrors/%2fa%2f*/election/")
    pair.copy.delete(key)
    pair.source.put(b"/a/late")
    mirror.says("the leadership or the checkpoint has changed")
    eventually(pair.is_equal)  # after a new election


def test_lag_rises_while_the_destination_is_down(pair):
    address = f"127.0.0.1:{pair.port()}"
    mirror = pair.mirror("--metrics-listen", address).says("following")

    def lag():
        return mesh.metric(call(address, "GET", "/metrics").text, "witan_mirror_lag_seconds")

    eventually(lambda: lag() < 1)
    pair.servers[1].kill()
    pair.source.put(b"/a/1")
    eventually(lambda: lag() > 2)
    pair.servers[1].start().wait_ready()
    eventually(lambda: (lag() or 9) < 1 and pair.is_equal())
    mirror.stop()
    assert mirror.process.returncode == 0


@pytest.mark.parametrize("kind", ["witan", *harness.in_long_run("etcd")])
def test_mirror_that_is_behind_copies_every_event(make_cluster, tmp_path, kind):
    """etcd reorders the transactions that the mirror sends at once."""
    with Pair(tmp_path, make_cluster(1, "witan")[0], make_cluster(1, kind)[0]) as pair, pair.copy.watch() as watch:
        pair.mirror().says("following")
        watch.create(b"/a/busy")
        assert watch.receive().created
        pair.servers[1].pause()
        expected = []
        for number in range(50):
            pair.source.put(b"/a/busy", b"%d" % number)
            pair.source.delete(b"/a/busy")
            expected += [b"%d" % number, b""]
        pair.servers[1].resume()
        assert [event.kv.value for event in watch.events(len(expected))] == expected
        assert pair.verify()["at_checkpoint"]


def test_foreign_keys_are_replaced_only_on_request(pair):
    pair.source.put(b"/a/1", b"source")
    pair.copy.put(b"/a/own", b"kept")
    assert "--overwrite" in run(*pair.words, code=1)
    run(*pair.words, "--once", "--to-prefix", "/dc1/")
    assert (pairs_of(pair.copy), pairs_of(pair.copy, b"/dc1/")) == ([(b"/a/own", b"kept")], [(b"/dc1/1", b"source")])
    assert "a copy of" in run("mirror", "/b/", *pair.words[2:], "--to-prefix", "/dc1/", code=1)
    run(*pair.words, "--once", "--overwrite")
    assert pair.is_equal()


@pytest.mark.parametrize("is_running", [False, True])
def test_source_that_has_lost_its_data_does_not_erase_the_copy(pair, tmp_path, is_running):
    for number in range(5):
        pair.source.put(b"/a/%d" % number)
    mirror, source = pair.mirror().says("following"), pair.servers[0]
    if not is_running:
        mirror.stop()
    source.stop()
    source.data_dir = tmp_path / "empty"
    source.start().wait_ready()
    if not is_running:
        mirror.start()
    assert mirror.says("has lost its data").wait_exit() == 1
    for _ in range(10):
        run("put", "/a/new", "1", "--endpoints", source.endpoint)
    assert "has lost its data" in run(*pair.words, code=1)
    assert len(pairs_of(pair.copy)) == 5
    run(*pair.words, "--once", "--overwrite")
    assert pairs_of(pair.copy) == [(b"/a/new", b"1")]


def test_mirror_refuses_to_copy_into_its_source_and_leaves_the_keys_of_witan(pair):
    own = pair.servers[0].endpoint
    assert "overlap" in run(*pair.words[:4], "--to", own, "--to-prefix", "/a/copy/", code=1)
    assert "/witan/" in run("mirror", "/witan/nodes/", *pair.words[2:], code=1)
    for key in (b"/witan/x", b"a", b"/a/1"):
        pair.source.put(key)
    run("mirror", "", *pair.words[2:], "--once")
    assert [key for key in (b"/witan/x", b"a", b"/a/1") if pair.copy.value(key) is not None] == [b"a", b"/a/1"]


def test_mirror_needs_exactly_the_documented_rights(make_recommended):
    source, copy = make_recommended(), make_recommended(name="west")
    source.operator.witan("put", "/a/1", "secret")
    reader, stranger = source.grant("reader", "--read=/a/"), source.grant("stranger", "--write=/b/")
    writer = copy.grant("writer", "--write=/a/", "--write=/witan/mirrors/")
    auditor = copy.grant("auditor", "--read=/a/", "--read=/witan/mirrors/")

    def words(user):
        return "mirror", "/a/", "--to-context", user.context

    assert "the source: etcdserver: permission denied" in stranger.witan(*words(writer), code=1)
    for user in (copy.grant("data", "--write=/a/"), copy.grant("checkpoint", "--write=/witan/mirrors/")):
        assert "the destination: etcdserver: permission denied" in reader.witan(*words(user), code=1)
    copy.operator.witan("grant", user.name, "--revoke")
    assert "authentication failed" in reader.witan(*words(user), code=1)
    mirror = reader.running("witan", *words(writer))
    wait_for(mirror, "cannot detect a loop")
    wait_for(mirror, "following")
    source.operator.witan("put", "/a/2", "later")
    eventually(lambda: auditor.witan("get", "--prefix", "/a/") == "/a/1\tsecret\n/a/2\tlater\n")
    assert "the copy equals" in reader.witan(*words(auditor), "--verify")
    source.operator.witan("auth", "user", "revoke", "reader", "reader")
    wait_for(mirror, "permission denied")
    source.operator.witan("put", "/a/3", "meanwhile")
    source.operator.witan("auth", "user", "grant", "reader", "reader")
    eventually(lambda: "/a/3" in auditor.witan("get", "--prefix", "/a/"))


def test_mirror_continues_after_a_full_quota(make_cluster, tmp_path):
    source, destination = make_cluster(1, "witan")[0], make_cluster(1, "witan", quota_bytes=4 << 20)[0]
    with Pair(tmp_path, source, destination) as pair:
        mirror = pair.mirror().says("following")
        for number in range(8):
            pair.source.put(b"/a/%d" % number, b"x" * 1_000_000)
        mirror.says("space exceeded").stop()
        assert "quota" in run(*pair.words, "--once", code=1)
        mirror.start()
        destination.stop()
        destination.options.quota_bytes = None
        destination.start().wait_ready()
        assert harness.etcdctl(destination.endpoint, "alarm", "disarm").code == 0
        eventually(pair.is_equal, 30)


def write_revisions(etcd, count):
    """Writes each key in a revision of its own. etcd 3.4 sends such a history at 1,000 revisions in 100 ms."""
    at_once = 500
    for first in range(0, count, at_once):
        puts = [etcd.begin("Put", key=b"/a/%d" % number) for number in range(first, min(first + at_once, count))]
        for put in puts:
            put.result()


@pytest.fixture
def fast_etcd_pair(make_cluster, tmp_path):
    source = make_cluster(1, "etcd", extra=("--unsafe-no-fsync",))[0]
    with Pair(tmp_path, source, make_cluster(1, "witan")[0]) as made:
        yield made


@pytest.mark.parametrize("count", [1500, pytest.param(25_000, marks=[pytest.mark.accept, pytest.mark.etcd])])
def test_once_ends_only_with_the_whole_history_of_an_old_etcd(fast_etcd_pair, count):
    pair = fast_etcd_pair
    pair.source.put(b"/a/0")
    run(*pair.words, "--once")
    write_revisions(pair.source, count)
    pair.source.put(b"/b")  # no event proves the last revision
    assert f"wrote {count} changes" in run(*pair.words, "--once")
    assert pair.is_equal()


@pytest.mark.accept
@pytest.mark.etcd
def test_running_mirror_copies_a_long_history_of_an_old_etcd(fast_etcd_pair):
    pair = fast_etcd_pair
    pair.source.put(b"/a/0")
    run(*pair.words, "--once")
    write_revisions(pair.source, 70_000)
    pair.mirror().says("continuing")
    found = pair.verify()
    assert (found["keys"], found["at_checkpoint"]) == (70_000, True)


@pytest.mark.parametrize("kind", ["witan", "etcd"])
def test_mirror_fits_the_destination_and_waits_for_a_key_that_cannot_fit(make_cluster, tmp_path, kind):
    destination = make_cluster(1, kind, max_request_bytes=20_000, extra=("--max-txn-ops=16",))[0]
    with Pair(tmp_path, make_cluster(1, "witan")[0], destination) as pair:
        put_all(pair.source, [(b"/a/%03d" % number, b"x" * 50 * number) for number in range(120)])
        run(*pair.words, "--once")
        assert pair.is_equal()
        pair.source.put(b"/a/large", b"x" * 1_000_000)
        pair.source.put(b"/a/later")
        assert '"/a/large"' in run(*pair.words, "--once", code=1)
        mirror = pair.mirror().says('"/a/large"')
        pair.source.delete(b"/a/large")
        mirror.says("up to date again")
        assert pair.is_equal()


def test_waiting_mirror_with_overwrite_does_not_erase_the_copy_of_a_lost_source(pair, tmp_path):
    for number in range(5):
        pair.source.put(b"/a/%d" % number)
    pair.copy.put(b"/a/foreign")
    mirrors = [pair.mirror("--overwrite").says("following"), pair.mirror("--overwrite").says("waiting")]
    source = pair.servers[0]
    source.stop()
    source.data_dir = tmp_path / "empty"
    source.start().wait_ready()
    assert [mirror.says("has lost its data").wait_exit() for mirror in mirrors] == [1, 1]
    assert len(pairs_of(pair.copy)) == 5


@from_both
def test_verify_names_the_differences_and_repairs_them_beside_a_running_mirror(pair):
    put_all(pair.source, [(b"/a/%d" % number, b"1") for number in range(100)])
    pair.mirror().says("following")
    assert "wrote 0 changes" in run(*pair.words, "--once")
    assert pair.verify()["equal"]
    pair.copy.delete(b"/a/1")
    put_all(pair.copy, [(b"/a/2", b"other"), (b"/a/x\x1b[2J\xff", b"")])
    found = pair.verify(code=3)
    assert [found[field] for field in ("equal", "keys", "missing", "different", "extra")] == [False, 100, 1, 1, 1]
    assert found["examples"][0] == {"kind": "missing", "key": "/a/1"}
    printed = run(*pair.words, "--verify", code=3)
    assert ("different  /a/2" in printed, "--repair" in printed, "\x1b" in printed) == (True, True, False)
    assert pair.verify("--repair")["repair"]["changes"] == 3
    assert pair.is_equal()
    pair.source.put(b"/a/later")
    eventually(pair.is_equal)


def test_limit_sets_the_number_of_listed_differences(pair):
    put_all(pair.source, [(b"/a/%d" % number, b"1") for number in range(30)])
    assert [len(pair.verify(*flags, code=3)["examples"]) for flags in ([], ["--limit=25"])] == [20, 25]
    assert "--verify" in run(*pair.words, "--limit=25", code=2)


def test_repair_replaces_no_foreign_keys(pair):
    pair.copy.put(b"/a/own")
    assert "--verify" in run(*pair.words, "--repair", code=2)
    assert "--repair" in run(*pair.words, "--verify", "--overwrite", code=2)
    assert "--overwrite" in run(*pair.words, "--verify", "--repair", code=1)
    assert "no mirror has written" in pair.verify(code=3)["obstacle"]
    printed = run(*pair.words, "--verify", code=3)
    assert ("1 extra" in printed, "--overwrite" in printed, "--repair" in printed) == (True, True, False)


@pytest.mark.long
def test_steps_of_the_manual_fail_over_and_back_twice(make_recommended):
    def step(name, code=0):
        return host.run(mesh.script_of_page("mirror.md", name), code)

    def put(cluster, key, value):
        cluster.operator.witan("put", f"/config/{key}", value)

    def keys(cluster):
        return cluster.operator.witan("get", "--prefix", "/config/", code=None)

    a, b = make_recommended(name="a"), make_recommended(name="b")
    (host,) = a.network.add("mirror")
    for cluster, name in ((a, "a"), (b, "b")):
        cluster.operator.run(mesh.script_of_page("mirror.md", f"as the operator of {name}"))
        shutil.copy(cluster.operator.folder / f"mirror-{name}.context", host.folder)
    assert "no mirror has written" in step("fail over", 1)
    for turn in ("first", "second"):
        mesh.start_from_page(host, "mirror.md", "the usual mirror")
        put(a, "x", turn)
        holder = a.operator.kazoo(timeout=4)
        holder.create("/config/lock", ephemeral=True)
        eventually(lambda: keys(b) == keys(a))
        assert "close a loop" in step("copy back", 1)
        harness.pause(host.process)
        for key in ("x", "stranded"):
            put(a, key, "never copied")
        a.network.cut(a.members[0])
        assert "have lost their locks" in step("fail over")
        assert "/config/lock" not in keys(b)
        put(b, "x", "after the failover")
        a.network.heal(a.members[0])
        host.process.send_signal(signal.SIGCONT)
        assert host.process.wait(60) == 1
        assert "was promoted" in step("the usual mirror", 1)
        assert "swap the source and the destination" in step("copy forward", 1)
        assert "extra      /config/stranded" in step("compare", 3)
        step("copy back")
        assert "/config/stranded\tnever copied" in step("list the conflicts", 3)
        step("drop the conflicts")
        put(b, "y", turn)
        assert "was not promoted" in step("copy forward", 1)
        step("switch back")
        assert "swap the source and the destination" in step("copy back", 1)
        step("copy forward")
        assert keys(a) == keys(b) == f"/config/x\tafter the failover\n/config/y\t{turn}\n"


@pytest.mark.long
@pytest.mark.parametrize("far, rate, count, size", [
    ("a", "256kbit", 1, "900k"),  # the value takes longer than the timeouts of the calls that wait behind it
    *(pytest.param(far, "1mbit", 30, "50k", marks=harness.VARIANT) for far in "ab")])
def test_backlog_crosses_a_narrow_link(make_recommended, far, rate, count, size):
    a, b = make_recommended(name="a"), make_recommended(name="b")
    a.operator.witan("put", "/config/first", "1")
    command = f"witan mirror /config/ --to-context {b.operator.context}"
    a.operator.run(command + " --once")
    a.operator.run(f"for n in $(seq {count}); do head -c {size} /dev/urandom | witan put /config/$n -; done")
    a.network.narrow({"a": a, "b": b}[far].members[0], rate)
    a.operator.witan("put", "/config/last", "1")
    a.operator.start(command)
    eventually(lambda: b.operator.witan("get", "/config/last", code=None), 90, pause_s=1)


def test_mirror_stops_at_a_change_that_an_acl_hides(make_recommended):
    a, b = make_recommended(name="a"), make_recommended(name="b").operator
    mirror, znodes = a.grant("mirror", "--read", "/shop/", "--read", "/witan/mirrors/"), a.operator.kazoo()
    znodes.create("/shop/limit", b"old", makepath=True)
    command = f"witan mirror /shop/ --to-context {b.context}"
    mirror.start(command)
    mirror.logs("following")
    znodes.set_acls("/shop/limit", CREATOR_ALL_ACL)
    znodes.set("/shop/limit", b"new")
    znodes.create("/shop/later", b"open")
    mirror.logs("a znode's ACL")
    mirror.stop()
    assert "a znode's ACL" in mirror.run(command, code=1)
    assert "/shop/later" not in b.witan("get", "--prefix", "/shop/")
    assert '"/shop/limit" has an ACL' in a.operator.run(command + " --once", code=3)
    assert b.witan("get", "/shop/limit") == "old"
    a.operator.run(command + " --once --drop-acls")
    assert (b.witan("get", "/shop/limit"), b.witan("get", "/shop/later")) == ("new", "open")


def test_promotion_names_the_places_that_need_more_than_keys_and_values(make_recommended):
    a, b = make_recommended(name="a").operator, make_recommended(name="b").operator
    a.run("witan task submit /plain/q x && echo 1 > limit && witan config push --create /plain/limit limit && "
          "witan put /plain/at-1800000000 x && "
          "witan task submit /tasks/q x --id load && witan task submit /tasks/q x --after load && "
          "witan consul kv put pg/leader a")
    a.kazoo().create("/znodes/jobs/j-", sequence=True, makepath=True)
    places = {"/plain/": None, "/tasks/": '"/tasks/q"', "/znodes/": '"/znodes/jobs/"', "/consul/": "Consul's entries"}
    for prefix, place in places.items():
        mirror = ("witan", "mirror", prefix, "--to-context", b.context)
        a.execute(*mirror, "--once")
        report = json.loads(a.execute(*mirror, "--promote", "--no-wait", "--json", code=3 if place else 0).stdout)
        assert [place in caution for caution in report.get("cautions", [])] == ([True] if place else [])


def test_copy_is_promoted_at_a_full_quota(make_cluster, tmp_path):
    with Pair(tmp_path, make_cluster(1, "witan")[0], make_cluster(1, "witan", quota_bytes=4 << 20)[0]) as pair:
        mirror = pair.mirror().says("following")
        for number in range(6):
            pair.source.put(b"/a/%d" % number, b"x" * 1_000_000)
        mirror.says("space exceeded")
        run(*pair.words, "--promote")
        assert mirror.says("was promoted").wait_exit() == 1


def test_demotion_from_a_copy_that_was_never_promoted_keeps_the_newer_writes(pair):
    pair.source.put(b"/a/1")
    run(*pair.words, "--once")
    pair.source.put(b"/a/newer", b"1")
    back = ("mirror", "/a/", "--endpoints", pair.servers[1].endpoint, "--to", pair.servers[0].endpoint)
    assert "was not promoted" in run(*back, "--demote", code=1)
    assert pair.source.value(b"/a/newer") == b"1"


def test_promotion_of_a_former_prefix_names_the_mirror_that_wrote_later(pair):
    narrow = ("mirror", "/a/x/", *pair.words[2:])
    pair.source.put(b"/a/x/1")
    run(*narrow, "--once")
    pair.source.put(b"/a/x/leader", lease=pair.source.call("LeaseGrant", TTL=600).ID)
    assert "have a lease in the source" in run(*pair.words, "--once", "--overwrite")
    for _ in range(2):
        assert 'a mirror of "/a/" may have written here later' in run(*narrow, "--promote", code=3)
    run(*pair.words, "--promote", "--no-wait")
    assert pairs_of(pair.copy) == [(b"/a/x/1", b"")]


def test_demotion_sets_aside_exactly_the_writes_that_the_source_never_copied(pair):
    back = ("mirror", "/a/", "--endpoints", pair.servers[1].endpoint, "--to", pair.servers[0].endpoint)
    pair.source.put(b"/a/1")
    run(*pair.words, "--once")
    run(*pair.words, "--promote")
    put_all(pair.copy, [(b"/a/1", b"copied"), (b"/a/2", b"copied")])
    assert "--conflicts" not in run(*back, "--demote")
    put_all(pair.copy, [(b"/a/1", b"late"), (b"/a/new", b"late")])
    pair.copy.put(b"/a/lock", b"holder", lease=pair.copy.call("LeaseGrant", TTL=600).ID)
    run(*back, "--promote")
    pair.source.put(b"/a/2", b"newer")
    assert mesh.json_lines(run(*pair.words, "--demote", "--json"))[0]["conflicts"] == 3
    assert pair.is_equal()
    assert "no copy of this prefix of this source" in run(
        "mirror", "/b/", *pair.words[2:], "--to-prefix=/a/", "--conflicts", "--apply", code=1)
    assert pair.conflicts("--apply") == [("set aside", "written", "/a/1", "late"),
                                         ("set aside", "leased", "/a/lock", "holder"),
                                         ("applied", "written", "/a/new", "late")]
    assert pair.source.value(b"/a/1") == b"copied"
    assert [row[0] for row in pair.conflicts("--apply", "--overwrite")] == ["applied", "set aside"]
    assert pairs_of(pair.source) == [(b"/a/1", b"late"), (b"/a/2", b"newer"), (b"/a/new", b"late")]
    run(*pair.words, "--promote")
    assert len(pair.conflicts("--apply", "--only=/a/lock", code=0)) == 1
    assert (pair.copy.value(b"/a/lock"), pair.source.value(b"/a/lock")) == (b"holder", None)
    assert "no such value" in run(*pair.words, "--conflicts", "--drop", code=1)


def test_write_to_a_copy_is_set_aside_and_reported_until_an_operator_resolves_it(make_recommended):
    a, b = make_recommended(name="a"), make_recommended(name="b")
    rights = ("--write", "/config/", "--write", "/witan/mirrors/")
    mirror, destination = a.grant("mirror-a", *rights), b.grant("mirror-b", *rights)
    command = f"witan mirror /config/ --to-context {destination.context}"
    a.operator.witan("put", "/config/x", "1")
    mirror.start(command)
    mirror.logs("following")
    b.operator.witan("put", "/config/x", "in the copy")
    a.operator.witan("put", "/config/x", "2")
    eventually(lambda: b.operator.witan("get", "/config/x") == "2")
    mirror.logs("set aside")
    assert "mirror_conflicts" in b.operator.witan("status", "--json", code=None)
    assert "/config/x\tin the copy" in mirror.run(command + " --conflicts", code=3)
    assert "may be newer" in mirror.run(command + " --conflicts --apply", code=3)
    mirror.run(command + " --conflicts --apply --overwrite")
    eventually(lambda: b.operator.witan("get", "/config/x") == "in the copy")
    assert "mirror_conflicts" not in b.operator.witan("status", "--json", code=None)


def test_promotion_raises_the_revision_above_the_source_and_ends_no_watch(make_recommended):
    b, a = make_recommended(name="b"), make_recommended(name="a")
    destination = b.grant("mirror", "--write=/app/", "--write=/witan/mirrors/")
    application = b.grant("app", "--write=/app/")
    command = f"witan mirror /app/ --to-context {destination.context}"
    source, copy = a.operator.etcd(), b.operator.etcd()
    source.put(b"/app/lock", lease=source.call("LeaseGrant", TTL=3).ID)
    source.put(b"/app/key")
    a.operator.run(command + " --once")
    for _ in range(40):
        last_token = source.put(b"/other").header.revision

    def raise_revision(caller, key):
        request = b"\n%c%s" % (len(key), key)
        return access.outcome(lambda: caller.etcd().channel.unary_unary("/witan.Mirrors/Promote")(request, timeout=30))

    checkpoint = b"/witan/mirrors/%2fapp%2f*/checkpoint"
    copy.put(b"/app/fake", b'{"promoted":true}')
    assert "not the checkpoint" in raise_revision(application, b"/app/fake")[1]
    assert "not the checkpoint" in raise_revision(destination, checkpoint)[1]

    znodes, states, changed = b.operator.kazoo(), [], threading.Event()
    znodes.add_listener(states.append)
    znodes.exists("/consul/late", watch=lambda event: event.type == "CREATED" and changed.set())
    index = b.operator.consul("GET", "/v1/kv/late").headers["X-Consul-Index"]
    with copy.watch() as watch, ThreadPoolExecutor() as pool:
        watch.create(b"/consul/late")
        assert watch.receive().created
        query = pool.submit(b.operator.consul, "GET", f"/v1/kv/late?index={index}&wait=25s")
        began = time.monotonic()
        a.operator.run(command + " --promote")
        assert time.monotonic() - began >= 3, "a client of the source may hold its lock for this long"
        assert copy.put(b"/consul/late", b"1").header.revision > last_token
        assert (watch.events(1)[0].kv.value, changed.wait(30), query.result().status) == (b"1", True, 200)
    assert states == []
    assert raise_revision(application, checkpoint) == access.DENIED


def test_promotion_waits_for_locks_whose_ttl_the_checkpoint_lacks(pair):
    pair.source.put(b"/a/lock", lease=pair.source.call("LeaseGrant", TTL=77).ID)
    run(*pair.words, "--once")

    def forget_the_ttl():
        checkpoint = json.loads(pair.copy.value(CHECKPOINT))
        assert checkpoint.pop("longest_ttl") == 77
        pair.copy.put(CHECKPOINT, json.dumps(checkpoint).encode())

    forget_the_ttl()
    run(*pair.words, "--once")  # asks the source again, although the lock has not changed
    forget_the_ttl()
    pair.mirror("--promote").says("waiting 300 s")


def test_promotion_waits_for_the_sessions_of_consul(make_recommended):
    a, b = make_recommended(name="a").operator, make_recommended(name="b").operator
    session = a.consul("PUT", "/v1/session/create", {"TTL": "40s"}).json["ID"]
    assert a.consul("PUT", f"/v1/kv/pg/leader?acquire={session}", b"a").json is True
    command = f"witan mirror /consul/pg/ --to-context {b.context}"
    a.run(command + " --once")
    a.start(command + " --promote")
    a.logs("waiting 80 s")


def test_promotion_on_etcd_says_that_fencing_tokens_may_fall(make_cluster, tmp_path):
    with Pair(tmp_path, make_cluster(1, "witan")[0], make_cluster(1, "etcd")[0]) as pair:
        pair.source.put(b"/a/1")
        run(*pair.words, "--once")
        pair.copy.put(b"/a/1", b"in the copy")
        pair.source.put(b"/a/1", b"2")
        run(*pair.words, "--once")
        assert pair.conflicts() == [("set aside", "written", "/a/1", "in the copy")]
        assert "cannot raise its revision" in run(*pair.words, "--promote", code=3)
        assert "was promoted" in run(*pair.words, "--once", code=1)


def test_promotion_fails_if_the_source_is_ahead_of_the_clock(pair):
    pair.copy.put(CHECKPOINT, b'{"version":1,"cluster":1,"prefix":"/a/","revision":%d,"knows_leases":true}' % 2**52)
    assert "ahead of the destination's clock" in run(*pair.words, "--promote", code=3)


def test_once_refuses_a_prefix_without_keys_unless_it_was_copied_before(pair):
    pair.copy.put(b"/a/own")
    for flags in ([], [], ["--overwrite"]):
        assert "no key with the prefix" in run(*pair.words, "--once", *flags, code=1)
    pair.source.put(b"/a/1")
    run(*pair.words, "--once", "--overwrite")
    pair.source.delete(b"/a/1")
    for _ in range(2):
        run(*pair.words, "--once")
    assert pairs_of(pair.copy) == []


@pytest.mark.parametrize("limit", ["--keys=200", "--bytes=3000"])
def test_overwrite_that_exceeds_a_quota_changes_nothing(pair, limit):
    for first in (100, 200, 300):
        put_all(pair.source, [(b"/a/%d" % number, b"value") for number in range(first, first + 100)])
    pair.copy.put(b"/a/0")
    run("quota", "set", "/a/", limit, "--endpoints", pair.servers[1].endpoint)
    assert 'the quota of "/a/" has room for' in run(*pair.words, "--overwrite", "--once", code=1)
    assert pairs_of(pair.copy) == [(b"/a/0", b"")]
    run("quota", "set", "/a/", "--keys=300", "--bytes=3300", "--endpoints", pair.servers[1].endpoint)
    run(*pair.words, "--overwrite", "--once")


def test_second_failover_in_the_middle_of_a_failback_keeps_its_writes(pair):
    pair.source.put(b"/a/1")
    back = ("mirror", "/a/", "--endpoints", pair.servers[1].endpoint, "--to", pair.servers[0].endpoint)
    for words, flag in ((pair.words, "--once"), (pair.words, "--promote"), (back, "--demote"), (back, "--promote"),
                        (pair.words, "--promote")):
        run(*words, flag)
    pair.copy.put(b"/a/newer", b"1")
    assert "either side" in run(*pair.words, "--demote", code=1)
    run(*back, "--demote", "--overwrite")
    assert pair.source.value(b"/a/newer") == b"1"


def test_second_failback_without_a_promotion_reports_the_extra_key(pair):
    back = ("mirror", "/a/", "--endpoints", pair.servers[1].endpoint, "--to", pair.servers[0].endpoint)
    pair.copy.put(b"/a/1")
    run(*back, "--once")
    run(*pair.words, "--once", "--overwrite")
    pair.source.put(b"/a/stranded")
    pair.copy.put(b"/a/2")
    assert 'other clients to the copy, such as "/a/stranded"' in run(*back, "--once", code=1)
    assert "1 extra" in run(*back, "--once", code=1)
    assert "--ttl has no effect" in run(*back, "--verify", "--ttl=5s", code=3)
    run(*back, "--verify", "--repair")
    assert pair.is_equal()


@pytest.mark.parametrize("kind", ["witan", "etcd"])
def test_overwrite_that_cannot_fit_deletes_nothing(make_cluster, tmp_path, kind):
    with Pair(tmp_path, make_cluster(1, "witan")[0], make_cluster(1, kind, max_request_bytes=20_000)[0]) as pair:
        pair.source.put(b"/a/large", b"x" * 30_000)
        run(*pair.words, "--once", code=1)
        pair.copy.put(b"/a/1")
        assert '"/a/large"' in run(*pair.words, "--overwrite", "--once", code=1)
        assert pairs_of(pair.copy) == [(b"/a/1", b"")]
        (promoted,) = mesh.json_lines(run(*pair.words, "--promote", "--json", code=3))
        assert (promoted["revision"], promoted["whole"]) == (0, False)
        pair.source.put(b"/a/large", b"x" * 19_000)
        assert "was promoted" in run(*pair.words, "--overwrite", "--once", code=1)
        run(*pair.words, "--demote", "--overwrite")
        assert pair.is_equal()


@pytest.mark.parametrize("release", releases.in_upgrade_run(releases.PREVIOUS))
def test_released_mirror_closes_no_loop_and_leaves_a_promoted_copy_alone(pair, release):
    running = pair.start("running", releases.program(release), *pair.words).says("following")
    back = ("mirror", "/a/", "--endpoints", pair.servers[1].endpoint, "--to", pair.servers[0].endpoint)
    assert "close a loop" in run(*back, code=1)
    run(*pair.words, "--promote", "--no-wait")
    pair.copy.put(b"/a/x", b"new")
    pair.source.put(b"/a/x", b"old")
    assert running.wait_exit() == 1
    for flags in (["--overwrite", "--once"], ["--verify", "--repair"]):
        assert pair.start(flags[0], releases.program(release), *pair.words, *flags).wait_exit() == 1
    assert pair.copy.value(b"/a/x") == b"new"
    run(*pair.words, "--demote", "--overwrite")
    running.start()
    pair.source.put(b"/a/later")
    eventually(pair.is_equal)


@pytest.mark.accept
@pytest.mark.released
def test_released_mirror_and_this_one_continue_each_others_copy(pair):
    pair.source.put(b"/a/first")
    run(*pair.words, "--once")
    released = pair.start("released", releases.program(releases.PREVIOUS), *pair.words).says("continuing")
    pair.source.put(b"/a/by the release")
    eventually(lambda: pair.copy.value(b"/a/by the release") is not None)
    released.stop()
    pair.source.put(b"/a/by this program")
    assert "comparing" not in run(*pair.words, "--once")
    assert pair.is_equal()
