"""Runs the commands of deploy/ as plain processes, on a copy of this machine. Each pod has its own network."""

import json
import re
import shlex

import pytest
import yaml

import harness
import library_package
from clusters import private_machine
from waiting import eventually

pytestmark = pytest.mark.long

DEPLOY = harness.REPOSITORY / "deploy"
MANIFEST = (DEPLOY / "statefulset.yaml").read_text()
PODS = ("witan-0", "witan-1", "witan-2")
CLIENT = "--cacert /run/certs/ca.pem --cert /run/certs/root.pem --key /run/certs/root.key"


class Image:
    """The last stage of the Dockerfile. /mnt has the packages of the first stage."""

    def __init__(self, shell):
        self.shell, self.environment, self.hosts = shell, {}, {}
        shell("userdel witan || true; groupdel witan || true; rm -rf /etc/apt/sources.list*")
        stage = (DEPLOY / "Dockerfile").read_text().replace("\\\n", "").split("\nFROM ")[-1]
        for instruction, text in re.findall(r"^([A-Z]+) (.*)", stage, re.MULTILINE):
            if instruction == "COPY":
                shell(text.replace("--from=build /src/build/packages", "cp /mnt"))
            elif instruction == "RUN":
                shell(text)
            elif instruction == "ENV":
                self.environment.update([text.split("=", 1)])
            elif instruction == "USER":
                self.user, self.group = text.split(":")
            elif instruction == "CMD":
                self.command = json.loads(text)
        shell("ip link add name hub type bridge; ip address add 10.0.0.1/24 dev hub; ip link set hub up")

    def run(self, name, host, command, environment, mounts):
        """Starts a container at 10.0.0.`host`, with a read-only root. `mounts` is {path in the container: folder}."""
        binds = "".join(f"mount --bind {folder} {path}; " for path, folder in mounts.items())
        words = [
            "setpriv",
            f"--reuid={self.user}",
            f"--regid={self.group}",
            "--clear-groups",
            "--no-new-privs",
            "env",
            "-i",
            *(f"{variable}={text}" for variable, text in (self.environment | environment).items()),
            *command,
        ]
        inside = (f"ip link add name eth0 type veth peer name pod{host} netns 1;"
                  f" ip address add 10.0.0.{host}/24 dev eth0; ip link set eth0 up; ip link set lo up;"
                  f" nsenter -t 1 -n ip link set pod{host} master hub up; {binds}"
                  f"mount -o remount,bind,ro /; exec {shlex.join(words)}")
        self.shell(f"mkdir -p {' '.join(mounts)}; unshare --mount --net bash -ec {shlex.quote(inside)}"
                   f" >> /run/{name}.log 2>&1 < /dev/null & echo $! > /run/{name}.pid")

    def stop(self, name):
        pid = self.shell(f"cat /run/{name}.pid")
        self.shell(f"kill {pid}")
        eventually(lambda: not self.shell(f"readlink /proc/{pid}/exe || true"), 30)

    def publish(self, name, host):
        """Does the part of the cluster's DNS."""
        self.hosts[name] = f"10.0.0.{host} {name}.witan {name}.witan.default.svc\n"
        self.shell(
            "cat > /etc/hosts.new; mv /etc/hosts.new /etc/hosts", "127.0.0.1 localhost\n" + "".join(self.hosts.values())
        )

    def wait_for(self, url):
        try:
            eventually(lambda: self.shell(f"curl -s -m 5 -o /dev/null -w '%{{http_code}}' {url} || true") == "200", 60)
        except AssertionError as error:
            raise AssertionError(self.shell("tail -n 20 /run/*.log")) from error


class StatefulSet:
    def __init__(self, image):
        self.image, self.shell = image, image.shell
        (document,) = [one for one in yaml.safe_load_all(MANIFEST) if one["kind"] == "StatefulSet"]
        assert document["spec"]["replicas"] == len(PODS)
        self.pod = document["spec"]["template"]["spec"]
        (self.container,) = self.pod["containers"]
        self.shell("cd /run; " + "; ".join(re.findall(r"^#   (witan .*)", MANIFEST, re.MULTILINE)))
        files = " ".join(re.findall(r"--from-file=(\S+)", MANIFEST))
        group, mode = self.pod["securityContext"]["fsGroup"], self.pod["volumes"][0]["secret"]["defaultMode"]
        self.shell(f"cd /run; mkdir secret; install -g {group} -m {mode:o} {files} secret")

    def start(self, name, host, **changed):
        fields = {"metadata.name": name, "metadata.namespace": "default"}
        environment = {one["name"]: one.get("value") or fields[one["valueFrom"]["fieldRef"]["fieldPath"]]
                       for one in self.container["env"]} | changed
        command = [
            re.sub(r"\$\((\w+)\)", lambda found: environment[found[1]], word) for word in self.container["command"]
        ]
        self.shell(f"install -d -g {self.pod['securityContext']['fsGroup']} -m 2775 /run/{name} /run/{name}/lost+found")
        folders = {"data": f"/run/{name}", "tls": "/run/secret"}
        mounts = {mount["mountPath"]: folders[mount["name"]] for mount in self.container["volumeMounts"]}
        self.image.run(name, host, command, environment, mounts)
        # The name exists only some time after the start. Until then, the members refuse a pod that wants to join.
        if environment["ETCD_INITIAL_CLUSTER_STATE"] == "existing":
            eventually(lambda: f"not valid for 10.0.0.{host}:" in self.shell("cat /run/witan-*.log"), 60)
        else:
            self.probe("startupProbe", host)
        self.image.publish(name, host)
        self.probe("startupProbe", host)

    def probe(self, kind, host):
        request = self.container[kind]["httpGet"]
        (port,) = [one["containerPort"] for one in self.container["ports"] if one["name"] == request["port"]]
        self.image.wait_for(f"http://10.0.0.{host}:{port}{request['path']}")

    def witan(self, words, pod=PODS[0]):
        return self.shell(f"witan {words} --endpoints https://{pod}.witan.default.svc:2379 {CLIENT}")


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    folder = tmp_path_factory.mktemp("packages")
    library_package.run("cpack", "-R", 1, "-B", folder, cwd=library_package.build_directory(), umask=0o022)
    return folder


@pytest.fixture
def image(packages, tmp_path):
    machine = tmp_path / "machine"
    machine.mkdir()
    with private_machine.running(machine, packages) as shell:
        yield Image(shell)


def test_container_keeps_its_data_in_the_volume(image):
    image.shell("cp -a /var/lib/witan /run/volume")
    image.run("single", 4, image.command, {}, {"/var/lib/witan": "/run/volume"})
    eventually(lambda: "only programs on this machine are served" in image.shell("cat /run/single.log"), 60)
    image.shell("! witan put k anonymous --endpoints 10.0.0.4:2379 --timeout 1s")
    image.stop("single")
    for host, command, output in ((2, "put k v", ""), (3, "get k", "v")):
        image.run("single", host, image.command, {"WITAN_INSECURE_CLIENTS": "true"}, {"/var/lib/witan": "/run/volume"})
        image.wait_for(f"http://10.0.0.{host}:2379/readyz")
        assert image.shell(f"witan {command} --endpoints 10.0.0.{host}:2379").endswith(output)
        image.stop("single")


def test_pods_return_at_new_addresses_and_with_an_empty_volume(image):
    members = StatefulSet(image)
    for first in (10, 20):  # the second time, all pods have moved at once
        for host, name in enumerate(PODS, first):
            members.start(name, host)
        for host in range(first, first + len(PODS)):
            members.probe("readinessProbe", host)
            members.probe("livenessProbe", host)
        members.witan(f"put k{first} v")
        for name in PODS if first == 10 else PODS[2:]:
            image.stop(name)
    image.shell("rm -r /run/witan-2")
    image.wait_for("http://10.0.0.20:2381/health")
    members.witan("member remove witan-2")
    members.witan("member add witan-2 --peer-urls https://witan-2.witan:2380")
    members.start("witan-2", 30, ETCD_INITIAL_CLUSTER_STATE="existing")
    members.probe("readinessProbe", 30)
    assert [members.witan(f"get {key}", "witan-2") for key in ("k10", "k20")] == ["v", "v"]
    assert members.witan("status").endswith("healthy")
