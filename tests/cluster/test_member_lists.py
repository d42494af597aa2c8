"""`witan context show --members` lists the members for the clients of other projects."""

import json

import pytest

from waiting import eventually


@pytest.fixture(scope="module", name="app")
def app_fixture(recommended_three):
    """n1 has its host name in DNS. The name of n2 leads to another member, and its certificate lacks its alias."""
    first, second, third = recommended_three.members
    recommended_three.network.publish([first], "n1")
    recommended_three.network.publish([third], "n2")
    recommended_three.network.publish([second], "n2.example.net")
    return recommended_three.grant("app", "--read", "/app/")


def show(app, *flags):
    return json.loads(app.witan("context", "show", "--json", *flags))


def test_members_are_listed_by_certified_names_or_else_by_addresses(recommended_three, app):
    hosts = ["n1", *(member.address for member in recommended_three.members[1:])]
    endpoints = ",".join(f"https://{host}:2379" for host in [*hosts, recommended_three.seed])
    servers = ",".join(f"{host}:2181" for host in hosts)
    assert show(app, "--members") == show(app) | {"endpoints": endpoints, "zookeeper": servers}
    assert show(app, "--env", "--members") == show(app, "--env") | {"ETCDCTL_ENDPOINTS": endpoints}
    assert show(app, "--java", "--members") == show(app, "--java") | {"zookeeper.connect": servers}
    assert show(app, "--env")["ETCDCTL_ENDPOINTS"] == f"https://{recommended_three.seed}:2379"
    assert "has no addresses" in app.witan("context", "show", "--jaas", "--members", code=1)


def test_etcdctl_reaches_each_entry_of_the_list(app):
    statuses = json.loads(app.run('eval "$(witan context show --env --members)"; etcdctl endpoint status -w json'))
    assert len(statuses) == 4 and len({one["Status"]["header"]["member_id"] for one in statuses}) == 3


def test_list_of_own_names_lacks_the_common_name(recommended_three, app):
    recommended_three.publish_own_names()
    eventually(lambda: show(app, "--members")["endpoints"] == "https://n1:2379,https://n2:2379,https://n3:2379")


def test_list_needs_no_quorum_and_keeps_members_that_are_down(recommended_three, app):
    first, second, third = recommended_three.members
    first.kill()
    second.kill()
    eventually(lambda: recommended_three.operator.consul("GET", "/v1/status/leader", member=third).json == "", 60)
    done = app.execute("witan", "context", "show", "--java", "--members")
    assert f"zookeeper.connect={first.address}:2181,{second.address}:2181,n3:2181\n" in done.stdout
    assert "n1 is listed by its address" in done.stderr
