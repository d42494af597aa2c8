"""Makes each condition of the table with real processes, and repairs it as its advice says."""

import base64
import concurrent.futures
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time

import grpc

import client
from clients import certificates
from clusters import hosts, lasting_faults
from clusters.machines import READY
from clusters.recommended import Recommended
from scenes.condition_bed import scenario
from waiting import eventually


def followers_of(bed):
    leader = bed.cluster.leader()
    return leader, *(member for member in bed.members if member is not leader)


def mount_small_disk(bed, machine, options):
    """Returns the folder `disk` of the machine, and a function that changes its options."""
    path = machine.folder / "disk"
    path.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", path], check=True)
    bed.stack.callback(subprocess.run, ["umount", "-l", path], check=True)
    return path, lambda more: subprocess.run(["mount", "-o", f"remount,{more}", path], check=True)


def fill(path):
    subprocess.run(["dd", "if=/dev/zero", f"of={path}/filler", "bs=4k"], capture_output=True, check=False)


def token_of(cluster, name, *rights):
    cluster.operator.witan("grant", name, *rights)
    return re.search(r'^token = "(.*)"', (cluster.operator.folder / f"{name}.context").read_text(), re.MULTILINE)[1]


# ---- Members and quorum

@scenario("member_silent", "no_leader", "quorum_lost", "no_endpoint")
def members_end(bed):
    first, second, third = bed.start(3)
    first.kill()
    yield "member_silent"
    second.kill()
    yield "member_silent", "no_leader", "quorum_lost"
    third.kill()
    yield "member_silent", "no_endpoint"
    bed.cluster.start()


@scenario("disk_hangs", "writes_stalled")
def disks_hang(bed):
    for member in bed.start(3, start=False):
        lasting_faults.prepare_disk(member)
    bed.cluster.start()
    _, one, other = followers_of(bed)
    with lasting_faults.hanging_disk(one):
        bed.operator.retry("witan put /a 1")
        yield "disk_hangs"
        with lasting_faults.hanging_disk(other):
            bed.operator.run("witan put /a 2 --timeout 1s", code=None)
            yield "disk_hangs", "writes_stalled"


@scenario("link_broken")
def follower_does_not_reach_the_leader(bed):
    bed.start(3)
    leader, follower, _ = followers_of(bed)
    rule = f"ip daddr {leader.address} tcp dport 2380 drop"
    chain = f"chain out {{\ntype filter hook output priority 0\n{rule}\n}}"
    follower.execute("nft", "--file", "-", stdin=f"table ip cut {{\n{chain}\n}}\n")
    yield "link_broken"
    follower.run("nft delete table ip cut")


@scenario("client_port_unreachable", "client_ports_unchecked")
def firewall_blocks_the_port_of_zookeeper(bed):
    first, second, third = members = bed.start(3)

    def block(member):
        chain = "chain in {\ntype filter hook input priority 0\ntcp dport 2181 reject with tcp reset\n}"
        member.execute("nft", "--file", "-", stdin=f"table inet cut {{\n{chain}\n}}\n")

    block(first)
    yield "client_port_unreachable"
    bed.operator.witan("member", "can-stop", third.name)
    block(second)
    assert "accepts the clients of ZooKeeper" in bed.operator.witan("member", "can-stop", third.name, code=3)
    block(third)
    yield "client_ports_unchecked"
    for member in members:
        member.run("nft delete table inet cut")


@scenario("member_stalled")
def large_entries_do_not_arrive(bed):
    bed.start(3)
    leader, follower, _ = followers_of(bed)
    with lasting_faults.dropping_large_packets(follower, [leader]):
        bed.operator.witan("put", "/a", "x" * 10_000, *bed.only(leader))
        yield "member_stalled"


@scenario("follower_stalled")
def large_entry_does_not_reach_the_only_follower(bed):
    """No member gets ahead, so the follower cannot notice the fault."""
    bed.start(1)
    bed.cluster.add_members("n2")[0].serve()
    bed.cluster.settles()
    leader, follower = followers_of(bed)
    with lasting_faults.dropping_large_packets(follower, [leader]):
        bed.operator.witan("put", "/a", "x" * 10_000, "--timeout", "1s", *bed.only(leader), code=None)
        yield "follower_stalled"


@scenario("directory_lost", "last_copy")
def directories_vanish(bed):
    first, second, _ = bed.start(3)
    first.run("mv witan-data own")
    yield "directory_lost"
    second.run("mv witan-data own")
    yield "directory_lost", "last_copy"
    assert "replace it" not in bed.operator.witan("status", code=1), "no advice may stop a member now"
    for member in (first, second):
        member.kill()
        member.run("mv own witan-data")
        member.serve()


@scenario("reads_refused", "member_error", "voters_unknown")
def server_of_another_program_answers_oddly(bed):
    """No release of Witan gives these answers for long."""
    state = {"errors": [], "lists": False, "reads": True}

    def answer(method, response):
        def handle(_, context):
            return response(context).SerializeToString()

        return method, grpc.unary_unary_rpc_method_handler(handle)

    def status(_):
        return client.UNARY["Status"][2](header={"cluster_id": 1, "member_id": 2}, leader=2, errors=state["errors"])

    def members(_):
        return client.UNARY["MemberList"][2](members=[{"ID": 2, "name": "odd"}] if state["lists"] else [])

    def read(context):
        return client.UNARY["Range"][2]() if state["reads"] else context.abort(grpc.StatusCode.UNAVAILABLE, "busy")

    server = grpc.server(concurrent.futures.ThreadPoolExecutor(2))
    for service, (method, handler) in (("Maintenance", answer("Status", status)), ("KV", answer("Range", read)),
                                       ("Cluster", answer("MemberList", members))):
        handlers = grpc.method_handlers_generic_handler(f"etcdserverpb.{service}", {method: handler})
        server.add_generic_rpc_handlers([handlers])
    address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    bed.asker, bed.words = hosts.Local(address), ["--endpoints", address]
    server.start()
    bed.stack.callback(server.stop, 0)
    yield "voters_unknown"
    state.update(errors=["a new kind of error"], lists=True, reads=False)
    yield "member_error", "reads_refused"
    state.update(errors=[], reads=True)


@scenario("even_voters", "zone_has_majority", "settings_differ")
def cluster_grows(bed):
    (first,) = bed.start(1)
    first.restart("--zone a")
    bed.cluster.add_members("n2")[0].serve("--zone b --max-txn-ops 200")
    yield "even_voters", "zone_has_majority", "settings_differ"
    assert "--max-txn-ops: 128 at n1 and 200 at n2" in bed.found()["settings_differ"]["text"]
    bed.cluster.add_members("n3")[0].serve("--zone c")
    bed.cluster.settles()
    bed.members[1].restart("--zone b")


@scenario("members_file_unreadable", "removal_waits")
def members_file_is_wrong(bed):
    names = bed.network.folder / "wanted"
    bed.start(3, f"--members-file {names}")
    yield "members_file_unreadable"
    names.write_text("n1\nn2\nmisspelt\n")
    yield "removal_waits"
    names.write_text("n1\nn2\nn3\n")


# ---- Clocks and backups

@scenario("wrong_clock", "tls_fails")
def one_member_has_a_wrong_clock_or_certificate(bed):
    *_, member = bed.start(3)
    bed.preload(member, CLOCK_AHEAD=60)
    member.restart()
    yield "wrong_clock"
    bed.preload(member, CLOCK_AHEAD=0)
    member.stop()
    member.run("witan cert authority --dir . && witan cert member n3 --dir .")
    member.serve("--cert-file n3.pem --key-file n3.key")
    yield "tls_fails"
    member.restart()


@scenario("timestamps_ahead")
def clock_is_set_back(bed):
    (member,) = bed.start(1)
    for ahead in (600, 0):
        bed.preload(member, CLOCK_AHEAD=ahead)
        member.restart()
        bed.operator.retry("witan put /a 1")
    yield "timestamps_ahead"
    bed.preload(member, CLOCK_AHEAD=600)
    member.restart()


@scenario("no_backup", "backup_unconfirmed", "backup_old")
def backups_are_missing(bed):
    (member,) = bed.start(1)
    yield "no_backup"
    bed.cluster.grant("job", "--backup").etcdctl("snapshot", "save", "download.db")
    yield "backup_unconfirmed"
    member.restart()
    yield "backup_unconfirmed"
    bed.operator.witan("backup", "backup.db")
    for machine in (member, bed.operator):
        bed.preload(machine, CLOCK_AHEAD=26 * 3600)
    member.restart()
    yield "backup_old"
    bed.operator.witan("backup", "backup.db")


@scenario("writes_held", "may_restore", "may_found")
def backup_is_restored(bed):
    (old,) = bed.start(1)
    new = bed.restore_elsewhere("--hold-writes 15s --may-found true")
    old.kill()
    yield "writes_held", "may_restore", "may_found"
    assert re.search(r"ends in \d+ s", bed.found()["writes_held"]["advice"])
    yield "may_restore", "may_found"
    new.restart()


# ---- Other clusters

@scenario("two_clusters")
def old_site_serves_after_a_restore_at_another_site(bed):
    (old,) = bed.start(1)
    bed.restore_elsewhere("--hold-writes 1s")
    yield "two_clusters"
    assert old.address in bed.found()["two_clusters"]["text"]
    old.stop()


@scenario("server_refuses")
def namesake_does_not_know_the_user(bed):
    (member,) = bed.start(1)
    app = bed.cluster.grant("app", "--read", "/a/")
    other = bed.restore_elsewhere("--hold-writes 1s")
    bed.members = [member]
    bed.cluster.publish()
    bed.asker = app
    yield "server_refuses"
    other.stop()


@scenario("foreign_certificate", "seed_has_other_key", "missing_at_seeds")
def name_leads_to_strangers(bed):
    (member,) = bed.start(1)
    (stranger,) = Recommended(bed.network, name="west").members
    bed.network.publish([member, stranger], bed.cluster.seed)
    yield "foreign_certificate", "seed_has_other_key"
    bed.network.publish([bed.operator], bed.cluster.seed)
    bed.words = bed.only(member)
    yield "missing_at_seeds"
    bed.cluster.publish()


@scenario("foreign_member")
def endpoint_is_of_another_cluster(bed):
    first, other = bed.start_by_hand(), bed.start_by_hand("--initial-cluster-token other", name="other")
    bed.words = ["--endpoints", f"{first.address}:2379,{other.address}:2379"]
    yield "foreign_member"
    bed.words = ["--endpoints", f"{first.address}:2379"]


# ---- Resources

@scenario("quota_nearly_full", "prefix_nearly_full", "alarm_nospace", "alarm_corrupt")
def quotas_fill_up(bed):
    (member,) = bed.start(1)
    member.restart("--memory-quota 1MiB")
    bed.operator.witan("quota", "set", "/big/", "--keys", "1")
    bed.operator.witan("put", "/big/1", "-", stdin="x" * 900_000)
    yield "quota_nearly_full", "prefix_nearly_full"
    bed.operator.run("for i in 1 2; do head -c 200000 /dev/zero | witan put /more/$i -; done", code=None)
    yield "quota_nearly_full", "prefix_nearly_full", "alarm_nospace"
    for prefix in ("/big/", "/more/"):
        bed.operator.witan("del", "--prefix", prefix)
    yield ()
    etcd = bed.operator.etcd()
    alarm = {"memberID": etcd.call("Status").header.member_id, "alarm": "CORRUPT"}
    etcd.call("Alarm", action="ACTIVATE", **alarm)
    yield "alarm_corrupt"
    etcd.call("Alarm", action="DEACTIVATE", **alarm)


@scenario("quota_nearly_full", "settings_differ")
def follower_has_less_memory(bed):
    bed.start(3)
    _, small, _ = followers_of(bed)
    small.restart("--memory-quota 1MiB")
    bed.operator.witan("put", "/big", "-", stdin="x" * 900_000)
    yield "quota_nearly_full", "settings_differ"
    assert bed.found()["quota_nearly_full"]["members"] == [small.name]
    small.restart()


@scenario("disk_nearly_full", "inodes_nearly_exhausted")
def disk_fills_up(bed):
    (member,) = bed.start(1, start=False)
    _, remount = mount_small_disk(bed, member, "size=200m")
    bed.cluster.start("--data-dir disk/data")
    yield "disk_nearly_full"
    remount("size=1g,nr_inodes=80")
    yield "inodes_nearly_exhausted"
    remount("nr_inodes=1000")


@scenario("log_lost", "audit_log_lost", "replay_unchecked")
def files_cannot_be_written(bed):
    (member,) = bed.start(1)
    disk, _ = mount_small_disk(bed, member, "size=64k")
    fill(disk)
    member.stop()
    member.serve("--audit-log disk/audit 2> disk/log")
    bed.operator.retry("witan put /a 1")
    # The member may write the file again between the two commands.
    member.run("until mkdir witan-data/applied; do rm witan-data/applied; done")
    bed.operator.witan("put", "/a", "2")
    yield "log_lost", "audit_log_lost", "replay_unchecked"
    member.run("rm -r disk/filler witan-data/applied")
    bed.operator.witan("put", "/a", "3")
    member.process.send_signal(signal.SIGHUP)  # for a line in the log


def rot_and_let_a_member_join(bed, writes, damaged):
    """The new member needs the damaged file, and gets a new snapshot in its place."""
    (first,) = bed.start(1)
    etcd = bed.operator.etcd()
    for _ in range(writes):
        etcd.put(b"/a", os.urandom(1 << 20))
    data = first.folder / "witan-data"
    # The snapshot of the bootstrap is small.
    file = eventually(lambda: sorted(one for one in data.glob(damaged) if one.stat().st_size > 1 << 20),
                      ignoring=FileNotFoundError)[0]
    with file.open("r+b") as rotten:
        rotten.seek(500_000)
        rotten.write(b"rot")
    for member in bed.cluster.add_members("n2", "n3"):
        member.serve()
    bed.cluster.settles()
    yield ("files_damaged",)
    first.wipe()
    first.serve()


@scenario("files_damaged")
def log_rots(bed):
    yield from rot_and_let_a_member_join(bed, 1, "log/*.log")


@scenario("files_damaged")
def snapshot_rots(bed):
    yield from rot_and_let_a_member_join(bed, 70, "snapshots/*.snap")


@scenario("slow_disk", "metrics_missing")
def disk_is_slow(bed):
    (member,) = bed.start(1)
    slow, hanging = member.folder / "slow", member.folder / "hanging"
    bed.preload(member, SLOW_DISK=slow, HANGING_STATVFS=hanging)
    member.restart()
    etcd = bed.operator.etcd()
    slow.touch()
    for _ in range(32):
        etcd.put(b"/a")
    yield "slow_disk"
    slow.unlink()
    for _ in range(32):
        etcd.put(b"/a")
    hanging.touch()
    yield "metrics_missing"
    hanging.unlink()


@scenario("files_nearly_exhausted", "memory_limit")
def process_has_limits(bed):
    (member,) = bed.start(1)
    member.launcher = f"prlimit --nofile=1000 --as={1 << 30}"
    member.restart("--memory-quota 513MiB")
    with bed.operator.inside():
        sockets = [socket.create_connection((member.address, 2181)) for _ in range(700)]
    yield "files_nearly_exhausted", "memory_limit"
    for one in sockets:
        one.close()
    yield "memory_limit"
    member.restart("--memory-quota 512MiB")


@scenario("port_closed")
def peer_port_is_taken(bed):
    (machine,) = bed.members = bed.network.add("agent")
    bed.asker, bed.words = machine, ["--endpoints", "127.0.0.1:2379"]
    machine.variables |= {"WITAN_ETCD_LISTEN": "127.0.0.1:2379", "WITAN_METRICS_LISTEN": "0.0.0.0:2381"}
    line = "witan consul agent -server -bootstrap-expect 1 -bind 127.0.0.1 -data-dir data"
    with machine.inside():
        holder = socket.create_server(("127.0.0.1", 8301))
    machine.start(line)
    yield "port_closed"
    holder.close()
    machine.stop()
    machine.start(line)


# ---- Security

@scenario("certificate_expires", "rotation_unfinished", "plain_clients", "dns_token_unusable")
def security_settings_are_unfinished(bed):
    (member,) = bed.start(1)
    bed.operator.witan("cluster", "rotate", "cluster.secret", "add")
    member.restart("--cert-lifetime 10d --allow-plain-clients --dns-token unknown")
    yield "certificate_expires", "rotation_unfinished", "plain_clients", "dns_token_unusable"
    for step in ("switch", "drop"):
        bed.operator.witan("cluster", "rotate", "cluster.secret", step)
        member.restart()


@scenario("certificate_expired", "certificates_not_reloaded", "peer_port_unprotected")
def own_certificates_are_bad(bed):
    authority = certificates.Authority(bed.network.folder / "certs")
    authority.expired("old")
    flags = f"--cert-file {authority.cert('old')} --key-file {authority.key('old')} --allow-plain-clients"
    bed.start_by_hand(f"{flags} --peer-listen 0.0.0.0:2380 --peer-advertise 10.9.0.1:2380 --insecure-peers")
    yield "certificate_expired", "peer_port_unprotected"
    shutil.copy(authority.cert("n1"), authority.cert("old"))
    yield "certificate_expired", "peer_port_unprotected", "certificates_not_reloaded"
    shutil.copy(authority.key("n1"), authority.key("old"))
    yield "peer_port_unprotected"
    bed.start_by_hand(flags)


@scenario("remote_clients_rejected")
def open_server_listens_beyond_loopback(bed):
    bed.asker = bed.start_by_hand("--insecure-clients=false")
    yield "remote_clients_rejected"
    bed.asker.run(f"echo secret | witan auth user add root --password-file - {' '.join(bed.words)}")
    bed.asker.witan("auth", "enable", *bed.words)
    bed.words += ["--user", "root:secret"]


@scenario("settings_not_stored")
def initial_entry_meets_an_alarm(bed):
    def set_alarm(action):
        with machine.inside(), client.Client("127.0.0.1:2379") as etcd:
            etcd.call("Alarm", action=action, alarm="CORRUPT", memberID=1)

    (machine,) = bed.members = bed.network.add("agent")
    bed.asker, bed.words = machine, ["--endpoints", "127.0.0.1:2379"]
    machine.variables |= {"WITAN_ETCD_LISTEN": "127.0.0.1:2379", "WITAN_METRICS_LISTEN": "0.0.0.0:2381"}
    line = "witan consul agent -server -bootstrap-expect 1 -bind 127.0.0.1 -data-dir data"
    machine.start(line)
    machine.logs(READY)
    set_alarm("ACTIVATE")
    machine.stop()
    machine.start(line + """ -hcl 'config_entries { bootstrap { kind = "service-defaults", name = "web" } }'""")
    yield "settings_not_stored"
    set_alarm("DEACTIVATE")


@scenario("root_password_reset", "access_trial")
def access_control_is_being_set_up(bed):
    (bed.network.folder / "password").write_text("a long password")
    reset = f"--reset-root-password-file {bed.network.folder}/password"
    bed.start_by_hand(reset)
    yield "root_password_reset"
    bed.start_by_hand()
    bed.asker.witan("auth", "trial", "start", *bed.words)
    yield "access_trial"
    bed.asker.witan("auth", "trial", "stop", *bed.words)


@scenario("definitions_not_loaded", "watch_fails")
def files_of_consul_are_wrong(bed):
    file = bed.network.folder / "definitions.json"
    file.write_text(json.dumps({"watches": [{"type": "services", "args": ["false"]}]}))
    machine = bed.start_by_hand(f"--consul-definitions {file}")
    yield "watch_fails"
    file.write_text("{")
    machine.process.send_signal(signal.SIGHUP)
    yield "watch_fails", "definitions_not_loaded"
    file.write_text(json.dumps({"watches": [{"type": "services", "args": ["true"]}]}))
    machine.process.send_signal(signal.SIGHUP)


@scenario("key_server_fails")
def key_server_is_down(bed):
    bed.start(1)
    admin = bed.cluster.grant("admin", "--admin")
    method = {"Name": "ci", "Type": "jwt", "Config": {"JWKSURL": f"https://{admin.address}:9/keys"}}
    parts = ({"alg": "RS256"}, {"iat": int(time.time()), "exp": int(time.time()) + 600}, "no signature")
    token = ".".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") for part in parts)
    login = {"AuthMethod": "ci", "BearerToken": token}
    created = admin.consul("PUT", "/v1/acl/auth-method", method)
    assert created.status == 200, created.body
    refusal = admin.https(8500, "POST", "/v1/acl/login", login).body
    assert b"key server" in refusal, refusal
    yield "key_server_fails"
    key = admin.run("openssl genrsa 2048 2> /dev/null | openssl rsa -pubout 2> /dev/null")
    admin.consul("PUT", "/v1/acl/auth-method/ci", method | {"Config": {"JWTValidationPubKeys": [key]}})
    admin.https(8500, "POST", "/v1/acl/login", login)


@scenario("mesh_signer_expires", "mesh_cannot_sign", "mesh_authority_outdated")
def authority_of_the_mesh_has_another_key(bed):
    (member,) = bed.start(1)
    admin = bed.cluster.grant("admin", "--admin")
    member.run("witan key right.key && witan key wrong.key")
    member.restart("--ca-key-file right.key")
    new_root = {"LeafCertTTL": "10s", "IntermediateCertTTL": "30m", "RootCertTTL": "1h", "PrivateKeyBits": 384}
    for lifetimes in (new_root, {}):
        changed = admin.consul("PUT", "/v1/connect/ca/configuration", {"Provider": "consul", "Config": lifetimes})
        assert changed.status == 200, changed.body
    yield "mesh_signer_expires"
    for machine in (member, bed.operator):
        bed.preload(machine, CLOCK_AHEAD=3000)  # the root is due for renewal
    member.restart("--ca-key-file wrong.key")
    yield "mesh_signer_expires", "mesh_cannot_sign", "mesh_authority_outdated"
    member.restart("--ca-key-file right.key")


# ---- Datacenters

class Sites:
    """The primary dc1 and the secondary dc2, linked as datacenters.md says. The bed watches dc2."""

    def __init__(self, bed):
        self.primary, self.secondary = (Recommended(bed.network, name=name) for name in ("dc1", "dc2"))
        self.admin = token_of(self.primary, "replication", "--admin")
        self.dns = token_of(self.primary, "dns", "--dns")
        for own, other in ((self.primary, self.secondary), (self.secondary, self.primary)):
            trusted = other.operator.witan("cluster", "trust", "cluster.secret")
            (own.members[0].folder / "other.pem").write_text(trusted)
        self.restart(self.primary)
        self.restart(self.secondary)
        bed.watch(self.secondary)
        eventually(lambda: self.consul(self.secondary, "GET", "/v1/acl/token/self").status == 200, 30)

    def restart(self, cluster, primary="dc1"):
        own, other = ("dc1", "dc2") if cluster is self.primary else ("dc2", "dc1")
        cluster.members[0].restart(
            f"--consul-datacenter {own} --primary-datacenter {primary} --link-ca-file other.pem --dns-token {self.dns} "
            f"--federate {other}=https://{other}.example.net:2379 --replication-token {self.admin}")

    def consul(self, cluster, method, path, body=None):
        return cluster.operator.https(8500, method, path, body, {"X-Consul-Token": self.admin})


@scenario("datacenter_unreachable", "replication_fails", "primaries_differ", "datacenter_contradicted")
def link_and_settings_of_a_datacenter_fail(bed):
    sites = Sites(bed)
    with lasting_faults.silent(sites.primary.members[0]):
        yield "datacenter_unreachable", "replication_fails"
    sites.restart(sites.secondary, primary="dc2")
    yield "primaries_differ"
    bed.members[0].restart()
    yield "datacenter_contradicted"
    refusal = sites.consul(sites.secondary, "PUT", "/v1/kv/a", "1")
    assert refusal.status == 500 and b"the cluster is the datacenter dc2" in refusal.body
    assert "SERVFAIL" in bed.members[0].run("dig @127.0.0.1 -p 8600 +tries=1 consul.service.consul")
    sites.restart(sites.secondary)


@scenario("failover_denied", "failover_without_target")
def queries_cannot_fail_over(bed):
    sites = Sites(bed)
    service = {"Node": "far", "Address": "10.0.0.5", "Service": {"Service": "web", "Port": 80}}
    assert sites.consul(sites.primary, "PUT", "/v1/catalog/register", service).status == 200
    query = {"Name": "web", "Service": {"Service": "web", "Failover": {"Datacenters": ["misspelt"]}}}
    path = "/v1/query/" + sites.consul(sites.secondary, "POST", "/v1/query", query).json["ID"]
    yield "failover_without_target"
    query["Service"]["Failover"] = {"NearestN": 2}
    sites.consul(sites.secondary, "PUT", path, query)
    app = sites.secondary.grant("app", "--agent")
    app.start("witan agent --data-dir agent")
    yield "failover_denied"
    for name in ("web.query.consul", "web.service.dc1.consul"):
        assert "SERVFAIL" in app.run(f"dig @127.0.0.1 -p 8600 +tries=1 {name}"), f"a denial is no empty answer: {name}"
        assert "10.0.0.5" in bed.members[0].run(f"dig @127.0.0.1 -p 8600 +tries=1 {name}")
    sites.consul(sites.primary, "PUT", "/v1/catalog/register", service | {"Service": {"Service": "Billing"}})
    rules = 'service "Billing" { policy = "read" }\nnode_prefix "" { policy = "read" }'
    sites.consul(sites.primary, "PUT", "/v1/acl/policy", {"Name": "billing", "Rules": rules})
    narrow = sites.consul(sites.primary, "PUT", "/v1/acl/token", {"Policies": [{"Name": "billing"}]}).json["SecretID"]
    sites.consul(sites.secondary, "PUT", "/v1/agent/token/dns", {"Token": narrow})
    eventually(lambda: "10.0.0.5" in bed.members[0].run("dig @127.0.0.1 -p 8600 +tries=1 billing.service.dc1.consul"))
    sites.consul(sites.secondary, "PUT", path, query | {"Token": sites.dns})
    eventually(lambda: "10.0.0.5" in app.run("dig @127.0.0.1 -p 8600 +tries=1 web.query.consul"))


@scenario("secondary_is_open")
def secondary_has_no_access_control(bed):
    flags = "--insecure-peers --primary-datacenter dc1 --replication-token secret"
    secondary = bed.start_by_hand(f"{flags} --consul-datacenter dc2 --federate dc1=10.9.0.2:2379")
    (primary,) = bed.network.add("primary")
    primary.variables |= {"WITAN_ETCD_LISTEN": f"{primary.address}:2379", "WITAN_INSECURE_PEERS": "true",
                          "WITAN_FEDERATE": f"dc2={secondary.address}:2379"}
    primary.start("witan consul agent -dev -hcl 'acl { enabled = true, tokens { initial_management = \"secret\" } }'")
    yield "secondary_is_open"
    for words in ("user add root:secret", "user grant-role root root", "auth enable"):
        secondary.run(f"etcdctl --endpoints {secondary.address}:2379 {words}")
    bed.words += ["--user", "root:secret"]


# ---- Other processes

def checks_with_warnings(bed):
    """The command of monitoring.md."""
    return bed.operator.run("witan get --prefix /witan/checks/ | grep 'Lasting warnings'")


@scenario("agent_warns", "agent_silent")
def agent_fails_and_ends(bed):
    bed.start(1)
    app = bed.cluster.grant("app", "--agent")
    app.start("witan agent --data-dir agent")
    eventually(lambda: "app" in bed.operator.witan("consul", "members"))
    app.run("mv app.context moved")
    yield "agent_warns"
    assert "context_unreadable" in checks_with_warnings(bed)
    app.run("mv moved app.context")
    yield ()
    app.kill()
    yield "agent_silent"
    bed.operator.witan("consul", "force-leave", "app")


@scenario("proxy_warns", "proxy_silent")
def proxy_fails_and_ends(bed):
    bed.start(1)
    web = bed.cluster.grant("web", "--sidecar", "web")
    upstream = 'proxy { upstreams { destination_name = "db", datacenter = "nowhere", local_bind_port = 9191 } }'
    sidecar = f"connect {{ sidecar_service {{ {upstream} }} }}"
    (web.folder / "web.hcl").write_text(f'service {{\nname = "web"\nport = 80\n{sidecar}\n}}\n')
    web.witan("consul", "services", "register", "web.hcl")
    yield "proxy_silent"
    web.start("witan proxy -sidecar-for web")
    yield "proxy_warns"
    assert "read_fails" in checks_with_warnings(bed)
    (web.folder / "web.hcl").write_text((web.folder / "web.hcl").read_text().replace("nowhere", "dc1"))
    web.witan("consul", "services", "register", "web.hcl")


@scenario("mirror_conflicts")
def application_writes_to_a_copy(bed):
    bed.start(1)
    mirror = f"witan mirror /config/ --to-prefix /copy/ --to-context {bed.operator.context}"
    bed.operator.run(f"witan put /config/x 1 && {mirror} --once")
    yield ()
    bed.operator.run(f"witan put /copy/x own && witan put /config/x 2 && {mirror} --once")
    yield "mirror_conflicts"
    bed.operator.run(f"{mirror} --conflicts --drop")


@scenario("archiver_warns", "archiver_silent", "mirror_warns", "mirror_silent")
def archiver_and_mirror_fail_and_end(bed):
    bed.start(1)
    source = bed.start_by_hand(name="source")
    bed.watch(bed.cluster)
    bed.members, bed.words = bed.members[:1], []
    archiver = bed.cluster.grant("archiver", "--backup")
    disk, _ = mount_small_disk(bed, archiver, "size=4m")
    archiver.start("witan archive disk/archive")
    mirror = bed.cluster.grant("mirror", "--write", "/config/", "--write", "/witan/mirrors/")
    del mirror.variables["WITAN_CONTEXT"]
    mirror.start(f"witan mirror /config/ --endpoints {source.address}:2379 --to-context mirror.context")
    eventually(lambda: bed.operator.run("witan get --prefix /witan/ --keys").count("/expected") == 2, 60, pause_s=1)
    yield ()
    fill(disk)
    bed.operator.witan("put", "/a", "1")
    source.kill()
    yield "archiver_warns", "mirror_warns"
    archiver.kill()
    mirror.stop()
    yield "archiver_silent", "mirror_silent"
    assert " archiver" in bed.operator.witan("get", "--prefix", "/witan/archivers/"), "the host is named"
    for key in re.findall(r".*/expected", bed.operator.witan("get", "--prefix", "/witan/", "--keys")):
        bed.operator.witan("del", key)
