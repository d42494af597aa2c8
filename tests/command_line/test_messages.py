"""The messages of commands on the recommended cluster: refusals, the warnings of `status`, and freed locks."""

import json
import re

import pytest

import conditions
from waiting import eventually


@pytest.fixture(scope="module")
def job(recommended):
    return recommended.grant("job", "--write", "/job/", "--write", "/consul/job/", "--sessions")


@pytest.mark.parametrize("line", [
    "status --endpoints {}:2379",
    "status --endpoints https://{}:2379",
    "put a b --endpoints {}:2379",
    "member can-stop n1 --timeout 200ms --endpoints {}:2379",
    "archive folder --once --endpoints {}:2379",
    "consul members -http-addr {}:8500",
    "proxy -sidecar-for web -http-addr {}:8500",
    "consul members -http-addr https://{}:8500",
])
def test_refused_connection_names_the_context_to_use(recommended, line):
    words = line.format(recommended.seed).split()
    said = recommended.operator.witan(*words, code=1)
    assert re.search(f"add --?context {recommended.seed}", said) and "NOT SERVING" not in said
    assert "`witan cluster context CLUSTER_FILE`" in recommended.members[0].witan(*words, code=1)


def test_refused_status_keeps_its_json(recommended):
    status = json.loads(recommended.members[0].execute("witan", "status", "--json", code=1).stdout)
    assert ["needs TLS" in one["text"] for one in conditions.problems_in(status)] == [True]


def test_damaged_or_foreign_credentials_are_named_and_write_nothing(recommended, job):
    text, copy = job.context.read_text(), job.folder / "copy.context"
    job.witan("init", "other.secret", "--seeds", recommended.seed, "--name", "other")
    foreign = (job.folder / ".config/witan/other.context").read_text()
    for damaged, complaint in (
        (foreign, "copy.context may be damaged, or belong to another cluster"),
        (re.sub(r'((password|token) = ").{8}', r"\g<1>00000000", text), "credentials of the context copy.context"),
        (re.sub("(BEGIN CERTIFICATE-----\n).*\n", r"\1", text), "a certificate is damaged"),
    ):
        copy.write_text(damaged)
        copy.chmod(0o600)
        for line in ("status --context {}", "put /consul/job/x 1 --context {}", "consul kv put -context {} job/x 1"):
            assert complaint in job.witan(*line.format(copy.name).split(), code=1)
    (job.folder / "token").write_text("\ufeff\r\n")
    assert "is empty" in job.witan("consul", "kv", "put", "-token-file", "token", "job/x", "1", code=1)
    job.witan("get", "/consul/job/x", code=4)

    copy.write_text("\ufeff" + text.replace("\n", "\r\n"))
    (job.folder / "token").write_text(f"\ufeff{job.field('token')}\r\n")
    job.witan("consul", "kv", "put", "-context", copy.name, "-token-file", "token", "job/x", "1")


def test_session_end_frees_a_lock_of_each_api_and_needs_the_right(recommended, job, shop):
    operator = recommended.operator

    def holders():
        return [json.loads(line)["holder"] for line in operator.witan("list", "locks", "--json").splitlines()]

    def consul_lock():
        session = job.consul("PUT", "/v1/session/create", {"LockDelay": "1ms", "TTL": "1h"}).json["ID"]
        eventually(lambda: job.consul("PUT", f"/v1/kv/job/lock?acquire={session}").json)
        return session

    job.witan("session", "end", consul_lock())
    consul_lock()
    holding = job.popen(["witan", "lock", "/job/etcd"])
    assert job.kazoo().Lock("/job/zookeeper").acquire(timeout=30)
    eventually(lambda: len(holders()) == 3, 60)
    for kind, holder in zip(("consul", "etcd", "zookeeper"), holders(), strict=True):
        assert re.search("denied|no right", shop.witan("session", "end", holder, code=1))
        assert json.loads(operator.witan("session", "end", holder, "--json")) == {"ended": holder, "kind": kind}
        assert "ended already" in operator.witan("session", "end", holder, code=4)
    assert holders() == [] and holding.wait(60) == 125
    assert "column HOLDER" in operator.witan("session", "end", "/job/etcd", code=2)


@pytest.mark.long
def test_session_end_passes_a_leader_that_is_dead_but_still_in_dns(make_recommended):
    cluster = make_recommended(3)
    admin, leader = cluster.grant("ann", "--admin"), cluster.leader()
    leader.kill()
    survivor = cluster.leader()
    session = admin.consul("PUT", "/v1/session/create", {"TTL": "1h"}, member=survivor).json["ID"]
    assert "ended the consul session" in admin.witan("session", "end", session)
    assert "ended the zookeeper session" in admin.witan("session", "end", hex(admin.kazoo(survivor).client_id[0]))


def warnings_of(cluster):
    """Also checks that the exit code is 0, and that the text and the console have the warnings of --json."""
    warnings = cluster.settles().get("warnings", [])
    assert re.findall("warning: (.*)", cluster.operator.retry("witan status")) == warnings
    assert cluster.operator.https(2379, "POST", "/ui/api/cluster").json["status"].get("warnings", []) == warnings
    return "\n".join(warnings)


def warns(cluster, text):
    eventually(lambda: text in warnings_of(cluster), 60, f"no warning has '{text}'", ignoring=AssertionError)


@pytest.mark.long
def test_status_warns_until_each_member_has_taken_each_step_of_a_rotation(make_recommended):
    cluster = make_recommended(3)
    for step, task, partly, wholly in (
        ("add", "--link-ca-file", "`add` has not reached n3;", "next step is `switch`"),
        ("switch", "--certificate", "`switch` has not reached n3;", "next step is `drop`"),
        ("drop", "--link-ca-file", "the dropped CA and key still give access at n3;", ""),
    ):
        assert task in cluster.operator.witan("cluster", "rotate", "cluster.secret", step)
        for member in cluster.members[:2]:
            member.restart()
        warns(cluster, partly)
        cluster.members[2].restart()
        warns(cluster, wholly)
    assert "rotation" not in warnings_of(cluster)


@pytest.mark.long
def test_status_warns_of_failing_replication_and_a_dead_link(make_recommended):
    one, two = (make_recommended(name=name, start=False) for name in ("one", "two"))
    for near, far in ((one, two), (two, one)):
        (near.members[0].folder / "far.pem").write_text(far.operator.witan("cluster", "trust", "cluster.secret"))
        near.flags = f"--link-ca-file far.pem --federate dc1=https://{one.seed}:2379 --primary-datacenter dc1"
    two.flags += " --consul-datacenter dc2"
    one.start()
    two.start()
    warns(two, "the replication from the primary datacenter fails")
    two.members[0].restart("--replication-token " + one.grant("copy", "--admin").field("token"))
    eventually(lambda: "datacenter" not in warnings_of(two), 60, ignoring=AssertionError)
    two.network.cut(one.members[0])
    warns(two, "the link to the datacenter dc1 is down at two1")
