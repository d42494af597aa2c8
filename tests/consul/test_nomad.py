"""Nomad's workloads log in with their identities. `./dev accept moving` runs this test."""

import json
import shutil
import subprocess
import tempfile

import pytest

import harness
from clusters import sites
from consul_server import call
from foreign import conda_forge
from scenes.secured_consul import ROOT, start_server
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.moving, pytest.mark.timeout(900)]
ADDRESS = "127.0.0.1:4646"  # in a network namespace that has only loopback
JOB = """
job "shop" {
  group "g" {
    service { name = "shop" }
    task "t" {
      driver = "raw_exec"
      consul {}
      config {
        command = "/bin/sleep"
        args = ["300"]
      }
      template {
        data = "{{ key `shop/greeting` }}"
        destination = "local/greeting"
        change_mode = "noop"
      }
    }
  }
}
"""
# As root, Nomad would create control groups. Its tasks end with its namespace of processes.
ISOLATION = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc",
             "setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "--pdeathsig=KILL"]


class Nomad(harness.Server):
    def configure(self, program, consul, token):
        identity = {"aud": ["consul.io"], "ttl": "1h"}
        settings = {
            "data_dir": str(self.data_dir), "bind_addr": "127.0.0.1", "disable_update_check": True,
            "advertise": dict.fromkeys(("http", "rpc", "serf"), "127.0.0.1"),
            "server": {"enabled": True, "bootstrap_expect": 1},
            "client": {"enabled": True, "network_interface": "lo", "cpu_total_compute": 2000, "options": {
                "fingerprint.denylist": "env_aws,env_gce,env_azure,env_digitalocean", "driver.allowlist": "raw_exec",
                "driver.raw_exec.enable": "1"}},
            "consul": {"address": consul.consul_listen, "token": token, "service_identity": identity,
                       "task_identity": identity},
        }
        (self.directory / "nomad.json").write_text(json.dumps(settings))
        self.program = program
        self.variables = {"CONSUL_HTTP_ADDR": consul.consul_listen, "CONSUL_HTTP_TOKEN": ROOT}

    def argv(self):
        return [*ISOLATION, self.program, "agent", f"-config={self.directory}/nomad.json"]

    def greetings(self):
        return [file.read_text() for file in self.data_dir.glob("alloc/*/t/local/greeting")]

    def run(self, *words, stdin=""):
        subprocess.run([self.program, *words], input=stdin, env=self.variables, text=True, check=True, timeout=120)


def test_a_job_reads_kv_and_registers_its_service_by_its_workload_identity(stack, tmp_path):
    program = conda_forge.installed("nomad", "1.11.3") / "bin/nomad"
    stack.enter_context(sites.alone())
    consul = start_server(stack, tmp_path)
    rules = ('agent_prefix "" { policy = "read" } node_prefix "" { policy = "write" } '
             'service_prefix "" { policy = "write" }')
    consul.ask("PUT", "acl/policy", {"Name": "without-keys", "Rules": rules})
    folder = stack.enter_context(tempfile.TemporaryDirectory())
    shutil.chown(folder, "nobody")
    nomad = Nomad("nomad", folder)
    stack.callback(nomad.dispose)
    token = consul.ask("PUT", "acl/token", {"Policies": [{"Name": "without-keys"}]})
    nomad.configure(program, consul, token["SecretID"])
    nomad.start()
    eventually(lambda: "ready" in call(ADDRESS, "GET", "/v1/nodes").text, 120, ignoring=OSError)

    nomad.run("setup", "consul", "-y", f"-jwks-url=http://{ADDRESS}/.well-known/jwks.json")
    for greeting in ("hello", "with a new key"):
        consul.ask("PUT", "kv/shop/greeting", greeting)
        nomad.run("job", "run", "-detach", "-", stdin=JOB)
        eventually(lambda text=greeting: text in nomad.greetings(), 90)
        eventually(lambda: consul.ask("GET", "catalog/service/shop"), 60)
        eventually(lambda: '"ClientStatus":"running"' in call(ADDRESS, "GET", "/v1/allocations").text, 60)
        assert len(consul.ask("GET", "acl/tokens?authmethod=nomad-workloads")) == 2
        nomad.run("job", "stop", "-purge", "-detach", "shop")
        eventually(lambda: not consul.ask("GET", "acl/tokens?authmethod=nomad-workloads"), 90)
        nomad.run("operator", "root", "keyring", "rotate", "-now")
