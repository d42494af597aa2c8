"""Members and agents that start before their network, or whose addresses change while they run."""

import pytest

from clusters.machines import READY
from waiting import eventually

BRIDGE = ("ip link add docker0 type bridge", "ip address add 172.17.0.1/16 dev docker0", "ip link set docker0 up")
NO_ADDRESS = "ip -4 address flush dev eth0"
MOVE = "starting again with the address "


def regain_address(machine):
    machine.site.run(f"ip address add {machine.address}/24 dev eth0")


@pytest.mark.long
def test_members_and_an_agent_follow_the_addresses_of_their_machines(make_recommended):
    cluster = make_recommended(3, "--heartbeat-ms 50 --election-ms 500", start=False)
    _, bare, bridged = cluster.members
    bare.site.run(NO_ADDRESS)
    bridged.site.run(NO_ADDRESS, *BRIDGE)
    for member in cluster.members:
        member.serve()
    for member, state in ((bare, "waiting for the network"), (bridged, "member n3 in")):
        member.logs(state)
        regain_address(member)
    ids = [one["id"] for one in cluster.settles()["members"]]

    agent = cluster.grant("web1", "--agent")
    agent.start("witan agent --context web1.context")
    agent.logs(READY)
    agent.move(51)
    bridged.move(50)
    bare.site.run("ip address add 10.9.0.52/24 dev eth0")
    bridged.logs(MOVE + bridged.address)
    members = cluster.settles()["members"]  # verifies the certificate of each address
    assert [one["id"] for one in members] == ids and members[2]["address"] == "10.9.0.50:2379"
    cluster.operator.retry("witan consul catalog nodes | grep 'web1 .* 10.9.0.51'")
    eventually(lambda: bare.log().count("reloaded the certificates"))
    cluster.operator.retry("curl -sf --cacert <(witan cluster trust cluster.secret) https://10.9.0.52:2379/health")
    assert [member.log().count(MOVE) for member in cluster.members] == [0, 1, 2]
    for machine in (agent, bridged):
        machine.stop()


def test_member_is_alive_but_not_ready_while_it_waits_for_its_address(machine_network):
    (machine,) = machine_network.add("m")
    url = f"http://{machine.address}:2379"
    machine.site.run(NO_ADDRESS)
    machine.start(f"witan etcd --listen-metrics-urls http://127.0.0.1:2381 --listen-client-urls {url} "
                  f"--advertise-client-urls {url}")
    machine.logs("cannot listen on")
    machine.run("curl -sf http://127.0.0.1:2381/livez")
    machine.run("curl -s http://127.0.0.1:2381/readyz | grep 'waiting: cannot listen on'")
    regain_address(machine)
    machine.retry("curl -sf http://127.0.0.1:2381/readyz")


@pytest.mark.long
def test_each_kind_of_process_waits_for_its_address(machine_network):
    """Each row has a command, the text of its wait, and the text of its start."""
    consul = "env WITAN_INSECURE_PEERS=true witan consul agent -data-dir data "
    rows = [
        ("witan serve --etcd-listen OWN:2379", "cannot listen on OWN:2379 yet", "etcd on OWN"),
        ("witan etcd --listen-metrics-urls http://OWN:2381", "cannot listen on OWN:2381 yet", "metrics on OWN"),
        ("witan agent --endpoints 10.9.0.1:2379", "waiting for the network", READY),
        (consul + "-server -bootstrap -bind '{{ GetPrivateIP }}'", "the template finds no address", "peers on OWN"),
        (consul + "-retry-join 10.9.0.4", READY, MOVE + "OWN"),
        ("witan zookeeper zoo.cfg", "no route to 10.9.0.7", READY),
        ("witan zookeeper zoo.cfg", "no route to 10.9.0.6", READY),
    ]
    *machines, stopped = machine_network.add(*(f"m{number}" for number in range(len(rows) + 1)))
    for number, machine in enumerate(machines[-2:], 1):
        servers = "server.1=10.9.0.6:2888:3888\nserver.2=10.9.0.7:2888:3888\n".replace(machine.address, "0.0.0.0")
        (machine.folder / "zoo.cfg").write_text("dataDir=.\nclientPort=2181\ninitLimit=5\nsyncLimit=2\n" + servers)
        (machine.folder / "myid").write_text(str(number))
        machine.site.run(*BRIDGE)
    cases = [(one, *(text.replace("OWN", one.address) for text in row))
             for one, row in zip(machines, rows, strict=True)]
    for machine, command, waits, _ in cases:
        machine.site.run(NO_ADDRESS)
        machine.start(command)
        machine.logs(waits)
        regain_address(machine)
    stopped.start("witan serve --etcd-listen 10.9.0.99:2379")
    stopped.logs("cannot listen on")
    stopped.stop()
    for machine, _, _, starts in cases:
        machine.logs(starts)
    machines[3].retry("witan consul members | grep 'm4 .* 10.9.0.5:'")
