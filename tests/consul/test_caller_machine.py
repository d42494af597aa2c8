"""The services, checks and sessions of a machine without an agent, whichever member gets its requests."""

from clients import consul_agents
from clients.commands import run_witan
from waiting import eventually

SERVICE = 'service { name = "db" port = 8080 connect { sidecar_service {} } }'


def reach_each_member_from_another_address(machine, members):
    for number, member in enumerate(members, 201):
        machine.site.run(f"ip address add 10.9.0.{number}/24 dev eth0",
                         f"ip route add {member.address} dev eth0 src 10.9.0.{number}")


def test_commands_find_their_registration_at_each_member_and_after_a_failover(make_recommended):
    def instances(name):
        found = cluster.operator.consul("GET", f"/v1/health/service/{name}", member=others[0]).json
        return [(one["Service"]["Port"], [check["CheckID"] for check in one["Checks"]]) for one in found]

    def register_at(member, *words):
        cluster.network.publish([member])
        app.witan("consul", "services", "register", *words)

    cluster = make_recommended(3)
    leader = cluster.leader()
    first, *others = sorted(cluster.members, key=lambda member: member is leader)
    app = cluster.grant("app", "--register", "shop", "--sidecar", "db")
    reach_each_member_from_another_address(app, cluster.members)
    (app.folder / "db.hcl").write_text(SERVICE)
    register_at(first, "db.hcl")
    for port, member in enumerate((first, *others), 8001):
        register_at(member, "-name=shop", f"-port={port}")
    assert instances("shop") == [(8003, [])]

    cluster.publish()
    first.kill()
    app.witan("consul", "maint", "-enable", "-service=shop")
    assert instances("shop") == [(8003, ["_service_maintenance:shop"])]
    assert "shop" in app.witan("consul", "maint")
    app.start("witan proxy -sidecar-for db")
    eventually(lambda: ":21000" in app.run("ss -ltn"))
    app.stop()
    app.witan("consul", "services", "deregister", "-id=shop")
    assert instances("shop") == []
    assert "Unknown service ID" in app.witan("consul", "services", "deregister", "-id=shop", code=1)


def test_context_of_consul_servers_has_one_node_at_all_of_them(tmp_path):
    def consul(*words):
        return run_witan("consul", *words, env={"WITAN_CONTEXT": str(context)}, code=0)

    with consul_agents.Datacenter(consul_agents.witan_as_consul(), tmp_path, 3) as datacenter:
        context = tmp_path / "servers.context"
        addresses = ",".join(f"http://{one.consul_listen}" for one in datacenter.servers)
        context.touch(0o600)
        context.write_text(f'format = "witan-context 1"\nendpoints = "127.0.0.1:1"\nconsul = "{addresses}"\nend\n')
        for port in range(8001, 8013):
            consul("services", "register", "-name=shop", f"-port={port}")
        assert [one["ServicePort"] for one in datacenter.servers[0].get("/v1/catalog/service/shop").json] == [8012]
        consul("services", "deregister", "-id=shop")
        assert datacenter.servers[0].get("/v1/catalog/service/shop").json == []


def test_session_that_would_outlive_its_machine_is_rejected(recommended):
    app = recommended.grant("jobs", "--sessions", "--register", "jobs")
    rejected = app.consul("PUT", "/v1/session/create")
    assert (rejected.status, "give the session a TTL" in rejected.text) == (400, True)
    app.consul("PUT", "/v1/agent/service/register", {"Name": "jobs", "Check": {"TTL": "1m", "Status": "passing"}})
    for fields in ({"TTL": "60s"}, {"ServiceChecks": [{"ID": "service:jobs"}]}, {"NodeChecks": []}):
        assert app.consul("PUT", "/v1/session/create", fields).status == 200, fields
