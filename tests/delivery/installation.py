"""The chart in a bed, with an application that writes through all three APIs."""

import json
import re
import sys

import harness
from waiting import eventually

MANUAL = (harness.REPOSITORY / "docs/operate/kubernetes.md").read_text()
MEMBERS = "-l app.kubernetes.io/component=member"
APIS = ("Etcd", "ZooKeeper", "Consul")
WRITERS = (f"env PYTHONPATH={harness.REPOSITORY}/tests/support GRPC_DNS_RESOLVER=native {sys.executable} -B "
           f"{harness.REPOSITORY}/tests/delivery/writers.py {{}} shop.context witan.default.svc")
# One node with one processor holds all pods.
VALUES = {"spread": {"nodes": "preferred", "zones": "required"}, "settings": {"hold-writes": "5s"},
          "resources": {"requests": {"cpu": "50m", "memory": "100Mi"}}}


def commands_below(heading):
    """The first block of commands in a section of the manual."""
    return re.search(rf"^#+ {heading}\n.*?```sh\n(.*?)```", MANUAL, re.MULTILINE | re.DOTALL)[1]


class Installation:
    def __init__(self, bed):
        self.bed, self.run, self.retry, self.folder, self.writers = bed, bed.run, bed.retry, bed.host.folder, None
        self.run(f"mkdir -p deploy; cp -rL {harness.REPOSITORY}/deploy/chart deploy")
        (self.folder / "values.yaml").write_text(json.dumps(VALUES | {"image": bed.image}))

    def follow(self, heading, **variables):
        """Runs the commands of the manual."""
        settings = "".join(f"{name}={value}; " for name, value in variables.items())
        return self.run(f"set -e; {settings}{commands_below(heading)}")

    def upgrade(self, values):
        """Also takes back a field that kubectl has changed."""
        self.run(f"helm upgrade witan deploy/chart --force-conflicts --reuse-values --set {values}")

    def start_writers(self):
        self.run("touch " + " ".join(f"{api}.written" for api in APIS))
        self.writers = self.bed.host.spawn(WRITERS.format("write"), "writers.log")

    def stop_writers(self):
        self.writers.kill()
        self.writers.wait()

    def written(self):
        return [len((self.folder / f"{api}.written").read_text().split()) for api in APIS]

    def pods(self):
        return {pod["metadata"]["name"]: pod
                for pod in json.loads(self.run(f"kubectl get pods {MEMBERS} -o json"))["items"]}

    def ready(self):
        def is_ready(pod):
            conditions = {one["type"]: one["status"] for one in pod["status"].get("conditions", ())}
            return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]

        return sorted(name for name, pod in self.pods().items() if is_ready(pod))

    def wait(self, condition, complaint):
        return eventually(condition, 600, complaint, pause_s=3)

    def settles(self, count=3):
        """Waits for that many healthy voters, and returns the status."""
        names = [f"witan-{number}" for number in range(count)]
        self.wait(lambda: self.ready() == names, f"the ready pods are not {names}")
        status = json.loads(self.retry("kubectl exec witan-0 -- witan status --json", f'"voters":{count}'))
        assert sorted(one["name"] for one in status["members"]) == names
        return status

    def serves_all_writes(self):
        before = self.written()
        self.wait(lambda: all(map(int.__gt__, self.written(), before, strict=True)), "an API accepts no writes")
        counts = self.retry(WRITERS.format("check"))
        print(counts)
        assert counts.count(" 0 lost") == len(APIS)

    def evicts(self, pod, dry_run=True):
        """Whether `kubectl drain` could take this pod."""
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        path = f"/api/v1/namespaces/default/pods/{pod}/eviction" + "?dryRun=All" * dry_run
        answer = self.run(f"echo '{json.dumps(eviction)}' | kubectl create --raw '{path}' -f -", None)
        assert "Success" in answer or "disruption budget" in answer, answer
        return "Success" in answer
