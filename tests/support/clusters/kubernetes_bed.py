"""A Kubernetes cluster with one node, which is a guest. The control plane and CoreDNS run on the guest's host, at full
speed. Commands on that host reach pods and Services by their names."""

import json
import secrets
import shutil

import debian_root
import release_archive
import release_files
from clusters.guest import ADDRESS, HOST, SHELL_SERVER, SYSTEMS, Guest
from foreign import conda_forge
from library_package import run
from waiting import eventually

TOOLS = {"kubernetes-server": "1.34.3", "kubernetes-client": "1.34.3", "kubernetes-helm": "4.2.0", "coredns": "1.8.4"}
NODE_PACKAGES = ("containerd", "crun", "containernetworking-plugins", "nftables", "kmod", "mount", "netbase")
PODS, SERVICES = "10.9.1.0/24", "10.9.2.0/24"
VOLUMES = 40  # a deleted claim uses one up
# Holds the namespaces of a pod.
SANDBOX = "#include <unistd.h>\nint main(void) { for (;;) pause(); }\n"
INIT = f"""#!/bin/sh
export PATH=/usr/sbin:/usr/bin:/sbin:/bin:/opt GOGC=400
/bin/mount -t proc none /proc
mkdir -p /dev/pts /dev/shm /var/log
for pair in sysfs:/sys cgroup2:/sys/fs/cgroup devpts:/dev/pts tmpfs:/run; do
  mount -t ${{pair%:*}} none ${{pair#*:}}
done
mount --make-rshared /
ln -sfn /run /var/run
/opt/busybox --install -s /opt
/sbin/modprobe --all overlay br_netfilter veth nf_conntrack
sysctl net.ipv4.ip_forward=1 kernel.hostname=node
containerd > /var/log/containerd 2>&1 &
{SHELL_SERVER} &
wait
"""
CONTAINERD = """version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/sandbox:1"
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni"}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes]
runc = {runtime_type = "io.containerd.runc.v2", options = {BinaryName = "/usr/bin/crun"}}
"""
# host-local gives each new pod an address that no pod has had.
POD_NETWORK = {"cniVersion": "1.0.0", "name": "pods", "type": "bridge", "isDefaultGateway": True, "hairpinMode": True,
               "ipam": {"type": "host-local", "subnet": PODS}}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "cgroupDriver": "cgroupfs",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"}, "clusterDNS": [HOST], "clusterDomain": "cluster.local",
    "imageGCHighThresholdPercent": 100, "localStorageCapacityIsolation": False, "makeIPTablesUtilChains": False,
    "syncFrequency": "20s",  # how soon a pod sees a changed ConfigMap
}
# As in most clusters, an answer may be 30 s old.
COREFILE = """. {
  kubernetes cluster.local in-addr.arpa {
    kubeconfig .kube/config
    ttl 30
  }
  cache 30
}
"""


def programs_of(package):
    return conda_forge.installed(package, TOOLS[package]) / "bin"


def volume(number):
    on_node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"},
            "spec": {"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"],
                     "local": {"path": f"/volumes/{number}"},
                     "nodeAffinity": {"required": {"nodeSelectorTerms": [on_node]}}}}


class Bed:
    def __init__(self, folder, stack, image_file):
        debian_root.unpack(SYSTEMS / "node", NODE_PACKAGES, "amd64")
        self.guest = Guest(folder, stack, SYSTEMS / "node")
        self.host, self.image, self.manager = self.guest.host, release_files.name_of_image(image_file), None
        for program in (program for package in TOOLS for program in programs_of(package).iterdir()):
            (folder / "bin" / program.name).symlink_to(program)
        self.host.site.run(*(f"ip route add {addresses} via {ADDRESS}" for addresses in (PODS, SERVICES)))
        self._start_control_plane()
        self._write_node_files(image_file)
        self._start_node()

    def _start_control_plane(self):
        host, token = self.host, secrets.token_hex()
        (host.folder / ".kube").mkdir()
        (host.folder / "users.csv").write_text(f"{token},admin,1,system:masters\n")
        (host.folder / "Corefile").write_text(COREFILE)
        host.run(f"kubectl config set-cluster bed --server=https://{HOST}:6443 --insecure-skip-tls-verify"
                 f" && kubectl config set-credentials admin --token={token}"
                 " && kubectl config set-context bed --cluster=bed --user=admin && kubectl config use-context bed"
                 " && openssl genrsa -out accounts.key")
        host.spawn("witan etcd --data-dir=store --listen-client-urls=http://127.0.0.1:4001"
                   " --advertise-client-urls=http://127.0.0.1:4001", "store.log")
        host.spawn(f"kube-apiserver --etcd-servers=http://127.0.0.1:4001 --advertise-address={HOST} --cert-dir=pki"
                   f" --token-auth-file=users.csv --service-cluster-ip-range={SERVICES} --service-account-issuer=bed"
                   " --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key"
                   " --kubelet-preferred-address-types=InternalIP", "api.log")
        self.retry("kubectl get --raw /readyz")
        self.start_manager()
        host.spawn("kube-scheduler --kubeconfig=.kube/config --leader-elect=false --secure-port=0", "scheduler.log")
        host.spawn("coredns", "dns.log")
        (host.folder / "volumes.json").write_text("\n".join(json.dumps(volume(number)) for number in range(VOLUMES)))
        host.run("kubectl create -f volumes.json")

    def start_manager(self, flags=""):
        """Starts or replaces the controllers. They are patient, because the node's clock is slow."""
        if self.manager:
            self.manager.kill()
        self.manager = self.host.spawn(
            "kube-controller-manager --kubeconfig=.kube/config --leader-elect=false --secure-port=0"
            f" --node-monitor-grace-period=1h --flex-volume-plugin-dir=$PWD/plugins {flags}", "manager.log")

    def _write_node_files(self, image_file):
        guest, sandbox = self.guest, self.guest.folder / "sandbox"
        sandbox.mkdir()
        (guest.folder / "sandbox.c").write_text(SANDBOX)
        run("gcc", "-static", "-s", "-o", sandbox / "hold", guest.folder / "sandbox.c")
        release_archive.pack_image(sandbox, "localhost/sandbox:1", ["--config.cmd=/hold"], guest.root / "sandbox.tar")
        shutil.copy(image_file, guest.root / "witan.tar")
        for name in ("kubelet", "kube-proxy"):
            shutil.copy(programs_of("kubernetes-server") / name, guest.root / "opt")
        (guest.root / "bin/sh").unlink(missing_ok=True)
        (guest.root / "bin/sh").symlink_to("../opt/busybox")
        for number in range(VOLUMES):
            (guest.root / f"volumes/{number}/lost+found").mkdir(0o700, parents=True)
        files = {"sbin/init": INIT, "etc/containerd/config.toml": CONTAINERD, "etc/kubelet.json": json.dumps(KUBELET),
                 "etc/cni/net.d/pods.conf": json.dumps(POD_NETWORK), "etc/passwd": "root:x:0:0::/:/bin/sh\n",
                 "etc/hosts": "127.0.0.1 localhost\n", "etc/machine-id": secrets.token_hex(16), "etc/os-release": "",
                 "etc/kubeconfig": (self.host.folder / ".kube/config").read_text()}
        for path, text in files.items():
            guest.write(path, text)

    def _start_node(self):
        self.guest.boot()
        # The images come first, so that the kubelet never tries to pull one.
        self.guest.run(f"""
            until test -S /run/containerd/containerd.sock; do sleep 1; done
            for image in /*.tar; do ctr -n k8s.io images import $image; done
            kubelet --kubeconfig=/etc/kubeconfig --config=/etc/kubelet.json --node-ip={ADDRESS} \\
              --node-labels=topology.kubernetes.io/zone=a --housekeeping-interval=5m > /var/log/kubelet 2>&1 &
            kube-proxy --kubeconfig=/etc/kubeconfig --proxy-mode=nftables --conntrack-max-per-core=0 \\
              > /var/log/kube-proxy 2>&1 &""")
        self.retry("kubectl wait --for=condition=Ready node/node")
        self.run("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")

    def run(self, line, code=0):
        return self.host.run(line, code, timeout_s=900)

    def retry(self, line, text=""):
        """Repeats a command until it succeeds and prints `text`. Returns its output."""
        def attempt():
            output = self.run(line)
            assert text in output, output
            return [output]

        return eventually(attempt, 600, line, AssertionError, pause_s=3)[0]

    def report(self):
        """For the output of a failed test."""
        return self.run("kubectl get pods,pdb,pvc -o wide; kubectl events | tail -n 15; "
                        "for pod in $(kubectl get pods -o name); do kubectl logs $pod --prefix --tail=20; done", None)
