"""Witan's own clients spread over the members of a name, and outlast silent members, nameservers and refusals."""

import contextlib
import json
import socket
import threading
import time

import pytest

from clusters import lasting_faults
from waiting import eventually


@pytest.fixture(scope="module", name="app")
def app_fixture(recommended_three):
    return recommended_three.grant("app", "--write", "/app/", "--write", "/consul/app/")


def connections_of(machine, member):
    return member.run("ss -Htn state established sport = :2379").count(f"{machine.address}]:")


def member_of(machine, cluster):
    return eventually(lambda: [one for one in cluster.members if connections_of(machine, one)], 30)[0]


def test_programs_begin_at_different_members(recommended_three, app):
    """All 16 programs choose the same member in one of 14 million runs."""
    reached = set()
    for _ in range(16):
        watch = app.popen(["witan", "watch", "/app/a"])
        reached.add(member_of(app, recommended_three))
        watch.kill()
        watch.wait()
        if len(reached) > 1:
            return
    pytest.fail("all programs have used one member")


def test_commands_work_while_the_first_nameserver_is_silent(recommended_three, app):
    settings = recommended_three.network.folder / "resolv.conf"
    usual = settings.read_text()
    with app.inside(), socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind((app.address, 53))
        settings.write_text(f"nameserver {app.address}\n{usual.splitlines()[0]}\n")
        try:
            app.run("witan put /app/dns 1 & a=$!; witan consul kv put app/dns 1 & b=$!\n"
                    "witan status && wait $a && wait $b")
            settings.write_text(f"nameserver {app.address}\n")
            assert "no answer of DNS" in app.witan("get", "/app/dns", "--timeout", "2200ms", code=1)
        finally:
            settings.write_text(usual)


@contextlib.contextmanager
def refusing_for(seconds, machine):
    """Each new connection of the machine to a member is refused."""
    machine.execute("nft", "--file", "-", stdin="table ip refusal {\nchain c {\ntype filter hook output priority 0\n"
                    "tcp dport { 2379, 8500 } tcp flags syn reject with tcp reset\n}\n}\n")
    end = threading.Timer(seconds, machine.run, ["nft delete table ip refusal"])
    end.start()
    try:
        yield
    finally:
        end.join()


def test_commands_outwait_members_that_all_refuse_connections(app):
    commands = (["status"], ["put", "/app/refused", "1"], ["consul", "kv", "put", "app/refused", "1"])
    with refusing_for(1.5, app):
        programs = [app.popen(["witan", *words]) for words in commands]
        assert [program.wait(30) for program in programs] == [0, 0, 0]


def test_lock_and_status_outlast_a_frozen_member(recommended_three, app):
    recommended_three.settles()
    holder = app.spawn("witan lock /app/lock -- sh -c 'echo held; exec sleep 600'", "lock.log")
    eventually(lambda: "held" in (app.folder / "lock.log").read_text(), 30)
    victim = member_of(app, recommended_three)
    with lasting_faults.frozen(victim):
        eventually(lambda: any(connections_of(app, one) for one in recommended_three.members if one is not victim), 30)
        status = json.loads(app.witan("status", "--json", "--timeout", "1500ms", code=None))
        # The reason depends on which timeout of 1.5 s ends first: that of the command or that of the handshake.
        assert any(f"{victim.name} does not answer: " in one["text"] for one in status["conditions"]), status
        assert holder.poll() is None
    holder.terminate()
    holder.wait(30)


@pytest.mark.long
def test_agent_serves_a_writer_soon_after_its_member_goes_silent(recommended_three):
    recommended_three.settles()
    worker = recommended_three.grant("worker", "--agent", "--write", "/consul/worker/")
    worker.start(f"witan agent --context {worker.context} --data-dir data")
    write = f"witan consul kv put -http-addr=127.0.0.1:8500 -token {worker.field('token')} worker/a 1"
    worker.retry(write)
    with lasting_faults.silent(member_of(worker, recommended_three)):
        begun = time.monotonic()
        worker.retry(write)
        assert time.monotonic() - begun < 8  # without a fail-over of the write, its timeout of 10 s passes first
    worker.stop()
