"""Two nodes of Patroni with PostgreSQL, each behind its own client agent, while members and machines are killed."""

import contextlib
import glob
import json
import os
import pathlib
import shutil
import signal
import tempfile
import time

import pytest

import consul_agents
import consul_server
import harness
from consul_server import eventually

pytestmark = [pytest.mark.accept, pytest.mark.agent]

RETRY_S = 10  # Patroni demotes its primary after this time without an answer
USER = "nobody"  # if the tests run as root, because PostgreSQL refuses root


class Patroni(harness.Server):
    """`client_port` is the port of PostgreSQL, and `peer_port` the port of Patroni's API."""

    kind = "patroni"

    def __init__(self, name, directory, agent):
        super().__init__(name, directory / name)
        self.agent = agent
        if os.geteuid() == 0:
            shutil.chown(self.directory, USER)

    def argv(self):
        sql, api = self.client_port.address, self.peer_port.address
        config = {
            "scope": "pg", "name": self.name, "restapi": {"listen": api, "connect_address": api},
            "consul": {"host": self.agent.consul_listen, "register_service": True, "service_check_interval": "1s"},
            "bootstrap": {"dcs": {"ttl": 30, "loop_wait": 2, "retry_timeout": RETRY_S}, "initdb": ["no-sync"]},
            "watchdog": {"mode": "off"},
            "postgresql": {
                "listen": sql, "connect_address": sql, "data_dir": str(self.data_dir),
                "bin_dir": max(glob.glob("/usr/lib/postgresql/*/bin")), "pgpass": str(self.directory / "pgpass"),
                "authentication": {role: {"username": role, "password": "test"}
                                   for role in ("superuser", "replication")},
                "pg_hba": ["host all all 127.0.0.1/32 md5", "host replication all 127.0.0.1/32 md5"],
                "parameters": {"unix_socket_directories": str(self.directory), "shared_buffers": "16MB",
                               "shared_memory_type": "mmap", "dynamic_shared_memory_type": "mmap"},
            },
        }
        (self.directory / "patroni.yml").write_text(json.dumps(config))
        unprivileged = ["setpriv", "--reuid", USER, "--regid", "nogroup", "--clear-groups", "--pdeathsig", "KILL"]
        return [*(unprivileged if os.geteuid() == 0 else []), "env", f"--chdir={self.directory}", "/usr/bin/patroni",
                "patroni.yml"]

    def environment(self):
        return {"PATH": "/usr/bin:/bin", "HOME": str(self.directory), "LC_ALL": "C.UTF-8"}

    def sql(self, statement):
        """Runs a statement on a new connection, and returns its first row."""
        import psycopg2  # only `./dev accept agent` installs the module

        connection = psycopg2.connect(host="127.0.0.1", port=self.client_port.number, dbname="postgres",
                                      user="superuser", password="test", connect_timeout=10)
        with contextlib.closing(connection), connection, connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.description and cursor.fetchone()

    def rows(self):
        return self.sql("select count(*) from entries")[0]

    def timeline_and_start(self):
        return self.sql("select left(pg_walfile_name(pg_current_wal_lsn()), 8)::int, pg_postmaster_start_time()")

    def kill(self):
        """Also ends PostgreSQL, which Patroni has detached. After SIGQUIT, PostgreSQL ends without a checkpoint."""
        if self.running():
            self.process.kill()
            self.process.wait()
        pid_file = self.data_dir / "postmaster.pid"
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(abs(int(pid_file.read_text().split()[0])), signal.SIGQUIT)
            eventually(lambda: not pid_file.exists())


def named_by_dns(agent, role):
    records = consul_agents.dig(agent, f"{role}.pg.service.consul", "SRV").get("ANSWER SRV", [])
    return [int(record.split()[6]) for record in records]


def under_the_name_consul(stack, directory):
    datacenter = stack.enter_context(consul_agents.Datacenter(consul_agents.witan_as_consul(), directory, 3))
    return datacenter.servers, [datacenter.client(name) for name in ("a1", "a2")]


def under_the_name_witan(stack, directory):
    cluster = stack.enter_context(consul_server.cluster(3, directory))
    agents = [consul_agents.WitanAgent(name, directory, cluster.endpoints) for name in ("a1", "a2")]
    for agent in agents:
        stack.callback(agent.dispose)
        agent.start().wait_ready()
    return cluster.servers, agents


@pytest.fixture(params=[under_the_name_consul, under_the_name_witan], ids=["consul", "witan"])
def site(request):
    """Three members, the primary with an empty table, and the replica."""
    assert os.path.exists("/usr/bin/patroni"), "Patroni is missing; ./dev accept agent installs it"
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="witan-patroni-")))
        directory.chmod(0o755)
        members, agents = request.param(stack, directory)
        nodes = [Patroni(f"pg{number}", directory, agent) for number, agent in enumerate(agents, 1)]
        for node, role in zip(nodes, ("master", "replica"), strict=True):
            stack.callback(node.dispose)
            node.start()
            for agent in agents:
                eventually(lambda a=agent, n=node, r=role: named_by_dns(a, r) == [n.client_port.number], 120)
        nodes[0].sql("create table entries (number serial)")
        yield members, *nodes


def test_primary_outlives_each_member_and_replica_takes_over_from_a_dead_machine(site):
    members, primary, replica = site
    first = primary.timeline_and_start()
    inserts = 0

    def insert_for(seconds):
        nonlocal inserts
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for node in (primary, replica):
                assert named_by_dns(node.agent, "master") == [primary.client_port.number]
            primary.sql("insert into entries default values")
            inserts += 1
            assert primary.timeline_and_start() == first
            time.sleep(0.2)

    for member in members:
        member.kill()
        insert_for(2.5 * RETRY_S)
        member.start()
        insert_for(RETRY_S)
        member.wait_ready()
    eventually(lambda: replica.rows() == inserts)

    for process in (primary.agent, primary):
        process.kill()
    eventually(lambda: named_by_dns(replica.agent, "master") == [replica.client_port.number], 120)
    eventually(lambda: not replica.sql("select pg_is_in_recovery()")[0])
    replica.sql("insert into entries default values")
    assert (replica.rows(), replica.timeline_and_start()[0]) == (inserts + 1, first[0] + 1)
