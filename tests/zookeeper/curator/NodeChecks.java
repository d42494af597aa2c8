import java.util.Arrays;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.WatcherRemoveCuratorFramework;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.framework.recipes.nodes.PersistentNode;
import org.apache.curator.framework.recipes.nodes.PersistentTtlNode;
import org.apache.curator.framework.recipes.watch.PersistentWatcher;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.data.Stat;

/** Nodes that Curator maintains, and watches: one-shot, persistent, recursive, and their removal. */
final class NodeChecks {
    private NodeChecks() {}

    /**
     * `reapSeconds`: maximum time until the servers remove empty containers and expired nodes; 0 skips the check.
     * `sideBySide`: one-shot and persistent watches on the same node coexist, as in ZooKeeper since 3.9.
     */
    static void run(Report report, int reapSeconds, boolean sideBySide) {
        report.check("persistent node: recreated when deleted, deleted with its client", NodeChecks::persistentNode);
        report.check("persistent TTL node: kept alive by its recipe", NodeChecks::ttlNode);
        report.check("group member: members see each other join and leave", NodeChecks::group);
        report.check("persistent watcher: every event once and in order", NodeChecks::persistentWatcher);
        report.check("persistent recursive watcher: the events of the whole tree", NodeChecks::recursiveWatcher);
        report.check("watches: one-shot watches fire once", NodeChecks::oneShot);
        report.check("watches: removed watches do not fire", NodeChecks::removal);
        if (sideBySide) {
            report.check("watches: one-shot and persistent watches coexist", NodeChecks::sideBySide);
        }
        if (reapSeconds > 0) {
            report.check("containers and TTL nodes: removed by the servers", fixture -> reaped(fixture, reapSeconds));
        }
    }

    private static void persistentNode(Fixture fixture) throws Exception {
        CuratorFramework owner = fixture.client();
        CuratorFramework other = fixture.client();
        String path = fixture.path + "/node";
        PersistentNode node =
            fixture.closing(new PersistentNode(owner, CreateMode.EPHEMERAL, false, path, Fixture.bytes("one")));
        node.start();
        Fixture.require(
            node.waitForInitialCreate(Fixture.PATIENCE_S, java.util.concurrent.TimeUnit.SECONDS), "not created");
        other.sync().forPath(path);
        Stat first = other.checkExists().forPath(path);
        Fixture.equal(first.getEphemeralOwner(), Fixture.session(owner), "the owner");
        other.delete().forPath(path);
        Fixture.eventually("it is there again", () -> {
            Stat now = other.checkExists().forPath(path);
            return now != null && now.getCzxid() > first.getCzxid();
        });
        node.setData(Fixture.bytes("two"));
        Fixture.eventually("it has its new data", () -> "two".equals(Fixture.text(other.getData().forPath(path))));
        node.close();
        Fixture.eventually("it is gone with its recipe", () -> other.checkExists().forPath(path) == null);
    }

    private static void ttlNode(Fixture fixture) throws Exception {
        CuratorFramework client = fixture.client();
        String touched = fixture.path + "/node/" + PersistentTtlNode.DEFAULT_CHILD_NODE_NAME;
        PersistentTtlNode node =
            fixture.closing(new PersistentTtlNode(client, fixture.path + "/node", 600, Fixture.bytes("kept")));
        node.start();
        Fixture.require(
            node.waitForInitialCreate(Fixture.PATIENCE_S, java.util.concurrent.TimeUnit.SECONDS), "not created");
        Fixture.eventually("its child is made", () -> client.checkExists().forPath(touched) != null);
        Stat first = client.checkExists().forPath(touched);
        Fixture.equal(first.getEphemeralOwner(), 0L, "the owner of a TTL node");
        Fixture.eventually("its child is touched twice", () -> {
            Stat now = client.checkExists().forPath(touched);
            return now != null && now.getMzxid() > first.getMzxid() && now.getVersion() >= 2;
        });
        Fixture.equal(Fixture.text(client.getData().forPath(fixture.path + "/node")), "kept", "its data");
    }

    private static void reaped(Fixture fixture, int seconds) throws Exception {
        CuratorFramework client = fixture.client();
        String node = fixture.path + "/ttl";
        client.create().creatingParentsIfNeeded().forPath(fixture.path + "/parent");
        client.create().withTtl(300).withMode(CreateMode.PERSISTENT_WITH_TTL).forPath(node);
        String second = client.create().withTtl(300).withMode(CreateMode.PERSISTENT_SEQUENTIAL_WITH_TTL).forPath(node);
        client.create().withTtl(300).withMode(CreateMode.PERSISTENT_WITH_TTL).forPath(fixture.path + "/busy");
        client.create().forPath(fixture.path + "/busy/child");
        client.create().withMode(CreateMode.CONTAINER).forPath(fixture.path + "/unused");
        client.create().withMode(CreateMode.CONTAINER).forPath(fixture.path + "/container");
        client.create().forPath(fixture.path + "/container/child");
        client.delete().forPath(fixture.path + "/container/child");
        Fixture.eventually("all that is due is gone", () -> client.checkExists().forPath(node) == null
            && client.checkExists().forPath(second) == null
            && client.checkExists().forPath(fixture.path + "/container") == null, seconds, () -> "; there is "
            + client.getChildren().forPath(fixture.path));
        Fixture.equal(new HashSet<>(client.getChildren().forPath(fixture.path)),
            new HashSet<>(Arrays.asList("parent", "busy", "unused")), "what is left");
    }

    private static void group(Fixture fixture) throws Exception {
        CuratorFramework[] clients = fixture.clients(3);
        GroupMember[] members = new GroupMember[3];
        for (int i = 0; i < members.length; i++) {
            members[i] =
                fixture.closing(new GroupMember(clients[i], fixture.path, "m" + i, Fixture.bytes("data " + i)));
            members[i].start();
        }
        for (GroupMember member : members) {
            Fixture.eventually("all see three", () -> member.getCurrentMembers().size() == 3);
            Fixture.equal(Fixture.text(member.getCurrentMembers().get("m1")), "data 1", "the data of a member");
        }
        members[1].setThisData(Fixture.bytes("changed"));
        Fixture.eventually("others see its new data",
            () -> "changed".equals(Fixture.text(members[2].getCurrentMembers().get("m1"))));
        members[0].close();
        clients[2].close();
        Set<String> left = Collections.singleton("m1");
        Fixture.eventually("those who left are gone", () -> members[1].getCurrentMembers().keySet().equals(left));
    }

    private static Watcher into(Queue<String> events, String base) {
        return event -> events.add(described(event, base));
    }

    private static String described(WatchedEvent event, String base) {
        String path = event.getPath();
        return event.getType() + " " + (path != null && path.startsWith(base) ? path.substring(base.length()) : path);
    }

    private static void expect(Queue<String> events, String... expected) throws Exception {
        List<String> all = Arrays.asList(expected);
        Fixture.eventually("the events " + all, () -> events.size() >= all.size(), Fixture.PATIENCE_S,
            () -> "; there came " + events);
        Fixture.equal(List.copyOf(events), all, "the list of events");
    }

    private static void watchedWork(CuratorFramework client, String path) throws Exception {
        client.create().creatingParentsIfNeeded().forPath(path, Fixture.bytes("1"));
        client.create().forPath(path + "/a", Fixture.bytes("1"));
        client.setData().forPath(path, Fixture.bytes("2"));
        client.setData().forPath(path + "/a", Fixture.bytes("2"));
        client.create().forPath(path + "/a/b");
        client.delete().forPath(path + "/a/b");
        client.delete().forPath(path + "/a");
        client.delete().forPath(path);
    }

    private static void persistentWatcher(Fixture fixture) throws Exception {
        CuratorFramework client = fixture.client();
        Queue<String> events = new ConcurrentLinkedQueue<>();
        watch(fixture, client, false, events);
        watchedWork(fixture.client(), fixture.path + "/x");
        expect(events, "NodeCreated ", "NodeChildrenChanged ", "NodeDataChanged ", "NodeChildrenChanged ",
            "NodeDeleted ");
    }

    private static void recursiveWatcher(Fixture fixture) throws Exception {
        CuratorFramework client = fixture.client();
        Queue<String> events = new ConcurrentLinkedQueue<>();
        watch(fixture, client, true, events);
        watchedWork(fixture.client(), fixture.path + "/x");
        expect(events, "NodeCreated ", "NodeCreated /a", "NodeDataChanged ", "NodeDataChanged /a",
            "NodeCreated /a/b", "NodeDeleted /a/b", "NodeDeleted /a", "NodeDeleted ");
    }

    private static void watch(Fixture fixture, CuratorFramework client, boolean recursive, Queue<String> events)
        throws Exception {
        PersistentWatcher watcher = fixture.closing(new PersistentWatcher(client, fixture.path + "/x", recursive));
        Queue<String> resets = new ConcurrentLinkedQueue<>();
        watcher.getListenable().addListener(into(events, fixture.path + "/x"));
        watcher.getResetListenable().addListener(() -> resets.add("set"));
        watcher.start();
        Fixture.eventually("the watch is set", () -> !resets.isEmpty());
    }

    private static void oneShot(Fixture fixture) throws Exception {
        CuratorFramework client = fixture.client();
        CuratorFramework other = fixture.client();
        Queue<String> events = new ConcurrentLinkedQueue<>();
        String path = fixture.path + "/x";
        Watcher watcher = into(events, path);
        Fixture.equal(client.checkExists().usingWatcher(watcher).forPath(path), null, "the node");
        other.create().creatingParentsIfNeeded().forPath(path);
        expect(events, "NodeCreated ");
        client.getChildren().usingWatcher(watcher).forPath(path);
        other.create().forPath(path + "/a");
        other.create().forPath(path + "/b");
        expect(events, "NodeCreated ", "NodeChildrenChanged ");
        client.getData().usingWatcher(watcher).forPath(path);
        other.setData().forPath(path, Fixture.bytes("1"));
        other.setData().forPath(path, Fixture.bytes("2"));
        // Events precede the reply to a later read, so all events have arrived after this read.
        client.sync().forPath(path);
        client.getData().forPath(path);
        expect(events, "NodeCreated ", "NodeChildrenChanged ", "NodeDataChanged ");
    }

    private static void sideBySide(Fixture fixture) throws Exception {
        CuratorFramework client = fixture.client();
        CuratorFramework other = fixture.client();
        String path = fixture.path + "/x";
        other.create().creatingParentsIfNeeded().forPath(path);
        client.sync().forPath(path);
        Queue<String> lasting = new ConcurrentLinkedQueue<>();
        Queue<String> once = new ConcurrentLinkedQueue<>();
        client.watchers().add().withMode(AddWatchMode.PERSISTENT).usingWatcher(into(lasting, path)).forPath(path);
        client.getData().usingWatcher(into(once, path)).forPath(path);
        other.setData().forPath(path, Fixture.bytes("1"));
        other.setData().forPath(path, Fixture.bytes("2"));
        expect(lasting, "NodeDataChanged ", "NodeDataChanged ");
        expect(once, "NodeDataChanged ");
    }

    private static void removal(Fixture fixture) throws Exception {
        CuratorFramework client = fixture.client();
        CuratorFramework other = fixture.client();
        String path = fixture.path + "/x";
        other.create().creatingParentsIfNeeded().forPath(path);
        client.sync().forPath(path);
        Queue<String> events = new ConcurrentLinkedQueue<>();
        Watcher watcher = into(events, path);
        client.getData().usingWatcher(watcher).forPath(path);
        client.watchers().remove(watcher).ofType(Watcher.WatcherType.Data).forPath(path);
        expect(events, "DataWatchRemoved ");
        client.getChildren().usingWatcher(watcher).forPath(path);
        client.watchers().removeAll().ofType(Watcher.WatcherType.Children).forPath(path);
        expect(events, "DataWatchRemoved ", "ChildWatchRemoved ");
        Fixture.refused(KeeperException.NoWatcherException.class,
            () -> client.watchers().remove(watcher).ofType(Watcher.WatcherType.Any).forPath(path));
        client.watchers().remove(watcher).quietly().forPath(path);

        client.watchers().add().withMode(AddWatchMode.PERSISTENT_RECURSIVE).usingWatcher(watcher).forPath(path);
        other.create().forPath(path + "/a");
        expect(events, "DataWatchRemoved ", "ChildWatchRemoved ", "NodeCreated /a");
        client.watchers().remove(watcher).ofType(Watcher.WatcherType.Any).forPath(path);
        WatcherRemoveCuratorFramework removing = client.newWatcherRemoveCuratorFramework();
        Queue<String> removed = new ConcurrentLinkedQueue<>();
        removing.getData().usingWatcher(into(removed, path)).forPath(path);
        removing.removeWatchers();
        expect(removed, "DataWatchRemoved ");
        other.setData().forPath(path, Fixture.bytes("unseen"));
        client.sync().forPath(path);
        client.getData().forPath(path);
        Fixture.require(events.stream().noneMatch(event -> event.startsWith("NodeDataChanged")), "fired: " + events);
        expect(removed, "DataWatchRemoved ");
    }
}
