import java.util.Map;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.cache.ChildData;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.CuratorCacheListener;
import org.apache.curator.framework.recipes.cache.NodeCache;
import org.apache.curator.framework.recipes.cache.PathChildrenCache;
import org.apache.curator.framework.recipes.cache.PathChildrenCacheEvent;
import org.apache.curator.framework.recipes.cache.TreeCache;

/** After any changes of the tree, every cache of Curator has the same contents as the tree. */
final class CacheChecks {
    private static final int CHANGES = 150;

    private CacheChecks() {}

    @SuppressWarnings("deprecation")
    static void run(Report report) {
        report.check("node cache: follows its node", CacheChecks::nodeCache);
        report.check("path children cache: equal to the children", CacheChecks::pathChildrenCache);
        report.check("tree cache: equal to the tree", CacheChecks::treeCache);
        report.check("curator cache: equal to the tree", CacheChecks::curatorCache);
        report.check("curator cache: an event for each change", CacheChecks::curatorCacheEvents);
    }

    static TreeMap<String, String> contents(CuratorCache cache) {
        TreeMap<String, String> found = new TreeMap<>();
        cache.stream().forEach(node -> put(found, node));
        return found;
    }

    @SuppressWarnings("deprecation")
    static TreeMap<String, String> contents(TreeCache cache, String path) {
        // Do not use the cache's iterator, because it always throws after a node has lost all its children.
        TreeMap<String, String> found = new TreeMap<>();
        ChildData node = cache.getCurrentData(path);
        Map<String, ChildData> children = cache.getCurrentChildren(path);
        if (node != null && children != null) {
            put(found, node);
            children.keySet().forEach(child -> found.putAll(contents(cache, path + "/" + child)));
        }
        return found;
    }

    @SuppressWarnings("deprecation")
    static TreeMap<String, String> contents(PathChildrenCache cache) {
        TreeMap<String, String> found = new TreeMap<>();
        cache.getCurrentData().forEach(node -> put(found, node));
        return found;
    }

    private static void put(TreeMap<String, String> found, ChildData node) {
        found.put(node.getPath(), Fixture.described(node.getData(), node.getStat()));
    }

    /** The nodes of a tree that are children of `root`. */
    static TreeMap<String, String> children(TreeMap<String, String> tree, String root) {
        TreeMap<String, String> found = new TreeMap<>(tree);
        found.keySet().removeIf(path -> path.equals(root) || path.indexOf('/', root.length() + 1) > 0);
        return found;
    }

    /** Waits until the contents of `cache` equal `tree`. The tree must not change meanwhile. */
    static void settles(String cache, Callable<TreeMap<String, String>> contents, TreeMap<String, String> tree)
        throws Exception {
        Fixture.eventually(cache + " equals the tree", () -> contents.call().equals(tree), Fixture.PATIENCE_S, () -> {
            Map<String, String> missing = new TreeMap<>(tree);
            Map<String, String> wrong = contents.call();
            missing.entrySet().removeAll(contents.call().entrySet());
            wrong.entrySet().removeAll(tree.entrySet());
            return "; it has " + wrong + " instead of " + missing;
        });
    }

    private static TreeMap<String, String> work(CuratorFramework client, String root, long seed) throws Exception {
        Workload workload = new Workload(root, seed);
        for (int i = 0; i < CHANGES; i++) {
            workload.change(client);
        }
        return Fixture.tree(client, root);
    }

    private static String rootWithSomething(Fixture fixture, CuratorFramework client) throws Exception {
        client.create().creatingParentsIfNeeded().forPath(fixture.path + "/root/n0/m0", Fixture.bytes("early"));
        return fixture.path + "/root";
    }

    @SuppressWarnings("deprecation")
    private static void nodeCache(Fixture fixture) throws Exception {
        CuratorFramework other = fixture.client();
        NodeCache cache = fixture.closing(new NodeCache(fixture.client(), fixture.path));
        Queue<String> seen = new ConcurrentLinkedQueue<>();
        cache.getListenable().addListener(() -> {
            ChildData now = cache.getCurrentData();
            seen.add(now == null ? "gone" : Fixture.text(now.getData()));
        });
        cache.start(true);
        Fixture.equal(cache.getCurrentData(), null, "a node that is not there");
        other.create().creatingParentsIfNeeded().forPath(fixture.path, Fixture.bytes("one"));
        Fixture.eventually("its first data", () -> seen.contains("one"));
        other.setData().forPath(fixture.path, Fixture.bytes("two"));
        Fixture.eventually("its second data", () -> seen.contains("two"));
        other.delete().forPath(fixture.path);
        Fixture.eventually("its end", () -> seen.contains("gone") && cache.getCurrentData() == null);
    }

    @SuppressWarnings("deprecation")
    private static void pathChildrenCache(Fixture fixture) throws Exception {
        CuratorFramework other = fixture.client();
        String root = rootWithSomething(fixture, other);
        PathChildrenCache cache = fixture.closing(new PathChildrenCache(fixture.client(), root, true));
        Queue<PathChildrenCacheEvent.Type> seen = new ConcurrentLinkedQueue<>();
        cache.getListenable().addListener((client, event) -> seen.add(event.getType()));
        cache.start(PathChildrenCache.StartMode.POST_INITIALIZED_EVENT);
        Fixture.eventually("it has its first contents", () -> seen.contains(PathChildrenCacheEvent.Type.INITIALIZED));
        Fixture.equal(contents(cache).keySet().toString(), "[" + root + "/n0]", "the first contents");
        TreeMap<String, String> tree = work(other, root, 1);
        settles("it", () -> contents(cache), children(tree, root));
    }

    @SuppressWarnings("deprecation")
    private static void treeCache(Fixture fixture) throws Exception {
        CuratorFramework other = fixture.client();
        String root = rootWithSomething(fixture, other);
        TreeCache cache = fixture.closing(TreeCache.newBuilder(fixture.client(), root).build());
        cache.start();
        settles("it", () -> contents(cache, root), Fixture.tree(other, root));
        TreeMap<String, String> tree = work(other, root, 2);
        settles("it", () -> contents(cache, root), tree);
        other.create().creatingParentsIfNeeded().forPath(root + "/parent/only", Fixture.bytes("child"));
        settles("it, with a parent of one,", () -> contents(cache, root), Fixture.tree(other, root));
        other.delete().forPath(root + "/parent/only");
        settles("it, with a parent of none,", () -> contents(cache, root), Fixture.tree(other, root));
    }

    private static void curatorCache(Fixture fixture) throws Exception {
        CuratorFramework other = fixture.client();
        String root = rootWithSomething(fixture, other);
        CuratorCache cache = fixture.closing(CuratorCache.build(fixture.client(), root));
        cache.start();
        settles("it", () -> contents(cache), Fixture.tree(other, root));
        TreeMap<String, String> tree = work(other, root, 3);
        settles("it", () -> contents(cache), tree);
    }

    private static void curatorCacheEvents(Fixture fixture) throws Exception {
        CuratorFramework other = fixture.client();
        CuratorCache cache = fixture.closing(CuratorCache.build(fixture.client(), fixture.path));
        Queue<String> seen = new ConcurrentLinkedQueue<>();
        cache.listenable().addListener(CuratorCacheListener.builder()
            .forInitialized(() -> seen.add("initialized"))
            .forCreates(node -> seen.add("created " + node.getPath()))
            .forChanges((before, now) ->
                seen.add(Fixture.text(before.getData()) + " to " + Fixture.text(now.getData())))
            .forDeletes(node -> seen.add("deleted " + node.getPath()))
            .build());
        cache.start();
        Fixture.eventually("it has its first contents", () -> seen.contains("initialized"));
        String path = fixture.path + "/node";
        other.create().creatingParentsIfNeeded().forPath(path, Fixture.bytes("one"));
        Fixture.eventually("the create is told", () -> seen.contains("created " + path));
        other.setData().forPath(path, Fixture.bytes("two"));
        Fixture.eventually("the change is told", () -> seen.contains("one to two"));
        other.delete().forPath(path);
        Fixture.eventually("the delete is told", () -> seen.contains("deleted " + path));
    }
}
