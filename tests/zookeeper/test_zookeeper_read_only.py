"""A member without a leader serves read-only clients."""


import pytest

import zk_client as zk
import zookeeper_server

kazoo_client = pytest.importorskip("kazoo.client", reason="kazoo is not installed: use build/venv/bin/python")
from kazoo.exceptions import NotReadOnlyCallError  # noqa: E402 (imported only if kazoo is installed)
from kazoo.protocol.states import KeeperState  # noqa: E402

from waiting import eventually

WAIT_S = 60
NOT_READ_ONLY = -119


@pytest.fixture
def three(make_zookeeper):
    if zookeeper_server.is_original():
        pytest.skip("Debian's ZooKeeper answers a new read-only session with -119, and kazoo never gets one from it")
    return make_zookeeper(3, extra=("--zookeeper-read-only", "true"))


def connected_to_read(server):
    """Returns a connection with a read-only session, or None if the server does not offer one."""
    try:
        connection = zk.Connection(server.zookeeper_endpoint)
        if connection.connect(read_only=True).read_only:
            return connection
        connection.close()
    except (OSError, zk.Closed):
        pass
    return None


def stop_two(cluster):
    for server in cluster.servers[1:]:
        server.kill()


def bring_back(cluster):
    for server in cluster.servers[1:]:
        server.start()
    for server in cluster.servers[1:]:
        server.wait_ready()


def test_kazoo_reads_without_a_quorum_and_writes_after_its_return(three):
    client = kazoo_client.KazooClient(three.hosts, read_only=True, timeout=10, connection_retry={"max_tries": -1},
                                      randomize_hosts=False)
    states = []
    client.add_listener(states.append)
    client.start(WAIT_S)
    try:
        client.create("/kept", b"x")
        stop_two(three)
        eventually(lambda: client.client_state == KeeperState.CONNECTED_RO, WAIT_S,
                   "the client does not become read-only")
        assert client.get("/kept")[0] == b"x"
        assert set(client.get_children("/")) == {"kept", "zookeeper"}
        with pytest.raises(NotReadOnlyCallError):
            client.set("/kept", b"y")
        with pytest.raises(NotReadOnlyCallError):
            client.create("/new")
        bring_back(three)
        eventually(lambda: client.client_state == KeeperState.CONNECTED, WAIT_S, "the client cannot write again")
        eventually(lambda: _set(client), WAIT_S, "nothing is written")
        assert client.get("/kept")[0] == b"z"
    finally:
        client.stop()
        client.close()


def _set(client):
    """Repeats a write. kazoo drops it when the member closes the read-only connection because it has a leader again."""
    try:
        return client.retry(client.set, "/kept", b"z")
    except NotReadOnlyCallError:
        return None


def test_member_without_a_leader_serves_only_read_only_clients(three):
    with zk.connect(three[0].zookeeper_endpoint) as writer:
        writer.value(zk.create("/kept", b"x"))
        session, password = writer.session, writer.password
        stop_two(three)
        with eventually(lambda: connected_to_read(three[0]), WAIT_S, "no read-only client is served") as reader:
            assert reader.value(zk.get_data("/kept", watch=True))[0] == b"x"
            assert reader.value(zk.exists("/kept")).data_length == 1
            assert reader.error(zk.ping()) == 0
            refused = (zk.create("/n"), zk.delete("/kept"), zk.set_data("/kept"), zk.set_acl("/kept"), zk.sync("/"),
                       zk.multi([zk.create("/n")]), zk.reconfig(leaving="3"))
            assert [reader.error(request) for request in refused] == [NOT_READ_ONLY] * len(refused)
            with pytest.raises(zk.Closed):
                zk.connect(three[0].zookeeper_endpoint)
            bring_back(three)
            reader.wait_closed(WAIT_S)
    # A session from before continues, because only a leader can end it.
    again = eventually(lambda: _connected(three[0], session, password), WAIT_S, "the session is not taken up again")
    assert again.value(zk.set_data("/kept", b"y")).version == 1
    again.close()


def _connected(server, session, password):
    try:
        connection = zk.connect(server.zookeeper_endpoint, session=session, password=password)
        return connection if connection.session == session else None
    except (OSError, zk.Closed):
        return None


def test_member_started_without_a_leader_serves_read_only_clients(three):
    with zk.connect(three[0].zookeeper_endpoint) as writer:
        writer.value(zk.create("/kept", b"x"))
        # A member learns that an entry is committed only from later entries.
        for i in range(3):
            writer.value(zk.create(f"/later{i}"))
    for server in three.servers:
        server.stop()
    three[0].start()
    with eventually(lambda: connected_to_read(three[0]), WAIT_S, "no read-only client is served") as reader:
        assert reader.value(zk.get_data("/kept"))[0] == b"x"
