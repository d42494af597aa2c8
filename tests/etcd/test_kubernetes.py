"""A real kube-apiserver, whose data moves from Debian's etcd to three members with kubeadm's flags, and back."""

import contextlib
import json
import re
import subprocess

import pytest
import yaml

import harness
from clients.commands import witan
from clients.etcd_command import import_into, restore_into_etcd, witan_as_etcd
from foreign import conda_forge
from foreign.kube_apiserver import VERSION, KubeApiServer
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.etcd]

ADDRESS = "192.0.2.1"  # kubeadm refuses a loopback address; the test replaces this one before any start
LISTS = ("/api/v1/configmaps", "/api/v1/secrets", "/api/v1/namespaces", "/api/v1/events", "/apis/apps/v1/deployments",
         "/apis/rbac.authorization.k8s.io/v1/clusterroles")


def run_kubeadm(programs, directory, name, etcd_version):
    """Makes the certificates of a member in `directory`, and returns the command of its manifest."""
    api = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
    node = {"name": name, "criSocket": "unix:///nonexistent"}
    documents = [
        api
        | {"kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": ADDRESS}, "nodeRegistration": node},
        api
        | {
            "kind": "ClusterConfiguration",
            "kubernetesVersion": VERSION,
            "certificatesDir": str(directory),
            "etcd": {"local": {"dataDir": str(directory / "data"), "imageTag": etcd_version}},
        },
    ]
    (directory / "kubeadm.yaml").write_text("\n---\n".join(map(json.dumps, documents)))

    def phase(*words):
        command = [
            "unshare",
            "--net",
            programs / "kubeadm",
            "init",
            "phase",
            *words,
            "--config",
            directory / "kubeadm.yaml",
        ]
        return subprocess.run(command, capture_output=True, text=True, timeout=120, check=True,
                              env={"PATH": "/usr/bin", "KUBEADM_INIT_DRYRUN_DIR": str(directory / "dry")}).stdout

    for certificate in ("etcd-ca", "etcd-server", "etcd-peer", "apiserver-etcd-client"):
        phase("certs", certificate)
    return re.findall(r"^    - (--.*)", phase("etcd", "local", "--dry-run"), re.MULTILINE)


class Member(harness.Server):
    """A process with the flags of kubeadm's manifest. Only addresses and the list of members are replaced."""

    peer_scheme = "https://"

    def __init__(self, programs, directory, name, kind, authority=None):
        super().__init__(name, directory / name)
        self.kind, self.metrics_port = kind, harness.Port()
        self.ready_line = "serving client traffic securely" if kind == "etcd" else harness.WitanServer.ready_line
        (self.directory / "etcd").mkdir()
        for file in ("ca.crt", "ca.key") if authority else ():
            (self.directory / "etcd" / file).write_bytes((authority / "etcd" / file).read_bytes())
        self.flags = run_kubeadm(programs, self.directory, name, "3.4.23-0" if kind == "etcd" else "3.6.5-0")

    def argv(self):
        text = "\n".join(self.flags).replace("https://127.0.0.1:2379,", "")
        for old, port in ((f"{ADDRESS}:2379", self.client_port), (f"{ADDRESS}:2380", self.peer_port),
                          ("127.0.0.1:2381", self.metrics_port)):
            text = text.replace(old, port.address)
        flags = [*text.splitlines(), f"--initial-cluster={self.initial_cluster}"]
        return ["/usr/bin/etcd", "--logger=zap", *flags] if self.kind == "etcd" else [witan_as_etcd(), *flags]

    def client_flags(self):
        return ("--endpoints", f"https://{self.endpoint}", "--cacert", self.directory / "etcd/ca.crt", "--cert",
                self.directory / "apiserver-etcd-client.crt", "--key", self.directory / "apiserver-etcd-client.key")

    def dispose(self):
        super().dispose()
        self.metrics_port.release()


class ApiServer(KubeApiServer):
    def start_on(self, *members):
        def is_ready():
            assert self.running(), self.log_tail()
            return self.is_ready()

        files = members[0].directory
        self.store_flags = [
            "--etcd-servers=" + ",".join(f"https://{member.endpoint}" for member in members),
            f"--etcd-cafile={files}/etcd/ca.crt",
            f"--etcd-certfile={files}/apiserver-etcd-client.crt",
            f"--etcd-keyfile={files}/apiserver-etcd-client.key",
        ]
        self.start()
        eventually(is_ready, 180)

    def objects(self):
        return {path: self.call("GET", path)["items"] for path in LISTS}

    def work(self, namespace):
        """Creates, changes and deletes objects. Returns the resource version of the namespace, which comes first."""
        version = self.call("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})["metadata"][
            "resourceVersion"
        ]
        base = f"/api/v1/namespaces/{namespace}"
        for number in range(60):
            made = self.call(
                "POST", f"{base}/configmaps", {"metadata": {"name": f"c{number}"}, "data": {"a": "x" * 5000}}
            )
            if number % 3 == 0:
                self.call("PUT", f"{base}/configmaps/c{number}", made | {"data": {"a": "changed"}})
            if number % 5 == 0:
                self.call("DELETE", f"{base}/configmaps/c{number}")
        self.call("POST", f"{base}/secrets", {"metadata": {"name": "s"}, "data": {"a": "AP8="}})
        self.call("POST", f"{base}/events", {"metadata": {"name": "e"}, "involvedObject": {"namespace": namespace}})
        pods = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "none"}]}}
        self.call("POST", f"/apis/apps/v1/namespaces/{namespace}/deployments",
                  {"metadata": {"name": "d"}, "spec": {"selector": {"matchLabels": {"a": "b"}}, "template": pods}})
        return version

    def namespaces_at(self, version):
        path = f"/api/v1/namespaces?resourceVersion={version}&resourceVersionMatch=Exact"
        return {item["metadata"]["name"] for item in self.call("GET", path)["items"]}


def test_objects_and_resource_versions_survive_the_move_and_the_way_back(tmp_path):
    programs = conda_forge.installed("kubernetes-server", VERSION) / "bin"
    with contextlib.ExitStack() as stack:
        def own(process):
            stack.callback(process.dispose)
            return process

        old, api = own(Member(programs, tmp_path, "old", "etcd")), own(ApiServer(programs, tmp_path))
        api.start_on(old.start().wait_ready())
        first = api.work("on-etcd")
        before = api.objects()
        api.kill()
        witan("backup", tmp_path / "etcd.db", *old.client_flags())
        old.stop()

        members = [own(Member(programs, tmp_path, name, "witan", old.directory)) for name in ("n1", "n2", "n3")]
        initial_cluster = ",".join(member.initial_cluster for member in members)
        for member in members:
            member.initial_cluster = initial_cluster
            assert import_into(member, tmp_path / "etcd.db")["leases"] > 0
            member.start()
        api.start_on(*(member.wait_ready() for member in members))
        assert len(members[0].flags) == 19 and api.objects() == before
        second = api.work("on-witan")
        assert "on-witan" not in api.namespaces_at(first) and "on-witan" in api.namespaces_at(second)
        after = api.objects()
        api.kill()
        assert "cannot hold" not in witan("export", "etcd", tmp_path / "back.db", *members[1].client_flags())
        for member in members:
            member.stop()

        new = own(Member(programs, tmp_path, "new", "etcd", old.directory))
        restore_into_etcd(new, tmp_path / "back.db")
        api.start_on(new.start().wait_ready())
        assert api.objects() == after != before
        assert int(api.work("on-etcd-again")) > int(second) and "on-witan" not in api.namespaces_at(first)


def test_kubernetes_accepts_the_manifest_under_its_strictest_policy(tmp_path):
    programs = conda_forge.installed("kubernetes-server", VERSION) / "bin"
    member, api = Member(programs, tmp_path, "n1", "witan"), ApiServer(programs, tmp_path)
    with contextlib.ExitStack() as stack:
        stack.callback(member.dispose)
        stack.callback(api.dispose)
        api.start_on(member.start().wait_ready())
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        api.call("POST", "/api/v1/namespaces", {"metadata": {"name": "strict", "labels": labels}})
        api.call("POST", "/api/v1/namespaces/strict/serviceaccounts", {"metadata": {"name": "default"}})
        documents = list(yaml.safe_load_all((harness.REPOSITORY / "deploy/statefulset.yaml").read_text()))
        pod = documents[-1]["spec"]["template"]["spec"]
        pod = pod | {"volumes": [*pod["volumes"], {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
        for one in [*documents, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "witan-0"}, "spec": pod}]:
            group = "/api/v1" if one["apiVersion"] == "v1" else f"/apis/{one['apiVersion']}"
            assert api.call("POST", f"{group}/namespaces/strict/{one['kind'].lower()}s?fieldValidation=Strict", one)
