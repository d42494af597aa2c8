"""The image and the chart on a real kubelet. Only helm and kubectl change the installation.

The tests share one installation, and each leaves it with three healthy members.
"""

import contextlib
import re

import pytest
from installation import MEMBERS, Installation

import harness
import release_files
from clusters.guest import HOST
from clusters.kubernetes_bed import Bed
from foreign import object_store

pytestmark = [pytest.mark.accept, pytest.mark.packaged]


@pytest.fixture(scope="module")
def bed(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        yield Bed(tmp_path_factory.mktemp("bed"), stack, release_files.find("*-amd64.oci.tar"))


@pytest.fixture(scope="module")
def installed(bed):
    witan = Installation(bed)
    bed.guest.set_clock()
    witan.follow("Install")
    witan.settles()
    witan.follow("Clients")
    witan.retry("witan put /shop/zookeeper parent")
    witan.start_writers()
    witan.serves_all_writes()
    return witan


@pytest.fixture
def witan(installed):
    yield installed
    print(installed.bed.report())


def ids(status):
    return {one["name"]: one["id"] for one in status["members"]}


def addresses(witan):
    return {pod["status"]["podIP"] for pod in witan.pods().values()}


def test_installation_is_closed_and_serves_dns_and_metrics(witan):
    anonymous = "curl -s --cacert shop.context https://witan.default.svc.cluster.local"
    assert "user name is empty" in witan.run(anonymous + """:2379/v3/kv/range -d '{"key":"YQ=="}'""")
    assert "Permission denied" in witan.run(anonymous + ":8500/v1/kv/a -X PUT")
    assert "has_leader 1" in witan.run("curl -s witan-1.witan-members.default.svc:2381/metrics")
    witan.follow("DNS")
    witan.run("kubectl exec witan-0 -- witan consul services register -name=db -address=192.0.2.7 -port=1")
    for transport in ("+notcp", "+tcp"):
        witan.retry(f"dig +short {transport} @witan-dns.default.svc.cluster.local db.service.consul", "192.0.2.7")


def test_rolling_upgrade_keeps_the_members_also_under_another_user(witan):
    before, old_addresses = witan.settles(), addresses(witan)
    image = "localhost/witan:next"
    witan.bed.guest.run(f"ctr -n k8s.io images tag --force {witan.bed.image} {image}")  # in place of a registry
    witan.upgrade(f"image={image},podSecurityContext.runAsUser=54321,podSecurityContext.fsGroup=54321")
    witan.run("kubectl rollout status statefulset/witan")
    assert ids(witan.settles()) == ids(before) and not addresses(witan) & old_addresses
    witan.serves_all_writes()


@pytest.mark.parametrize("way", ["deleted", "paused"])
def test_all_pods_return_at_new_addresses(witan, way):
    before, old_addresses = witan.settles(), addresses(witan)
    if way == "deleted":
        witan.run(f"kubectl delete pods {MEMBERS}")
    else:
        witan.upgrade("replicas=0")
        witan.wait(lambda: not witan.pods(), "pods still run")
        witan.upgrade("replicas=3")
    assert ids(witan.settles()) == ids(before) and not addresses(witan) & old_addresses
    witan.serves_all_writes()


def test_lost_volume_of_the_first_pod_is_replaced(witan):
    before = witan.settles()
    witan.follow("A lost volume")
    after = witan.settles()
    assert after["cluster_id"] == before["cluster_id"]
    assert [name for name in ids(after) if ids(after)[name] != ids(before)[name]] == ["witan-0"]
    witan.serves_all_writes()


def test_eviction_and_rollout_leave_a_quorum(witan):
    witan.run("kubectl cordon node")  # so that the evicted pod stays away
    witan.wait(lambda: witan.evicts("witan-0", dry_run=False), "the first eviction is refused")
    assert not witan.evicts("witan-1")
    witan.wait(lambda: witan.pods().get("witan-0", {}).get("status", {}).get("phase") == "Pending", "the pod stays")
    # With this gate, a rollout waits for every pod, and not only for those with higher numbers.
    witan.bed.start_manager("--feature-gates=MaxUnavailableStatefulSet=true")
    witan.upgrade("settings.slow-request=1s")
    generation = witan.run("kubectl get statefulset/witan -o jsonpath={.metadata.generation}")
    witan.retry(f"kubectl wait statefulset/witan --for=jsonpath={{.status.observedGeneration}}={generation}")
    witan.serves_all_writes()
    assert witan.ready() == ["witan-1", "witan-2"] and not witan.evicts("witan-2")
    witan.run("helm rollback witan && kubectl uncordon node")
    witan.bed.start_manager()
    witan.settles()
    witan.serves_all_writes()


def test_three_to_five_to_three_and_up_again_on_old_volumes(witan):
    first_addresses, volumes = addresses(witan), []
    for _ in range(2):
        witan.upgrade("members=5,replicas=5")
        witan.settles(5)
        witan.serves_all_writes()
        volumes.append(witan.run("kubectl get pvc data-witan-3 data-witan-4 -o jsonpath={..volumeName}"))
        if len(volumes) == 1:
            witan.follow("Grow and shrink")
        else:
            # Three pods of five voters are a bare quorum.
            witan.run("kubectl scale statefulset/witan --replicas=3")
            witan.wait(lambda: len(witan.pods()) == 3, "five pods run")
            assert not witan.evicts("witan-0")
            witan.upgrade("members=3,replicas=3")
        witan.settles(3)
        witan.wait(lambda: len(witan.pods()) == 3 and witan.evicts("witan-0"), "the budget allows no eviction")
        witan.serves_all_writes()
    assert volumes[0] == volumes[1] and addresses(witan) == first_addresses, "no pod was restarted"


def test_leaving_pod_can_be_evicted_only_after_it_has_lost_its_vote(witan):
    witan.upgrade("members=4,replicas=4")
    witan.settles(4)
    # The members do not get the new list yet, as when a kubelet is late.
    witan.run("helm template witan deploy/chart -f values.yaml --set members=3,replicas=4"
              " -s templates/members_and_budgets.yaml | sed '0,/^apiVersion: policy/{/^apiVersion: policy/!d}'"
              " | kubectl apply --server-side --field-manager=helm -f -")
    witan.retry("kubectl get pdb witan-leaving -o jsonpath={.status.currentHealthy}", "1")
    assert not witan.evicts("witan-3")
    witan.wait(lambda: witan.evicts("witan-0"), "the budget allows no eviction")
    witan.upgrade("members=3 --take-ownership")
    witan.settles(3)
    assert witan.evicts("witan-3")
    witan.upgrade("replicas=3")
    witan.wait(lambda: len(witan.pods()) == 3, "four pods run")
    witan.serves_all_writes()


def test_two_lost_volumes_serve_nothing_until_the_recovery(witan):
    witan.upgrade("mayFound=true")  # the harder case
    witan.run("kubectl rollout status statefulset/witan")
    before = witan.settles()
    # A write that only the two lost members have would be lost by right. After this read, the survivor has all.
    witan.stop_writers()
    witan.retry("kubectl exec witan-2 -- witan get /shop/zookeeper --endpoints localhost:2379 --context witan")
    witan.run("kubectl delete pvc/data-witan-0 pvc/data-witan-1 pod/witan-0 pod/witan-1")
    written = witan.written()
    witan.start_writers()
    for pod in ("witan-0", "witan-1"):
        witan.retry(f"curl -s -m 20 {pod}.witan-members.default.svc:2381/readyz", "see --recover")
    witan.bed.guest.run("sleep 45")  # longer than DNS is stale, and than a replacement waits
    assert witan.ready() == [] and witan.written() == written
    for pod in ("witan-0", "witan-1"):
        witan.run(f"witan get /shop --context witan --endpoints {pod}.witan-members.default.svc:2379", 1)
    assert before["cluster_id"] in witan.run("kubectl exec witan-2 -- witan status", None)

    witan.follow("Most volumes lost", ID=before["cluster_id"])
    assert witan.settles()["cluster_id"] != before["cluster_id"]
    witan.serves_all_writes()


def test_deleted_installation_is_restored_from_object_storage(witan, tmp_path, stack):
    object_store.program()  # the namespace has no network for its installation
    stack.enter_context(witan.bed.host.site)
    store = object_store.Store(tmp_path, HOST)
    store.start()
    stack.callback(store.kill)
    variables = object_store.variables(store.address)
    (witan.folder / "s3.env").write_text("".join(f"{name}={value}\n" for name, value in variables.items()))
    witan.bed.guest.set_clock()  # the store checks the time of each signature

    def archive_has_all_writes():
        revision = int(re.search(r'"revision":(\d+)', witan.retry("witan put /mark here --json --timeout 60s"))[1])
        witan.retry(f"env $(cat s3.env) witan restore s3://backups/witan --key-file archive.key"
                    f" --to {revision} --dry-run")

    witan.follow("Backups")
    witan.retry("kubectl logs deployment/witan-archiver", "full backup")
    archive_has_all_writes()
    store.kill()
    witan.retry("kubectl logs deployment/witan-archiver", "connect")
    witan.serves_all_writes()
    store.start()
    witan.stop_writers()
    archive_has_all_writes()
    contents = "for prefix in /shop /consul/; do witan get --prefix $prefix --json --timeout 60s || exit; done"
    before = witan.retry(contents)

    witan.run("helm uninstall witan --wait && kubectl delete pvc,secret --all && kubectl delete pods --all")
    witan.bed.guest.set_clock()
    witan.follow("Restore")
    witan.settles()
    assert witan.retry(contents) == before and before.count("\n") >= sum(witan.written())
    witan.start_writers()
    witan.serves_all_writes()


def test_plain_statefulset_serves_etcd_under_all_its_names_and_replaces_a_member(bed):
    manifest = (harness.REPOSITORY / "deploy/statefulset.yaml").read_text()
    for old, new in (("image: witan ", f"image: {bed.image} "), ("cpu: 500m, memory: 2Gi", "cpu: 50m, memory: 100Mi"),
                     (".default.", ".plain."), ("kubectl ", "kubectl -n plain ")):
        manifest = manifest.replace(old, new)
    bed.run("mkdir -p deploy; kubectl create namespace plain")
    (bed.host.folder / "deploy/statefulset.yaml").write_text(manifest)
    bed.guest.set_clock()
    bed.run(" && ".join(re.findall(r"^#   (.*)", manifest, re.MULTILINE)))
    bed.run("kubectl -n plain rollout status statefulset/witan")
    client = "etcdctl --cacert certs/ca.pem --cert certs/root.pem --key certs/root.key --dial-timeout 30s"
    for name in ("witan-client.plain.svc", "witan-client.plain.svc.cluster.local", "witan-1.witan.plain.svc"):
        bed.retry(f"{client} --endpoints https://{name}:2379 put key value", "OK")

    bed.run("kubectl -n plain set env statefulset/witan ETCD_INITIAL_CLUSTER_STATE=existing")
    bed.run("kubectl -n plain rollout status statefulset/witan")
    page = (harness.REPOSITORY / "docs/move/from-etcd.md").read_text()
    commands = re.search(r"## Containers.*?```sh\n(.*?)```", page, re.DOTALL)[1]
    bed.run("set -e; " + commands.replace("kubectl ", "kubectl -n plain "))
    bed.retry(f"{client} --endpoints https://witan-2.witan.plain.svc:2379 get key", "value")
    bed.run("kubectl delete namespace plain --wait=false")
