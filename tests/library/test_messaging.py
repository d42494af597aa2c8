"""Groups of real processes: `witan group`, the example program, and Python programs with the published .proto."""

import concurrent.futures
import json
import pathlib
import random
import shutil
import signal
import socket
import subprocess

import grpc
import pytest

import harness
import library_package
import protos
from clusters.hosts import host_of
from waiting import eventually, wait_for

TIMEOUT_S = 30
PATH = "/witan.messaging.v1.Messenger/Call"
ECHO = ("sh", "-c", 'printf "%s " "$WITAN_MEMBER"; cat')
api = protos.compile_file(harness.REPOSITORY / "src/recipes/messaging/messaging.proto")


class Group:
    """Runs the commands of one group."""

    def __init__(self, target, name):
        self.host = host_of(target)
        self.name = name
        self.running = []

    def argv(self, command, *words):
        return [str(harness.witan_binary()), "group", command, *self.host.connection, self.name, *words]

    def run(self, command, *words, stdin=b""):
        return self.host.execute(*self.argv(command, *words), stdin=stdin, code=None)

    def ok(self, command, *words, stdin=b""):
        done = self.run(command, *words, stdin=stdin)
        assert done.returncode == 0, done.stderr
        return done.stdout.decode()

    def error(self, command, *words, stdin=b""):
        done = self.run(command, *words, stdin=stdin)
        assert done.returncode == 1, done
        return done.stderr.decode()

    def start(self, argv):
        self.running.append(self.host.running(*argv, interactive=False))
        return self.running[-1]

    def join(self, member, *flags, program=ECHO, wait=True):
        process = self.start(self.argv("join", "--id", member, *flags, "--", *program))
        if wait:
            process.address = wait_for(process, " is a member of ").split()[-1]
        return process

    def call(self, address, timeout=TIMEOUT_S, **fields):
        """Calls a member with grpcio."""
        request = api.Request(**({"group": self.name, "method": "m"} | fields)).SerializeToString()
        return api.Reply.FromString(raw_call(address, request, timeout=timeout)).body

    def close(self):
        for process in self.running:
            process.close()


def raw_call(address, request, path=PATH, timeout=TIMEOUT_S):
    with grpc.insecure_channel(address, options=[("grpc.enable_http_proxy", 0)]) as channel:
        return channel.unary_unary(path)(request, timeout=timeout)


def status_of(action):
    with pytest.raises(grpc.RpcError) as raised:
        action()
    return raised.value.code().name, raised.value.details()


def has_ended(pid_file):
    try:
        return ") Z " in pathlib.Path(f"/proc/{pid_file.read_text().strip()}/stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True


@pytest.fixture
def group(recipe_host, request):
    made = Group(recipe_host, f"/shop/{request.node.originalname}")
    yield made
    made.close()


@pytest.fixture(params=["subject", pytest.param("reference", marks=pytest.mark.long)])
def plain_group(request):
    """For programs that run beside the test: a group on a plain member, and one on Debian's etcd."""
    made = Group(request.getfixturevalue(request.param).endpoints, f"/groups/{request.node.originalname}")
    yield made
    made.close()


@pytest.fixture
def make_group():
    made = []
    yield lambda cluster: made.append(Group(cluster.endpoints, "/groups/own")) or made[-1]
    for each in made:
        each.close()


@pytest.fixture(scope="module")
def example(tmp_path_factory):
    directory = tmp_path_factory.mktemp("messaging")
    library_package.install(directory / "prefix")
    source = harness.REPOSITORY / "examples" / "messages.cc"
    library_package.compile_program(directory / "prefix", source, directory / "messages")
    return directory / "messages"


@harness.on_etcd_in_ci
def test_commands_list_and_call_members(group):
    assert group.ok("members") == ""
    assert "has no members" in group.error("call", "m", "x")
    a, b = group.join("a", "--data", "zone\n1"), group.join("b")
    assert group.ok("members") == f"a {a.address} zone\\n1\nb {b.address}\n"
    assert [json.loads(line)["data"] for line in group.ok("members", "--json").splitlines()] == ["zone\n1", ""]
    assert group.ok("call", "m", "x", "--to", "b") == "b x"
    assert group.ok("call", "m", "-", "--to", "a", stdin=b"y" * 3_000_000) == "a " + "y" * 3_000_000
    assert group.ok("call", "m", "x", "--idempotent") in ("a x", "b x")
    assert group.ok("call", "m", "x", "--all") == "a: a x\nb: b x\n"
    reply = json.loads(group.ok("call", "m", "--to", "a", "--json", stdin=b"\xff"))
    assert reply == {"member": "a", "body_base64": "YSD/"}
    assert "has no member c" in group.error("call", "m", "x", "--to", "c")
    assert "limit of 4000000 bytes" in group.error("call", "m", stdin=b"y" * 4_000_001)
    assert group.run("call", "m", "x", "--to", "a", "--all").returncode == 2


def test_machines_call_each_other_with_the_groups_own_authority(recommended):
    def tls(host):
        return ("--call-cacert", made / "both.pem", "--call-cert", made / f"{host.name}.pem", "--call-key",
                made / f"{host.name}.key")

    made = recommended.operator.folder / "certs"
    recommended.operator.run("witan cert authority && witan cert client server caller && "
                             "witan cluster trust cluster.secret | cat - certs/ca.pem > certs/both.pem")
    server, caller = (Group(recommended.grant(name, "--write", "/chat/", "--certificate", "cluster.secret"), "/chat/g")
                      for name in ("server", "caller"))
    member = server.join("a", "--listen", "0.0.0.0:0", *tls(server.host))
    assert member.address.startswith(server.host.address + ":")
    assert caller.ok("call", "m", "x", *tls(caller.host)) == "a x"
    assert "member a" in caller.error("call", "m", "x", "--timeout", "1s")
    granted = "--call-cacert", made / "both.pem", "--call-cert", "caller.pem", "--call-key", "caller.pem"
    assert "member a" in caller.error("call", "m", "x", "--timeout", "1s", *granted)
    assert member.interrupt() == 0
    assert server.join("b").address.startswith(server.host.address + ":")


def test_key_selects_the_member_that_the_format_describes(group):
    def fnv(text):
        value = 0xCBF29CE484222325
        for byte in text.encode():
            value = (value ^ byte) * 0x100000001B3 % 2**64
        return value

    def rank(member, key):
        x = (fnv(member) * 0x9E3779B97F4A7C15 + fnv(key)) % 2**64
        x = (x ^ x >> 30) * 0xBF58476D1CE4E5B9 % 2**64
        x = (x ^ x >> 27) * 0x94D049BB133111EB % 2**64
        return x ^ x >> 31

    for member in "abc":
        group.join(member)
    for key in ("cats", "dogs", "é", "4", "5", "6"):
        _, owner = max((rank(member, key), member) for member in "abc")
        assert group.ok("call", "m", "", "--by-key", key) == owner + " "


def test_command_that_fails_hangs_or_floods_fails_only_its_call(group, tmp_path):
    script = ("case $WITAN_METHOD in fail) echo why >&2; exit 3;; flood) yes;;"
              f" hang) echo $$ >{tmp_path}/pid; exec sleep 100;; esac")
    group.join("a", program=("sh", "-c", script))
    group.join("b")
    assert "member a failed: exit code 3: why" in group.error("call", "fail", "", "--to", "a")
    assert "wrote more than 4000000 bytes" in group.error("call", "flood", "", "--to", "a")
    partial = group.run("call", "hang", "x", "--all", "--timeout", "1s")
    assert (partial.returncode, partial.stdout) == (1, b"b: b x\n")
    assert b"member a gave no reply in time" in partial.stderr
    eventually(lambda: has_ended(tmp_path / "pid"), TIMEOUT_S)
    assert group.ok("call", "other", "", "--to", "a") == ""


def test_members_see_broadcasts_and_view_changes_in_one_order(group):
    members = [group.join(member) for member in "ab"]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        sending = [pool.submit(group.ok, "broadcast", "topic", f"n{number}") for number in range(12)]
        assert group.join("c").interrupt() == 0
        for sent in sending:
            sent.result()
    group.ok("broadcast", "end", stdin=b"last\n")
    seen = []
    for member in members:
        assert wait_for(member, "broadcast end") == "broadcast end last\\n"
        events = [line for line in member.lines if not line.startswith("witan:")]
        seen.append(events[events.index("joined b"):])
    assert seen[0] == seen[1]
    assert sorted(seen[0][1:-1]) == sorted(["joined c", "left c", *(f"broadcast topic n{n}" for n in range(12))])
    assert "limit of 262144 bytes" in group.error("broadcast", "topic", stdin=b"x" * 262_145)


def test_second_member_with_an_id_waits_while_the_first_finishes_its_call(group, tmp_path):
    script = f"touch {tmp_path}/begun; until test -e {tmp_path}/go; do sleep 0.02; done; echo first"
    first = group.join("a", program=("sh", "-c", script))
    refused = group.run("join", "--id", "a", "--wait", "500ms", "--", "cat")
    assert refused.returncode == 124 and b"another program has the id a" in refused.stderr
    second = group.join("a", wait=False)
    call = group.start(group.argv("call", "m", "", "--to", "a", "--timeout", "30s"))
    eventually((tmp_path / "begun").exists, TIMEOUT_S)
    first.process.send_signal(signal.SIGTERM)
    wait_for(second, " is a member of ")
    assert group.ok("call", "m", "second", "--to", "a") == "a second"
    (tmp_path / "go").touch()
    assert (call.line(TIMEOUT_S), call.wait(), first.wait()) == ("first", 0, 0)
    assert second.interrupt() == 0
    eventually(lambda: not group.host.etcdctl("get", "--prefix", group.name), TIMEOUT_S)


def test_second_signal_ends_the_running_command(subject, make_group, tmp_path):
    group = make_group(subject)
    script = f"echo $$ >{tmp_path}/new; mv {tmp_path}/new {tmp_path}/pid; exec sleep 100"
    member = group.join("a", program=("sh", "-c", script))
    call = group.start(group.argv("call", "m", "", "--timeout", "60s"))
    eventually((tmp_path / "pid").exists, TIMEOUT_S)
    member.process.send_signal(signal.SIGTERM)
    wait_for(member, "left a")
    assert member.interrupt() == 128 + signal.SIGINT
    wait_for(call, "may have run the call")
    eventually(lambda: has_ended(tmp_path / "pid"), TIMEOUT_S)


def test_killed_member_is_passed_over_and_a_stranger_on_its_port_refuses(group):
    dead = group.join("a", "--ttl", "60s", "--insecure-calls")  # a certificate would reject the stranger earlier
    group.join("b")
    dead.close()
    assert [group.ok("call", "m", "x") for _ in range(5)] == ["b x"] * 5
    assert "member a cannot be reached" in group.error("call", "m", "x", "--to", "a")
    group.join("c", "--listen", dead.address, "--insecure-calls")
    assert "its port belongs to the member c" in group.error("call", "m", "x", "--to", "a")


def test_member_survives_foreign_keys_and_edits(group):
    a = group.join("a")
    for suffix in ("/junk", "/1f", ".~v1/from/1", ".~v1/id/ghost"):
        group.host.etcdctl("put", group.name + suffix, "no\nformat")
    assert group.ok("members") == f"a {a.address}\n"
    assert "has no lease" in group.error("join", "--id", "ghost", "--", "cat")
    group.host.etcdctl("del", "--prefix", group.name)
    wait_for(a, "joined a", 2)
    assert group.ok("call", "m", "x") == "a x"


def test_python_calls_a_member_with_the_published_proto(plain_group):
    group = plain_group
    group.join("a", program=("sh", "-c", 'printf "$WITAN_FROM $WITAN_METHOD "; cat; test $WITAN_METHOD != bad'))
    address = harness.etcdctl(group.host.endpoints, "get", "--prefix", group.name + "/").out.splitlines()[1]
    assert group.call(address, to="a", body=b"\0\xff", sender="py") == b"py m \0\xff"
    assert status_of(lambda: group.call(address, to="a", method="bad")) == ("UNKNOWN", "failed: exit code 1")
    for fields in ({"to": "b"}, {"to": "a", "group": "/other"}):
        code, text = status_of(lambda fields=fields: group.call(address, **fields))
        assert code == "UNAVAILABLE" and text.startswith("did not run the call: its port belongs to the member a")


def test_garbage_on_the_port_harms_no_call(subject, make_group):
    group = make_group(subject)
    address = group.join("a").address
    host, port = address.split(":")
    preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
    page = b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"
    noise = random.Random(1).randbytes(5000)
    with socket.create_connection((host, int(port))):  # stays silent
        for garbage in (b"\x16\x03\x01" + noise, preface + noise, page):
            with socket.create_connection((host, int(port)), timeout=TIMEOUT_S) as connection:
                connection.sendall(garbage)
                answer = connection.makefile("rb").read()
        assert answer.endswith(b"this port speaks gRPC\n")
        assert status_of(lambda: raw_call(address, b"\xff\xff"))[0] == "INVALID_ARGUMENT"
        assert status_of(lambda: raw_call(address, b"", path="/other/Call"))[0] == "UNIMPLEMENTED"
        assert "limit is 4000000" in status_of(lambda: group.call(address, to="a", body=bytes(4_000_001)))[1]
        assert status_of(lambda: group.call(address, to="a", body=bytes(5_000_000)))[0] == "RESOURCE_EXHAUSTED"
        assert group.ok("call", "m", "x") == "a x"


def test_python_member_answers_calls(subject, make_group):
    group = make_group(subject)

    def answer(request, context):
        if request.method == "refuse":
            context.abort(grpc.StatusCode.NOT_FOUND, "did not run the call: it has no such method")
        return api.Reply(body=bytes(5_000_000) if request.method == "flood" else request.to.encode() + request.body)

    method = grpc.unary_unary_rpc_method_handler(answer, api.Request.FromString, api.Reply.SerializeToString)
    handler = grpc.method_handlers_generic_handler("witan.messaging.v1.Messenger", {"Call": method})
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(2), [handler])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    lease = harness.etcdctl(group.host.endpoints, "lease", "grant", "60").out.split()[1]
    try:
        puts = (f"put --lease {lease} {group.name}.~v1/id/py x\n"
                f'put --lease {lease} {group.name}/{int(lease, 16):x} "127.0.0.1:{port}\\n"\n')
        harness.etcdctl(group.host.endpoints, "txn", stdin=f"\n{puts}\n\n")
        assert group.ok("call", "m", "!", "--to", "py") == "py!"
        assert "member py did not run the call" in group.error("call", "refuse", "", "--to", "py")
        assert "member py sent a reply above the limit" in group.error("call", "flood", "", "--to", "py")
    finally:
        harness.etcdctl(group.host.endpoints, "lease", "revoke", lease)
        server.stop(None)


def test_example_counts_words_at_their_members(plain_group, example):
    group = plain_group
    members = [group.start([example, group.host.endpoints, "--id", member]) for member in "ab"]
    for member in members:
        wait_for(member, "joined")
    lines = library_package.run(example, group.host.endpoints, "cats", "dogs", "cats").splitlines()
    assert lines[0].startswith("cats: 1 at ") and lines[2] == lines[0].replace("1", "2")
    assert sum(int(line.split()[-1]) for line in lines[3:]) == 2
    library_package.run(example, group.host.endpoints, "--reset")
    for member in members:
        wait_for(member, "reset")
    assert library_package.run(example, group.host.endpoints, "cats").startswith("cats: 1 at ")
    assert [member.interrupt() for member in members] == [0, 0]


CALLER = r"""
#include <witan/messenger.h>
#include <iostream>
using namespace std::chrono_literals;
int main(int, char** argv) {
  const witan::Session session(witan::Client(argv[1]), 3s);
  const witan::Messenger node(session, argv[2], {.id = "caller"});
  node.handle("m", [](const witan::Request&) { return "caller"; });
  node.start(30s).value();
  for (std::string line; std::getline(std::cin, line);) {
    if (line == "exit") std::exit(0);
    const auto all = node.gather("m", line, 10s, witan::Need::All);
    std::cout << (all ? std::to_string(all->replies.size()) : all.error().message)
              << (session.remaining() > 0s ? " with" : " without") << " a lease" << std::endl;
  }
}
"""


@pytest.mark.long
def test_calls_go_on_while_all_servers_are_down(make_cluster, make_group, example, tmp_path):
    (tmp_path / "caller.cc").write_text(CALLER)
    library_package.compile_program(example.parent / "prefix", tmp_path / "caller.cc", tmp_path / "caller")
    cluster = make_cluster(3)
    group = make_group(cluster)
    members = [group.join(member, "--ttl", "3s") for member in "abc"]
    with harness.RunningProcess([tmp_path / "caller", group.host.endpoints, group.name]) as caller:

        def gather():
            caller.send("x\n")
            return caller.line(TIMEOUT_S)

        assert gather() == "4 with a lease"
        for number in range(3):
            cluster[number].kill()
        eventually(lambda: gather() != "4 with a lease", TIMEOUT_S)
        assert [caller.lines[-1], gather()] == ["4 without a lease"] * 2
        assert "no server has answered" in group.error("members", "--timeout", "300ms")
        assert members.pop().interrupt() == 0
        cluster.start()
        eventually(lambda: gather() == "3 with a lease" and "caller" in wait_for(members[0], "joined caller", 2),
                   TIMEOUT_S)
        caller.send("exit\n")
        assert caller.wait() == 0
    eventually(lambda: [line.split()[0] for line in group.ok("members").splitlines()] == ["a", "b"], TIMEOUT_S)


@pytest.mark.long
@pytest.mark.parametrize("kind", ["witan", *harness.in_variants_run("etcd")])
def test_member_that_missed_compacted_broadcasts_prints_a_gap(make_cluster, make_group, kind):
    cluster = make_cluster(1, kind)
    group = make_group(cluster)
    member = group.join("a", "--ttl", "60s", "--json")
    harness.pause(member.process)
    cluster[0].kill()
    cluster.start()
    revisions = [json.loads(group.ok("broadcast", "missed", "", "--json"))["revision"] for _ in range(2)]
    harness.etcdctl(group.host.endpoints, "compact", str(revisions[-1]))
    member.process.send_signal(signal.SIGCONT)
    gap = json.loads(wait_for(member, '"gap"'))
    assert [peer["id"] for peer in gap["members"]] == ["a"] and gap["revision"] >= revisions[-1]
    group.ok("broadcast", "next", "x")
    assert json.loads(wait_for(member, '"broadcast"'))["topic"] == "next"


@pytest.mark.long
def test_full_quota_stops_joins_and_broadcasts_but_no_calls(make_cluster, make_group):
    group = make_group(make_cluster(1, quota_bytes=16 << 20))
    group.join("a")
    eventually(lambda: not group.host.etcdctl("put", f"/fill/{random.random()}", stdin="x" * 1_000_000, code=None),
               TIMEOUT_S)
    assert "unreachable or full" in group.error("broadcast", "topic", "x", "--timeout", "1s")
    assert b"unreachable or full" in group.run("join", "--id", "b", "--wait", "2s", "--", "cat").stderr
    assert group.ok("call", "m", "x") == "a x"


@pytest.mark.long
def test_member_joins_again_after_a_pause_and_after_a_restore(make_cluster, make_group, tmp_path):
    cluster = make_cluster(1, "witan")
    server = cluster[0]
    assert harness.etcdctl(server.endpoint, "snapshot", "save", str(tmp_path / "backup")).code == 0
    group = make_group(cluster)
    member = group.join("a", "--ttl", "2s")
    harness.pause(member.process)
    eventually(lambda: group.ok("members") == "", TIMEOUT_S)
    member.process.send_signal(signal.SIGCONT)
    wait_for(member, "joined a", 2)
    server.kill()
    shutil.rmtree(server.data_dir)
    library_package.run(harness.witan_binary(), "restore", tmp_path / "backup", "--data-dir", server.data_dir, "--name",
                        server.name, "--initial-cluster", server.initial_cluster, "--initial-cluster-token", "t1",
                        "--hold-writes=1ms")
    cluster.start()
    wait_for(member, "gap")
    eventually(lambda: group.run("call", "m", "x").stdout == b"a x", TIMEOUT_S)


def test_lack_of_descriptors_is_an_error(subject, make_group):
    group = make_group(subject)
    group.join("a")
    errors = set()
    for limit in range(8, 40):
        limited = ["prlimit", f"--nofile={limit}", *group.argv("call", "m", "x", "--timeout", "300ms")]
        done = subprocess.run(limited, capture_output=True, text=True, timeout=60, check=False)
        if done.stdout == "a x":
            break
        assert done.returncode == 1, done
        errors.add(done.stderr)
    assert done.returncode == 0 and any("the messenger has no file descriptors" in error for error in errors)
