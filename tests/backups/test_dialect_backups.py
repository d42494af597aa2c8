"""The backup jobs of the originals, and backup and restore with the settings of each dialect."""

import json
import shutil
import subprocess

import pytest

import client
import consul_server
import harness
import zk_client as zk
from clients import consul_agents
from clients.commands import witan
from clients.etcd_command import WitanAsEtcd
from earlier import releases
from scenes import access
from waiting import eventually


@pytest.mark.parametrize("keys", [0, 12_000])
def test_etcds_tools_accept_the_snapshot_and_restore_has_all_of_it(tmp_path, keys):
    file = str(tmp_path / "snapshot.db")
    with harness.Cluster("etcd", 1, tmp_path, server_class=WitanAsEtcd) as cluster:
        server = cluster[0]
        with client.Client(server.endpoint) as etcd:
            for first in range(0, keys, 100):
                etcd.call("Txn", success=[{"request_put": {"key": b"%d" % (first + i)}} for i in range(100)])
        witan("quota", "set", "/only-witan/", "--keys", 1, endpoints=server.endpoint)
        assert harness.etcdctl(server.endpoint, "snapshot", "save", file).code == 0
        eventually(lambda: "backup_age_s" in witan("status", "--json", endpoints=server.endpoint))
        status = json.loads(harness.etcdctl("", "snapshot", "status", file, "-w", "json").out)
        assert status["totalKey"] >= keys and status["revision"] == (keys and 1 + keys // 100)
        assert harness.etcdctl("", "snapshot", "restore", file, "--data-dir", str(tmp_path / "etcd")).code != 0
        witan("backup", tmp_path / "own.db", endpoints=server.endpoint)
        assert (tmp_path / "own.db").read_bytes().startswith(b"WITANSTO")
        witan("export", "etcd", tmp_path / "real.db", "--backup", file)
        (tmp_path / "short.db").write_bytes((tmp_path / "snapshot.db").read_bytes()[:20_000])
        assert "is damaged" in witan("restore", tmp_path / "short.db", "--dry-run", code=1)

        for settings in (["--data-dir", server.data_dir], ["--", "/usr/bin/etcd", *server.argv()[1:]]):
            server.stop()
            shutil.rmtree(server.data_dir)
            assert json.loads(witan("restore", file, "--json", "--hold-writes=1ms", *settings))["keys"] == keys
            server.initial_cluster = server.initial_cluster.replace(server.name, "any")
            server.name = "any"
            server.start().wait_ready()
            assert "/only-witan/" in witan("quota", "list", endpoints=server.endpoint)


@pytest.mark.accept
@pytest.mark.released
def test_a_released_backup_command_saves_a_member_named_etcd(tmp_path):
    with harness.Cluster("etcd", 1, tmp_path, server_class=WitanAsEtcd) as cluster:
        witan("put", "k", "v", endpoints=cluster.endpoints)
        command = [releases.program(releases.PREVIOUS), "backup", tmp_path / "b.db", "--endpoints", cluster.endpoints]
        subprocess.run(command, check=True, timeout=60)
    assert json.loads(witan("restore", tmp_path / "b.db", "--json", "--data-dir", tmp_path / "new"))["keys"] == 1


class ZooCfgServer(harness.WitanServer):
    def argv(self):
        file = self.directory / "zoo.cfg"
        file.write_text(f"dataDir={self.data_dir}\nclientPortAddress=127.0.0.1\nclientPort={self.client_port.number}\n")
        return [harness.require_witan(), "zookeeper", str(file)]


def test_a_zoo_cfg_suffices_for_backup_and_restore(tmp_path):
    with harness.Cluster("witan", 1, tmp_path, server_class=ZooCfgServer) as cluster:
        server = cluster[0]
        with zk.connect(server.endpoint) as session:
            session.value(zk.create("/a", b"1"))
        witan("backup", tmp_path / "b.db", "--", *server.argv()[1:])
        server.kill()
        shutil.rmtree(server.data_dir)
        witan("restore", tmp_path / "b.db", "--hold-writes=1ms", "--", *server.argv()[1:])
        server.start().wait_ready()
        with zk.connect(server.endpoint) as session:
            assert session.value(zk.get_data("/a"))[0] == b"1"


def test_three_servers_of_consul_agent_start_from_a_backup(tmp_path):
    with consul_agents.Datacenter(consul_agents.witan_as_consul(), tmp_path, 3) as datacenter:
        first = datacenter.servers[0]
        first.put("/v1/kv/k", "1")
        witan("backup", tmp_path / "b.db", "--data-dir", first.data_dir)
        for server in datacenter.servers:
            server.kill()
            shutil.rmtree(server.data_dir)
        witan("restore", tmp_path / "b.db", "--hold-writes=1ms", "--", "consul", *first.argv()[1:])
        for server in datacenter.servers:
            assert server.start().wait_ready().get("/v1/kv/k?raw").text == "1"
        eventually(lambda: len(first.get("/v1/status/peers").json) == 3)


def test_consuls_snapshot_has_tokens_policies_and_the_authority(tmp_path):
    witan("key", tmp_path / "ca.key")
    sealed = f"--ca-key-file={tmp_path}/ca.key"
    with access.secured(tmp_path / "old", sealed) as old, access.secured(tmp_path / "new", sealed) as new:
        app = old.consul_token("app", 'key_prefix "app/" { policy = "write" } service "web" { policy = "write" }')
        role = old.root.consul("PUT", "acl/role", {"Name": "r", "Policies": [{"Name": "app"}]}).json
        by_role = old.root.consul("PUT", "acl/token", {"Roles": [{"ID": role["ID"]}], "Local": True}).json
        assert app.consul("PUT", "kv/app/k", "1").json
        roots = app.consul("GET", "connect/ca/roots").json
        snapshot = old.root.consul("GET", "snapshot").body

        operator = new.consul_token("app", 'acl = "write"')
        assert operator.consul("GET", "connect/ca/roots").json["ActiveRootID"] != roots["ActiveRootID"]
        assert operator.consul("PUT", "snapshot", snapshot).status == 200
        assert operator.consul("GET", "acl/tokens").status == 403
        for secret in (app.token, by_role["SecretID"]):
            caller = new.with_token(secret)
            assert caller.consul("GET", "kv/app/k?raw").text == "1" and caller.consul("PUT", "kv/k", "1").status == 403
        assert caller.consul("GET", "connect/ca/roots").json["ActiveRootID"] == roots["ActiveRootID"]
        assert roots["TrustDomain"] in caller.consul("GET", "agent/connect/ca/leaf/web").json["ServiceURI"]
        assert new.root.consul("PUT", "snapshot", snapshot).status == 200
        assert not new.root.get(b"/witan/restore").kvs

    with consul_server.cluster(1, tmp_path / "without-key") as cluster:
        assert "nothing was restored" in cluster[0].call("PUT", "/v1/snapshot", snapshot).text
