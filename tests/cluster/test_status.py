"""Runs `witan status` against running clusters."""

import json
import os
import signal
import subprocess
import threading
import time

import client
import conditions
import harness


def status(*args):
    """Returns (exit status, output, seconds)."""
    begun = time.monotonic()
    done = subprocess.run([harness.require_witan(), "status", *args], capture_output=True, text=True, timeout=30)
    assert done.stderr == ""
    return done.returncode, done.stdout, time.monotonic() - begun


def test_status_with_a_killed_member(make_cluster):
    cluster = make_cluster(3)
    with client.Client(cluster[0].endpoint) as c:
        c.call("Put", key=b"k", value=b"v")
    code, text, _ = status("--endpoints", cluster[1].endpoint)  # which knows the others
    assert code == 0 and "healthy" in text.splitlines(), text
    assert [line.split()[0] for line in text.splitlines()[3:6]] == ["n1", "n2", "n3"], text
    assert text.count(" leader ") == 2 and text.count(" follower ") == 2, text

    cluster[2].kill()
    deadline = time.monotonic() + 20
    while True:  # n3 may have been the leader
        code, text, took = status("--json", "--endpoints", f"{cluster[2].endpoint},{cluster[0].endpoint}")
        seen = json.loads(text)
        members = {member["name"]: member for member in seen["members"]}
        elected = {members[name]["role"] for name in ("n1", "n2")} == {"leader", "follower"}
        if (elected and seen["verdict"] == "degraded") or time.monotonic() > deadline:
            break
    assert code == 3 and took < 10
    assert seen["verdict"] == "degraded"
    assert (members["n3"]["reachable"], members["n3"]["role"]) == (False, "unreachable")
    assert members["n3"]["address"] == cluster[2].endpoint
    assert {members[name]["role"] for name in ("n1", "n2")} == {"leader", "follower"}
    assert all(abs(members[name]["clock_difference_ms"]) < 2000 for name in ("n1", "n2"))
    assert all(one["text"].startswith("n3 does not answer: ") for one in conditions.problems_in(seen))

    cluster[1].kill()  # the last one may not have noticed yet that it leads nobody
    code, text, took = status("--endpoints", cluster[0].endpoint)
    assert code == 1 and took < 10 and "\nNOT SERVING\n" in text, text
    assert "n1 does not answer reads: " in text or "n1 has no leader" in text


def test_status_names_members_of_different_clusters(make_cluster):
    """The second member was started without --initial-cluster and serves. Both members have the same id."""
    cluster = make_cluster(3, start=False)
    first, second, _ = cluster.servers
    second.initial_cluster = f"{second.name}={second.peer_port.address}"
    first.start()
    second.start()
    second.wait_ready()
    assert first.output.wait_for("clients are served as far as possible", 20)
    code, text, _ = status("--endpoints", f"{first.endpoint},{second.endpoint}")
    assert code == 1, text
    assert "is no member of this cluster: it belongs to cluster " in text and "--initial-cluster" in text, text
    assert first.output.wait_for("need the same --initial-cluster", 5)


def test_status_without_servers():
    port = harness.Port()
    code, text, took = status("--endpoints", port.address)
    assert code == 1 and took < 10
    assert "no endpoint answers" in text and port.address in text


def test_status_of_etcd(reference):
    code, text, _ = status("--endpoints", reference[0].endpoint)
    assert code == 0 and "healthy" in text, text


def test_slow_answer_is_no_difference_of_clocks(make_cluster):
    cluster = make_cluster(3, election_ms=3000)
    for member in cluster.servers[:2]:  # one of them is a follower
        member.pause()
        resume = threading.Timer(1.4, os.kill, (member.pid, signal.SIGCONT))
        resume.start()
        _, text, _ = status("--endpoints", member.endpoint)
        resume.join()
        assert "the clock of" not in text, text
