"""A cluster that the previous release has set up by its manual is upgraded under load, and no file is edited.

The machines run the commands of the systemd units, or of the chart's pods, with their paths below the machine's folder.
The units and the templates come with each release. The settings, the chart's values and the contexts stay the old ones.
"""

import json
import pathlib
import re
import shlex
import shutil
import sys

import pytest
import yaml

import harness
from clusters.kubernetes_bed import programs_of
from clusters.machines import READY, Machine
from clusters.recommended import Recommended, User
from earlier import releases
from library_package import run
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.released]

RELEASE = releases.PREVIOUS
APIS = ("Etcd", "ZooKeeper", "Consul")
WRITERS = (f"env PYTHONPATH={harness.REPOSITORY}/tests/support GRPC_DNS_RESOLVER=native {sys.executable} -B "
           f"{harness.REPOSITORY}/tests/delivery/writers.py")


def relocated(machine, text):
    return re.sub(r"(/etc/witan|/var/lib/witan|/run/witan)", rf"{machine.folder}\1", text)


def put_file(machine, path, text, mode):
    file = pathlib.Path(relocated(machine, path))
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    file.chmod(mode)
    return file


def with_read_only(folder, line):
    """Shows the folder as a kubelet shows a Secret: in a read-only tmpfs. The mount ends with the process."""
    copy = f"(cd {folder} && mount -t tmpfs tmpfs {folder} && cp -a . {folder})"
    return "bash -c " + shlex.quote(f"{copy} && mount -o remount,ro {folder} && exec {line}")


def install(machine, release):
    """Selects the program for the later starts. None is the program under test."""
    program = releases.program(release) if release else harness.require_witan()
    machine.variables["PATH"] = f"{pathlib.Path(program).parent}:{machine.variables['PATH']}"
    machine.source = releases.source(release) if release else harness.REPOSITORY


class Package(Recommended):
    """Follows production.md with the Debian package, and also has an agent and an archiver."""

    def __init__(self, network):
        super().__init__(network, 3, start=False)
        self.agent, self.archiver = network.add("a1", "backup1", kind=Machine)
        for member in self.members:
            self._copy(member, "cluster.secret")
            self._configure(member, "witan.toml", 'cluster = "/etc/witan/cluster.secret"')

    def _copy(self, machine, name):
        file = self.operator.folder / name
        put_file(machine, f"/etc/witan/{name}", file.read_text(), file.stat().st_mode)

    def _configure(self, machine, name, line):
        text = (releases.source(RELEASE) / "packaging" / name).read_text() + line + "\n"
        put_file(machine, f"/etc/witan/{name}", relocated(machine, text), 0o644)

    def _start_unit(self, machine, name):
        unit = dict(re.findall(r"^(\w+)=(.*)", (machine.source / "packaging" / name).read_text(), re.MULTILINE))
        pathlib.Path(relocated(machine, unit["WorkingDirectory"])).mkdir(0o700, parents=True, exist_ok=True)
        machine.start(relocated(machine, unit["ExecStart"]).removeprefix("/usr/bin/"))

    def serve(self, member):
        self._start_unit(member, "witan.service")

    def forbid_bootstrap(self):
        for member in self.members:
            self._configure(member, "witan.toml", 'cluster = "/etc/witan/cluster.secret"\nmay-found = false')

    def add_other_processes(self):
        for machine, right in ((self.agent, "--agent"), (self.archiver, "--backup")):
            self.operator.witan("grant", machine.name, right)
            self._copy(machine, f"{machine.name}.context")
        self._configure(self.agent, "agent.toml", 'context = "/etc/witan/a1.context"')
        example = (releases.source(RELEASE) / "packaging/example.hcl").read_text()
        put_file(self.agent, "/etc/witan/agent.d/example.hcl", example, 0o644)
        self.archiver.variables["ARCHIVE_FLAGS"] = relocated(self.archiver, "--context /etc/witan/backup1.context")
        self.restart_other_processes(RELEASE)

    def restart_other_processes(self, release):
        for machine, name in ((self.archiver, "witan-archive.service"), (self.agent, "witan-agent.service")):
            if machine.process:
                machine.stop()
            install(machine, release)
            self._start_unit(machine, name)
        self.agent.retry("curl -sf 127.0.0.1:8500/v1/status/leader")
        self.archiver.retry(self._verification())

    def _verification(self):
        return relocated(self.archiver, "witan archive /var/lib/witan-archive --verify")

    def check_other_processes(self, app):
        address = "127.0.0.1:8500/v1/kv/shop/by-agent"
        assert self.agent.retry(f"curl -sf -H 'X-Consul-Token: {app.field('token')}' -X PUT {address}") == "true"
        self.archiver.stop()  # exits with 0 only if the archive has the last changes
        self.archiver.run(self._verification())


class Chart(Recommended):
    """Follows kubernetes.md. As with `helm upgrade --reuse-values`, the old chart's defaults remain as values."""

    def __init__(self, network):
        self.network, self.members, self.seed = network, [], "witan-members.default.svc"
        self.operator = self._add("ops", User)
        pods = self.add_members("witan-0", "witan-1", "witan-2")
        founders = ",".join(pod.name for pod in pods)
        self.operator.witan("init", "cluster.secret", "--name", "witan", "--seeds", self.seed, "--founders", founders)
        self.values = {"image": "witan:1"}

    def _render(self, pod):
        printed = run(programs_of("kubernetes-helm") / "helm", "template", "witan", pod.source / "deploy/chart",
                      f"--values={releases.source(RELEASE)}/deploy/chart/values.yaml", "--values=-",
                      input=json.dumps(self.values), env={})
        return {one["kind"]: one for one in yaml.safe_load_all(printed) if one}

    def _command(self, pod, container):
        fields = {"metadata.name": pod.name, "status.podIP": pod.address}
        variables = {one["name"]: one.get("value") or fields[one["valueFrom"]["fieldRef"]["fieldPath"]]
                     for one in container["env"] if "secretKeyRef" not in one.get("valueFrom", {})}
        words = ["env", *map("=".join, variables.items()), *container["command"], *container["args"]]
        line = shlex.join(re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], word) for word in words)
        return with_read_only(relocated(pod, "/etc/witan"), relocated(pod, line))

    def serve(self, pod):
        objects = self._render(pod)
        spec = objects["StatefulSet"]["spec"]["template"]["spec"]
        (mode,) = (volume["secret"]["defaultMode"] for volume in spec["volumes"] if volume["name"] == "cluster")
        put_file(pod, "/etc/witan/cluster/cluster.secret", (self.operator.folder / "cluster.secret").read_text(), mode)
        put_file(pod, "/etc/witan/members/members", objects["ConfigMap"]["data"]["members"], 0o644)
        shutil.rmtree(relocated(pod, "/run/witan"), ignore_errors=True)
        for volume in ("/run/witan", "/var/lib/witan"):
            pathlib.Path(relocated(pod, volume)).mkdir(parents=True, exist_ok=True)
        for container in spec["initContainers"]:
            pod.run(self._command(pod, container))
        pod.start(self._command(pod, *spec["containers"]))

    def forbid_bootstrap(self):
        self.values["mayFound"] = False


class Application:
    """Has a grant of the previous release. It writes through all three APIs, and holds a lock with the old program."""

    def __init__(self, cluster, in_pod):
        self.machine = cluster.grant("shop", "--write", "/shop/", "--write", "/consul/shop/")
        self.in_pod, self.host = in_pod, cluster.seed
        if in_pod:  # Kubernetes mounts a Secret read-only, and by default with this mode
            text = self.machine.context.read_text()
            self.machine.context = put_file(self.machine, "/etc/witan/shop.context", text, 0o644)
            self.machine.variables["WITAN_CONTEXT"] = str(self.machine.context)
        self.witan("put /shop/zookeeper parent")
        self.machine.run("touch " + " ".join(f"{api}.written" for api in APIS))
        self.writers = self.machine.spawn(f"{WRITERS} write {self.machine.context} {self.host}", "writers.log")
        self.holder = self.machine.spawn("witan lock /shop/lock -- bash -c 'echo held; exec sleep 3600'", "lock.log")
        eventually(lambda: "held" in (self.machine.folder / "lock.log").read_text(), 60)
        self.lock = self.witan("get /shop/lock --prefix --keys")
        assert self.lock

    def witan(self, words, code=0):
        line = f"witan {words}"
        return self.machine.run(with_read_only(self.machine.context.parent, line) if self.in_pod else line, code)

    def _counts(self):
        return [len((self.machine.folder / f"{api}.written").read_text().split()) for api in APIS]

    def progress(self):
        before = self._counts()
        eventually(lambda: all(map(int.__gt__, self._counts(), before, strict=True)), 60, "an API accepts no writes")

    def check(self):
        self.progress()
        self.writers.kill()
        assert self.machine.run(f"{WRITERS} check {self.machine.context} {self.host}").count(" 0 lost") == len(APIS)
        assert self.holder.poll() is None and self.lock in self.witan("get /shop/lock --prefix --keys")
        self.witan("put /shop/after x")
        assert "permission denied" in self.witan("put /bank/after x", code=1)


def roll(cluster, release, progress=lambda: None):
    for member in reversed(cluster.members):
        member.stop()
        install(member, release)
        cluster.serve(member)
        member.logs(READY)
        cluster.settles()
        progress()


@pytest.mark.parametrize("kind", [Package, Chart])
def test_cluster_of_the_previous_release_upgrades_without_an_edit(machine_network, kind):
    default = machine_network.folder / "bin/witan"  # for `witan init`, the grants and the application
    default.unlink()
    default.symlink_to(releases.program(RELEASE))
    cluster = kind(machine_network)
    for member in cluster.members:
        install(member, RELEASE)
        cluster.serve(member)
    cluster.settles()
    cluster.forbid_bootstrap()
    roll(cluster, RELEASE)
    app = Application(cluster, in_pod=kind is Chart)
    app.progress()
    if kind is Package:
        cluster.add_other_processes()
        cluster.restart_other_processes(None)  # the manual upgrades the archiver before the members

    roll(cluster, None, app.progress)
    for machine in (cluster.operator, app.machine):
        install(machine, None)
    cluster.settles()
    level = f"\nwitan_feature_level {releases.NEWEST_LEVEL}\n"
    eventually(lambda: all(level in cluster.operator.metrics(member).text for member in cluster.members), 60)
    roll(cluster, None, app.progress)  # this start reads what the new program has stored
    app.check()
    if kind is Package:
        cluster.check_other_processes(app.machine)
