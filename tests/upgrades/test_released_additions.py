"""The kinds of data that release edab25c has added open whole, and still work, also as later releases wrote them.

One secured state has quotas, auth methods, templated policies, sealed secrets of checks, strict placements, schedules
with a time zone, limits of queues, and deleted znodes with their ACLs. That state was recorded as data directories, as
a backup, as two archives, and as a file of `consul snapshot`.
"""

import http.server
import json
import shutil
import threading

import jwt
import pytest

import harness
import zk_client as zk
from clients import etcd_command
from clients.commands import run_witan, witan
from clusters import sites
from earlier import released_state as state
from earlier import releases
from earlier.released_installation import PARTS, Installation, token_of
from waiting import eventually

STORED_PORT = 27077  # of the peers and of the checks' target, at 127.0.0.71 to 127.0.0.77


@pytest.fixture
def own_network():
    """The data has fixed addresses, which two runs on one machine could not share."""
    with sites.alone():
        yield


@pytest.fixture
def installation(own_network, tmp_path):
    with releases.members(1, tmp_path, *state.FLAGS, "--bcrypt-cost=4") as (member,), Installation(member) as made:
        yield made


@pytest.fixture(params=["edab25c", *releases.in_upgrade_run("2863532")])
def release(request):
    return request.param


@pytest.fixture
def recorded(release):
    return json.loads((releases.FILES / f"{release}-additions.json").read_text())


@pytest.fixture
def unpack(release):
    return lambda kind, directory: releases.unpack(f"{release}-additions-{kind}", directory)


def check_logins(recorded, member, part):
    def log_in(team):
        claims = {"iss": "fixture", "aud": "consul", "nbf": 1, "exp": 7_000_000_000, "service": part, "teams": [team]}
        bearer = jwt.encode(claims, jwt.Key.load((member.directory / "jwt.key").read_text(), "EdDSA"), "EdDSA")
        return member.call("POST", "/v1/acl/login", {"AuthMethod": part, "BearerToken": bearer})

    def put(secret, path, body):
        return member.call("PUT", f"/v1/{path}", body, {"X-Consul-Token": secret}).status

    assert log_in("guests").status == 403
    secrets = (recorded["facts"][part]["secret"], log_in("ops").json["SecretID"])
    for name, status in ((part, 200), ("other", 403)):
        for secret in secrets:
            assert put(secret, f"kv/{name}/new", "1") == status
            assert put(secret, "agent/service/register", {"Name": name, "ID": f"{name}2"}) == status
        assert put(token_of(part), "catalog/register", {"Node": name, "Address": "127.0.0.8"}) == status


def check_probes_send_their_secrets():
    seen = set()

    class Target(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            seen.add((self.path, self.headers["X-Secret"], self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(200)
            self.end_headers()

    with http.server.HTTPServer(("127.0.0.77", STORED_PORT), Target) as target:
        threading.Thread(target=target.serve_forever, args=(0.02,), daemon=True).start()
        try:
            eventually(lambda: len(seen) >= len(PARTS), 60)
        finally:
            target.shutdown()
    assert seen == {(f"/{part}?key=in-the-query", "in the header", b"in the body") for part in PARTS}


def check_quotas(installation, part):
    assert installation.is_refused(f"put /{part}/q/größe/c x")
    installation.output(f"put /{part}/q/c x")
    assert installation.is_refused(f"put /{part}/q/d x")
    installation.output(f"put /{part}/gone/a x")


def check_tasks(installation, part):
    assert installation.is_refused(f"task submit /{part}/limited x")
    installation.start(f"task work /{part}/timed", "cat")
    eventually(lambda: any("often" in task["id"] for task in installation.rows(f"task list /{part}/timed")))


def check_strict_placement_waits_for_its_holder(installation, part):
    def status():
        return installation.rows(f"placement show /{part}/strict")[0]

    def primaries():
        return [each["participant"] for each in status()["partitions"][0]["replicas"] if each["state"] == "primary"]

    installation.start(f"placement join /{part}/strict --id b --storage other", "true")
    eventually(lambda: (now := status())["controller"] and now["partitions"][0].get("waiting"))
    installation.start(f"placement join /{part}/strict --id a --storage disk", "true")
    assert eventually(primaries) == ["a"]
    assert status()["partitions"][0]["epoch"] == 1


def check_undo_restores_the_acl(recorded, installation, part, *flags):
    installation.output(f"undo /{part}/undone --single --yes --to {recorded['facts'][part]['before']}", *flags)
    with zk.connect(installation.member.zookeeper_listen) as connection:
        connection.value(zk.auth("digest", b"root:fixture"))
        acls, _ = connection.value(zk.get_acl(f"/{part}/undone"))
    assert acls == [zk.Acl(31, "digest", zk.digest_id(state.USER))]


def check_opens_and_works(recorded, installation):
    installation.check_opens_with(recorded["dump"])
    for part in PARTS:
        check_logins(recorded, installation.member, part)
        for check in (check_quotas, check_tasks, check_strict_placement_waits_for_its_holder):
            check(installation, part)
    check_probes_send_their_secrets()


@pytest.mark.parametrize("kind", ["killed", *harness.in_variants_run("stopped"), *harness.in_long_run("backup")])
def test_released_additions_open_whole(recorded, unpack, installation, kind):
    member = installation.member
    unpack(kind, member.directory)
    if kind == "backup":
        witan("restore", member.directory / "backup.db", "--end-sessions=false", "--data-dir", member.data_dir)
    check_opens_and_works(recorded, installation)
    for part in PARTS:
        check_undo_restores_the_acl(recorded, installation, part)


@pytest.mark.parametrize("kind", ["encrypted", *harness.in_long_run("plain")])
def test_released_archive_restores_each_moment(recorded, unpack, installation, kind):
    member = installation.member
    unpack(kind, member.directory)
    key = ["--key-file", member.directory / "archive.key"] if kind == "encrypted" else []
    archive = [member.directory / kind, *key]
    witan("archive", *archive, "--verify")
    for revision, values in recorded["moments"].items():
        witan("restore", *archive, "--end-sessions=false", "--to", revision, "--data-dir", member.data_dir)
        member.run(None).wait_ready()
        assert {row["key"]: row["value"] for row in installation.rows("get /moments/ --prefix")} == values
        member.kill()
        shutil.rmtree(member.data_dir)
    witan("restore", *archive, "--end-sessions=false", "--data-dir", member.data_dir)
    check_opens_and_works(recorded, installation)
    check_undo_restores_the_acl(recorded, installation, "log", "--from", *archive)  # the archive begins after "snap"


def test_released_consul_snapshot_is_restored(recorded, unpack, installation):
    member = installation.member.run(None).wait_ready()
    unpack("consul", member.directory)
    installation.output("auth user add root", stdin="fixture")
    installation.output("auth enable")
    token, file = installation.output("auth login").strip(), member.directory / "consul.snap"
    witan("consul", "snapshot", "inspect", file)
    witan("consul", "snapshot", "restore", "-http-addr", member.consul_listen, "-token", token, file)
    installation.check_shows(recorded["consul"])
    for part in PARTS:
        check_logins(recorded, member, part)
    check_probes_send_their_secrets()


def test_released_snapshot_in_the_format_of_etcd_is_restored(recorded, unpack, tmp_path, stack):
    server = etcd_command.WitanAsEtcd("e", tmp_path)
    stack.callback(server.dispose)
    unpack("etcd", tmp_path)
    witan("restore", tmp_path / "etcd.db", "--end-sessions=false", "--", "etcd", *server.argv()[1:])
    server.start().wait_ready()
    keys = state.ctl(server, "get", "e/", "--prefix")["kvs"]
    lease = state.ctl(server, "lease", "timetolive", "--keys", f"{keys[-1]['lease']:x}")
    shown = {
        "keys": keys,
        "history": state.history(server, 2, keys[-1]["mod_revision"]),
        "lease": [lease["granted-ttl"], lease["keys"]],
        "quotas": json.loads(witan("quota", "list", "--json", endpoints=server.endpoint)),
    }
    assert state.without_new_fields(shown, recorded["etcd"]) == recorded["etcd"]


def stored_address(name):
    return f"127.0.0.7{name[1]}:{STORED_PORT}"


class StoredMember(harness.WitanServer):
    """A member at its recorded peer address. Its data is beside `directory`, in the folder with its name."""

    def argv(self):
        return [harness.require_witan(), "serve", "--name", self.name, "--data-dir", self.directory.parent / self.name,
                "--peer-listen", stored_address(self.name), "--etcd-listen", self.endpoint, "--zookeeper-listen=off",
                "--consul-listen=off", "--dns-listen=off", *self.options.extra]


@pytest.mark.long
def test_released_spare_replaces_the_voter_of_its_zone(unpack, own_network, tmp_path, stack):
    """The voter n3 does not start, so only the stored records say that its zone is c."""

    def start(name, *flags):
        member = StoredMember(name, tmp_path / f"{name}-output", harness.Options(extra=flags))
        stack.callback(member.dispose)
        return member.start()

    def voters():
        rows = run_witan("member", "list", "--json", endpoints=first.endpoint).stdout.splitlines()
        return {row["name"]: not row["learner"] for row in map(json.loads, rows)}

    unpack("spares", tmp_path)
    founders = "--initial-cluster=" + ",".join(f"{name}={stored_address(name)}" for name in ("n1", "n2", "n3"))
    for name, zone in (("s4", "a"), ("s5", "c")):
        start(name, "--zone", zone, "--join", stored_address("n1"), "--spare", "--replace-after=8s")
    first = start("n1", founders, "--zone=a", "--leader-priority=1")
    start("n2", founders, "--zone=b")
    eventually(lambda: voters() == {"n1": True, "n2": True, "s4": False, "s5": True}, 60)
    assert witan("get", "key", endpoints=first.endpoint) == "11"
