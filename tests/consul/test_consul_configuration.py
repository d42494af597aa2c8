"""Configurations as people write them for Consul: HCL, templates, `consul validate`, and the reload of definitions."""

import contextlib
import re
import signal
import subprocess

import pytest

import harness
from consul_server import call
from waiting import eventually

NODE_ID = "adf4238a-882b-9ddc-4a9d-5b6758e4159e"
WEB = """
node_meta { rack = "r1" }
service {
  name = "web"
  port = 80
  weights { passing = 5 }
  check { ttl = "1m" }
}
check { id = "disk", ttl = "1m" }
"""


def consul(*words):
    argv = [harness.require_witan(), "consul", *words]
    return subprocess.run(argv, capture_output=True, text=True, timeout=30, env={})


class Process(contextlib.ExitStack):
    """A process that reads `definitions`, a file in the directory `files`."""

    def __init__(self, directory):
        super().__init__()
        self.directory, self.files = directory, directory / "files"
        self.files.mkdir()
        self.definitions = self.files / "web.hcl"
        self.definitions.write_text(WEB)
        self.http, self.serf = harness.Port(), harness.Port()
        self.callback(self.http.release)
        self.callback(self.serf.release)

    def start(self, *words):
        self.running = self.enter_context(harness.RunningProcess([harness.require_witan(), *words], env={}))
        eventually(lambda: self.get("health/node/one") and self.checks() >= {"disk", "service:web"})
        return self

    def start_consul_server(self, *flags):
        (self.files / "agent.hcl").write_text(f"""
            server    = true  # a comment
            bootstrap = true
            node_name = "one"
            data_dir  = "{self.directory}/data"
            bind_addr = "{{{{ GetAllInterfaces | include \\"address\\" \\"^127.0.0.1$\\" | attr \\"address\\" }}}}"
            ports {{ http = {self.http.number}, dns = -1, serf_lan = {self.serf.number} }}
        """)
        (self.files / "empty.json").touch()
        return self.start("consul", "agent", f"-config-dir={self.files}", *flags)

    def get(self, path):
        with contextlib.suppress(ConnectionError):
            response = call(self.http.address, "GET", f"/v1/{path}")
            return response.json if response.status == 200 else None
        return None

    def checks(self):
        return {check["CheckID"] for check in self.get("health/node/one")} - {"serfHealth"}

    def log_line_with(self, text):
        while (line := self.running.line(30)) is not None:
            if text in line:
                return line
        raise AssertionError(self.running.lines)


@pytest.fixture
def process(tmp_path):
    with Process(tmp_path) as one:
        yield one


def test_server_starts_from_a_directory_of_hcl(process):
    process.start_consul_server("-node-id", NODE_ID.upper(), "-node-meta=zone:a", "-hcl", 'datacenter = "east"')
    (instance,) = process.get("health/service/web?node-meta=rack:r1&node-meta=zone:a")
    assert (instance["Node"]["ID"], instance["Node"]["Datacenter"]) == (NODE_ID, "east")
    assert instance["Node"]["Address"] == "127.0.0.1"
    assert instance["Service"]["Weights"] == {"Passing": 5, "Warning": 1}


def test_services_command_reads_the_forms_of_files(process):
    process.start_consul_server()
    file = process.directory / "more.hcl"
    file.write_text('service { name = "a", weights { warning = 2 } }\nservice { name = "b", check = [{ ttl = "1m" }] }')
    address = f"-http-addr={process.http.address}"
    assert consul("services", "register", address, file).stdout == "Registered service: a\nRegistered service: b\n"
    assert process.get("agent/services")["a"]["Weights"] == {"Passing": 1, "Warning": 2}
    assert "service:b" in process.checks()
    assert consul("services", "deregister", address, file).returncode == 0
    assert set(process.get("agent/services")) == {"web"}


def test_validate_names_the_line_and_starts_nothing(process):
    settings = process.files / "agent.hcl"
    settings.write_text(f'data_dir = "{process.directory}/data"\nbind_addr = "127.0.0.1"\npid_file = "{settings}.pid"')
    done = consul("validate", process.files)
    assert (done.returncode, done.stdout) == (0, "Configuration is valid!\n")
    assert "needs -retry-join" in done.stderr
    done = consul("validate", "-quiet", settings, process.definitions)
    assert (done.returncode, done.stdout + done.stderr) == (0, "")
    assert {path.name for path in process.directory.rglob("*")} == {"files", "agent.hcl", "web.hcl"}

    process.definitions.write_text(WEB.replace("port", "prot"))
    done = consul("validate", "-quiet", process.files)
    assert done.returncode == 1
    assert done.stderr == f'Config validation failed: {process.definitions}, line 5: unknown field "prot"\n'
    assert "cannot be read" in consul("validate", process.directory / "missing").stderr


def test_commented_settings_of_the_agent_package_are_valid(tmp_path):
    for name in ("agent.toml", "example.hcl"):
        text = (harness.REPOSITORY / "packaging" / name).read_text()
        (tmp_path / name).write_text(re.sub(r"^#(?! \S)", "", text, flags=re.MULTILINE))
    # The last check of the settings fails, so that the agent does not start.
    argv = [harness.require_witan(), "agent", f"--config={tmp_path}/agent.toml", f"--config-dir={tmp_path}"]
    done = subprocess.run([*argv, "--consul-listen=off", "--dns-listen=off"], capture_output=True, text=True, env={})
    assert "are both off" in done.stderr


def test_all_client_addresses_answer(process):
    process.start_consul_server("-client", "127.0.0.1 127.0.0.2")
    assert "web" in call(f"127.0.0.2:{process.http.number}", "GET", "/v1/agent/services").json


@pytest.mark.parametrize("command", ["consul agent", "serve", "agent"])
def test_reload_follows_the_files_and_ignores_a_bad_file(process, command, make_cluster):
    if command == "serve":
        closed = [f"--{port}-listen=off" for port in ("etcd", "peer", "zookeeper", "dns")]
        process.start("serve", "--name=one", f"--data-dir={process.directory}/data", *closed,
                      f"--consul-listen={process.http.address}", f"--consul-definitions={process.definitions}")
    elif command == "agent":
        process.start("agent", "--name=one", f"--data-dir={process.directory}/data", "--dns-listen=off",
                      f"--endpoints={make_cluster(1)[0].client_port.address}", "--advertise=127.0.0.2",
                      f"--consul-listen={process.http.address}", f"--config-dir={process.files}")
    else:
        process.start_consul_server()

    def reload(text):
        process.definitions.write_text(text)
        process.running.process.send_signal(signal.SIGHUP)

    reload('service { name = "db" }\n\nservice { name = web }')
    process.log_line_with(f"{process.definitions}, line 3: expected a value")
    assert set(process.get("agent/services")) == {"web"}
    assert process.checks() == {"disk", "service:web"}

    seen = process.directory / "seen"
    reload(f'service {{ name = "db" }}\nwatches {{ type = "services", args = ["cp", "/dev/stdin", "{seen}"] }}')
    eventually(lambda: set(process.get("agent/services")) == {"db"} and not process.checks())
    eventually(lambda: not process.get("catalog/nodes?node-meta=rack:r1"))
    eventually(lambda: seen.exists() and '"db"' in seen.read_text())
