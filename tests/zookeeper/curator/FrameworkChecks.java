import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.api.ACLProvider;
import org.apache.curator.framework.api.BackgroundCallback;
import org.apache.curator.framework.api.transaction.CuratorTransactionResult;
import org.apache.curator.framework.api.transaction.OperationType;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Id;
import org.apache.zookeeper.data.Stat;

/** Curator's framework: transactions, background operations, ACLs, namespaces, connection states. */
final class FrameworkChecks {
    private FrameworkChecks() {}

    static void run(Report report) {
        report.check("nodes: versions, modes, protection, compression", FrameworkChecks::nodes);
        report.check("inTransaction: all or none of the operations take effect", FrameworkChecks::inTransaction);
        report.check("transaction: results in order, all or nothing", FrameworkChecks::transaction);
        report.check("background: results and errors, in the order of the requests", FrameworkChecks::background);
        report.check("ACL provider: a digest ACL refuses other clients", FrameworkChecks::acls);
        report.check("namespace: paths are relative to it", FrameworkChecks::namespace);
        report.check("connection states: an expired session is reported and replaced", FrameworkChecks::states);
        report.check("session: continues on another connection", FrameworkChecks::reattach);
    }

    private static void nodes(Fixture fixture) throws Exception {
        CuratorFramework client = fixture.client();
        String path = fixture.path + "/a/b";
        client.create().creatingParentContainersIfNeeded().forPath(path, Fixture.bytes("1"));
        Fixture.refused(KeeperException.NodeExistsException.class, () -> client.create().forPath(path));
        client.create().orSetData().forPath(path, Fixture.bytes("2"));
        Stat stat = new Stat();
        Fixture.equal(Fixture.text(client.getData().storingStatIn(stat).forPath(path)), "2", "the data");
        Fixture.equal(stat.getVersion(), 1, "the version");
        Fixture.refused(KeeperException.BadVersionException.class,
            () -> client.setData().withVersion(0).forPath(path, Fixture.bytes("3")));
        Fixture.refused(KeeperException.BadVersionException.class, () -> client.delete().withVersion(7).forPath(path));
        Fixture.refused(KeeperException.NotEmptyException.class, () -> client.delete().forPath(fixture.path));

        String first = client.create().withProtection().withMode(CreateMode.EPHEMERAL_SEQUENTIAL)
            .forPath(fixture.path + "/s-");
        String second = client.create().withMode(CreateMode.PERSISTENT_SEQUENTIAL).forPath(fixture.path + "/s-");
        Fixture.require(first.matches(".*/_c_[0-9a-f-]{36}-s-\\d{10}"), first + " is no protected name");
        Fixture.require(first.substring(first.length() - 10).compareTo(second.substring(second.length() - 10)) < 0,
            second + " does not follow " + first);
        Fixture.equal(client.checkExists().forPath(first).getEphemeralOwner(), Fixture.session(client), "the owner");
        Fixture.refused(KeeperException.NoChildrenForEphemeralsException.class,
            () -> client.create().forPath(first + "/child"));

        byte[] large = new byte[300_000];
        client.create().compressed().forPath(fixture.path + "/zip", large);
        byte[] read = client.getData().decompressed().forPath(fixture.path + "/zip");
        Fixture.require(Arrays.equals(read, large), "wrong data");
        Fixture.require(client.getData().forPath(fixture.path + "/zip").length < 10_000, "the data is not compressed");
        client.create().forPath(fixture.path + "/large", large);
        Fixture.require(Arrays.equals(client.getData().forPath(fixture.path + "/large"), large), "other data");
        client.delete().guaranteed().deletingChildrenIfNeeded().forPath(fixture.path);
        Fixture.equal(client.checkExists().forPath(fixture.path), null, "the node");
    }

    @SuppressWarnings("deprecation")
    private static void inTransaction(Fixture fixture) throws Exception {
        CuratorFramework client = fixture.client();
        client.create().creatingParentsIfNeeded().forPath(fixture.path);
        client.inTransaction()
            .create().forPath(fixture.path + "/a", Fixture.bytes("1"))
            .and().create().forPath(fixture.path + "/a/b")
            .and().setData().withVersion(0).forPath(fixture.path + "/a", Fixture.bytes("2"))
            .and().delete().forPath(fixture.path + "/a/b")
            .and().check().withVersion(1).forPath(fixture.path + "/a")
            .and().commit();
        Fixture.equal(Fixture.text(client.getData().forPath(fixture.path + "/a")), "2", "the data");
        Fixture.refused(KeeperException.BadVersionException.class, () -> client.inTransaction()
            .create().forPath(fixture.path + "/c")
            .and().check().withVersion(0).forPath(fixture.path + "/a")
            .and().commit());
        Fixture.equal(client.getChildren().forPath(fixture.path), Collections.singletonList("a"), "the children");
    }

    private static void transaction(Fixture fixture) throws Exception {
        CuratorFramework client = fixture.client();
        client.create().creatingParentsIfNeeded().forPath(fixture.path);
        List<CuratorTransactionResult> results = client.transaction().forOperations(
            client.transactionOp().create().withMode(CreateMode.PERSISTENT_SEQUENTIAL).forPath(fixture.path + "/s-"),
            client.transactionOp().create().withMode(CreateMode.EPHEMERAL).forPath(fixture.path + "/e"),
            client.transactionOp().setData().forPath(fixture.path + "/e", Fixture.bytes("1")),
            client.transactionOp().delete().forPath(fixture.path + "/e"));
        Fixture.equal(results.get(0).getResultPath(), fixture.path + "/s-0000000000", "the first path");
        Fixture.equal(results.get(2).getType(), OperationType.SET_DATA, "the third type");
        Fixture.equal(results.get(2).getResultStat().getVersion(), 1, "the third version");
        KeeperException refused = Fixture.refused(KeeperException.NoNodeException.class,
            () -> client.transaction().forOperations(
                client.transactionOp().create().forPath(fixture.path + "/x"),
                client.transactionOp().delete().forPath(fixture.path + "/not-there"),
                client.transactionOp().create().forPath(fixture.path + "/y")));
        Fixture.equal(refused.getResults().size(), 3, "the number of results");
        Fixture.equal(client.getChildren().forPath(fixture.path), Collections.singletonList("s-0000000000"),
            "the children");
    }

    private static void background(Fixture fixture) throws Exception {
        int writes = 300;
        CuratorFramework client = fixture.client();
        Queue<String> results = new ConcurrentLinkedQueue<>();
        BackgroundCallback callback = (its, event) ->
            results.add(event.getType() + " " + event.getResultCode() + " " + event.getContext());
        client.create().creatingParentsIfNeeded().inBackground(callback, "a").forPath(fixture.path);
        Fixture.eventually("the first result", () -> results.contains("CREATE 0 a"));
        results.clear();
        List<String> expected = new ArrayList<>();
        for (int i = 0; i < writes; i++) {
            client.setData().inBackground(callback, i).forPath(fixture.path, Fixture.bytes("" + i));
            expected.add("SET_DATA 0 " + i);
        }
        client.getData().inBackground((its, event) -> results.add(Fixture.text(event.getData()))).forPath(fixture.path);
        client.getData().inBackground(callback, "b").forPath(fixture.path + "/not-there");
        client.checkExists().inBackground(callback, "c").forPath(fixture.path + "/not-there");
        client.getChildren().inBackground(callback, "d").forPath(fixture.path);
        client.delete().inBackground(callback, "e").forPath(fixture.path);
        client.sync().inBackground(callback, "f").forPath(fixture.path);
        expected.addAll(Arrays.asList("" + (writes - 1), "GET_DATA -101 b", "EXISTS -101 c", "CHILDREN 0 d",
            "DELETE 0 e", "SYNC 0 f"));
        Fixture.eventually("every result", () -> results.size() >= expected.size());
        Fixture.equal(new ArrayList<>(results), expected, "the list of results");
    }

    private static void acls(Fixture fixture) throws Exception {
        CuratorFramework stranger = fixture.client();
        // Another client creates the parent, because the owner's ACL provider would lock out other checks.
        stranger.create().creatingParentsIfNeeded().forPath(fixture.path);
        CuratorFramework owner = fixture.client(builder -> builder.authorization("digest", Fixture.bytes("user:secret"))
            .aclProvider(new ACLProvider() {
                @Override
                public List<ACL> getDefaultAcl() {
                    return ZooDefs.Ids.CREATOR_ALL_ACL;
                }

                @Override
                public List<ACL> getAclForPath(String path) {
                    return getDefaultAcl();
                }
            }));
        CuratorFramework wrong =
            fixture.client(builder -> builder.authorization("digest", Fixture.bytes("user:another")));
        String path = fixture.path + "/mine";
        owner.create().forPath(path, Fixture.bytes("secret"));
        Id id = owner.getACL().forPath(path).get(0).getId();
        Fixture.require(id.getScheme().equals("digest") && id.getId().startsWith("user:"), "the ACL names " + id);
        for (CuratorFramework other : Arrays.asList(stranger, wrong)) {
            other.sync().forPath(path);
            Fixture.refused(KeeperException.NoAuthException.class, () -> other.getData().forPath(path));
            Fixture.refused(KeeperException.NoAuthException.class, () -> other.setData().forPath(path));
            Fixture.refused(KeeperException.NoAuthException.class, () -> other.create().forPath(path + "/child"));
            Fixture.refused(KeeperException.NoAuthException.class,
                () -> other.setACL().withACL(ZooDefs.Ids.OPEN_ACL_UNSAFE).forPath(path));
        }
        owner.setACL().withACL(ZooDefs.Ids.READ_ACL_UNSAFE).forPath(path);
        stranger.sync().forPath(path);
        Fixture.equal(Fixture.text(stranger.getData().forPath(path)), "secret", "the data");
        Fixture.refused(KeeperException.NoAuthException.class, () -> owner.setData().forPath(path));
    }

    private static void namespace(Fixture fixture) throws Exception {
        CuratorFramework plain = fixture.client();
        CuratorFramework inside = fixture.client(builder -> builder.namespace(fixture.path.substring(1)));
        Queue<String> events = new ConcurrentLinkedQueue<>();
        inside.checkExists().usingWatcher((Watcher) event -> events.add(event.getPath())).forPath("/a");
        Fixture.equal(inside.create().forPath("/a", Fixture.bytes("1")), "/a", "the path");
        Fixture.eventually("the event shows the short path", () -> events.contains("/a"));
        plain.sync().forPath(fixture.path);
        Fixture.equal(Fixture.text(plain.getData().forPath(fixture.path + "/a")), "1", "the data below the namespace");
        CuratorFramework further = plain.usingNamespace(fixture.path.substring(1) + "/a");
        Fixture.equal(further.create().withMode(CreateMode.PERSISTENT_SEQUENTIAL).forPath("/s"), "/s0000000000",
            "the path");
        inside.sync().forPath("/a");
        Fixture.equal(inside.getChildren().forPath("/a"), Collections.singletonList("s0000000000"), "the children");
        inside.transaction().forOperations(inside.transactionOp().create().forPath("/t"));
        plain.sync().forPath(fixture.path);
        Fixture.require(plain.checkExists().forPath(fixture.path + "/t") != null, "a transaction left the namespace");
    }

    private static Queue<ConnectionState> states(CuratorFramework client) {
        Queue<ConnectionState> states = new ConcurrentLinkedQueue<>();
        client.getConnectionStateListenable().addListener((its, state) -> states.add(state));
        return states;
    }

    /** Opens another connection of the same session. */
    private static ZooKeeper twin(Fixture fixture, CuratorFramework client) throws Exception {
        ZooKeeper original = client.getZookeeperClient().getZooKeeper();
        CountDownLatch connected = new CountDownLatch(1);
        ZooKeeper twin = new ZooKeeper(fixture.connect, Fixture.SESSION_MS, event -> {
            if (event.getState() == Watcher.Event.KeeperState.SyncConnected) {
                connected.countDown();
            }
        }, original.getSessionId(), original.getSessionPasswd());
        fixture.closing(twin);
        Fixture.require(connected.await(Fixture.PATIENCE_S, TimeUnit.SECONDS), "the session was not taken over");
        return twin;
    }

    private static void states(Fixture fixture) throws Exception {
        Gate gate = new Gate(fixture.connect);
        CuratorFramework client = fixture.unstarted(gate::install);
        Queue<ConnectionState> states = states(client);
        client.start();
        Fixture.eventually("it is connected", () -> states.contains(ConnectionState.CONNECTED));
        long session = Fixture.session(client);
        String path = fixture.path + "/mine";
        client.create().creatingParentsIfNeeded().withMode(CreateMode.EPHEMERAL).forPath(path);
        try (AutoCloseable shut = gate.shut()) {
            twin(fixture, client).close();
        }
        Fixture.eventually("the loss is told", () -> states.contains(ConnectionState.LOST));
        Fixture.eventually("it is connected again", () -> states.contains(ConnectionState.RECONNECTED));
        Fixture.equal(new ArrayList<>(states), Arrays.asList(ConnectionState.CONNECTED, ConnectionState.SUSPENDED,
            ConnectionState.LOST, ConnectionState.RECONNECTED), "the list of states");
        Fixture.require(Fixture.session(client) != session, "the session that ended came back");
        Fixture.equal(client.checkExists().forPath(path), null, "the node of the session that ended");
    }

    private static void reattach(Fixture fixture) throws Exception {
        Gate gate = new Gate(fixture.connect);
        CuratorFramework client = fixture.client(gate::install);
        String path = fixture.path + "/mine";
        client.create().creatingParentsIfNeeded().withMode(CreateMode.EPHEMERAL).forPath(path);
        long session = Fixture.session(client);
        fixture.closing(gate.shut());
        ZooKeeper twin = twin(fixture, client);
        Fixture.equal(twin.getSessionId(), session, "the session");
        Fixture.equal(twin.exists(path, false).getEphemeralOwner(), session, "the owner");
        // The twin keeps the session for longer than the first client would need to reconnect.
        for (long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(2500); System.nanoTime() < end;) {
            Fixture.equal(twin.getEphemerals(fixture.path), Collections.singletonList(path), "the session's nodes");
        }
    }
}
