import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.data.Stat;

/** Resources of one check: a path, clients and threads that are closed with it; and functions for assertions. */
final class Fixture implements AutoCloseable {
    static final int SESSION_MS = 15_000;
    static final int PATIENCE_S = 15;
    /** Time to wait before a request counts as not granted, in milliseconds. */
    static final int REFUSED_MS = 250;

    /** A check has failed. */
    static final class Broken extends RuntimeException {
        private static final long serialVersionUID = 1;

        Broken(String text) {
            super(text);
        }
    }

    final String connect;
    final String path;
    private final List<AutoCloseable> toClose = new ArrayList<>();
    private final ExecutorService threads = Executors.newCachedThreadPool(body -> {
        Thread thread = new Thread(body);
        thread.setDaemon(true);
        return thread;
    });

    Fixture(String connect, String path) {
        this.connect = connect;
        this.path = path;
    }

    /** Returns a started client with its own session. */
    CuratorFramework client() {
        return client(builder -> builder);
    }

    CuratorFramework client(UnaryOperator<CuratorFrameworkFactory.Builder> change) {
        CuratorFramework client = unstarted(change);
        client.start();
        return client;
    }

    CuratorFramework unstarted(UnaryOperator<CuratorFrameworkFactory.Builder> change) {
        CuratorFrameworkFactory.Builder builder = CuratorFrameworkFactory.builder()
            .connectString(connect)
            .sessionTimeoutMs(SESSION_MS)
            .connectionTimeoutMs(10_000)
            .maxCloseWaitMs(200)
            // Retry for several seconds, because a change of leader takes that long.
            .retryPolicy(new RetryNTimes(150, 100));
        return closing(change.apply(builder).build());
    }

    CuratorFramework[] clients(int count) {
        CuratorFramework[] made = new CuratorFramework[count];
        for (int i = 0; i < count; i++) {
            made[i] = client();
        }
        return made;
    }

    /** Closes `resource` together with the fixture, in reverse order. */
    synchronized <T extends AutoCloseable> T closing(T resource) {
        toClose.add(resource);
        return resource;
    }

    <T> Future<T> start(Callable<T> body) {
        return threads.submit(body);
    }

    /** Runs `body` for each number below `count` in parallel. Throws the exception of one of them, if any. */
    void together(int count, Numbered body) throws Exception {
        List<Future<Void>> running = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            int number = i;
            running.add(start(() -> {
                body.run(number);
                return null;
            }));
        }
        for (Future<Void> one : running) {
            get(one);
        }
    }

    interface Numbered {
        void run(int number) throws Exception;
    }

    static <T> T get(Future<T> future) throws Exception {
        try {
            return future.get(2 * PATIENCE_S, TimeUnit.SECONDS);
        } catch (java.util.concurrent.ExecutionException e) {
            throw e.getCause() instanceof Exception ? (Exception) e.getCause() : e;
        }
    }

    static void require(boolean held, String otherwise) {
        if (!held) {
            throw new Broken(otherwise);
        }
    }

    static void equal(Object found, Object expected, String what) {
        require(Objects.equals(found, expected), what + " is " + found + ", not " + expected);
    }

    /** Repeats the condition until it is true, because servers and caches need time for some changes. */
    static void eventually(String what, Callable<Boolean> holds) throws Exception {
        eventually(what, holds, PATIENCE_S, () -> "");
    }

    static void eventually(String what, Callable<Boolean> holds, int seconds, Callable<String> instead)
        throws Exception {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(seconds);
        while (!holds.call()) {
            if (System.nanoTime() > deadline) {
                throw new Broken("not within " + seconds + " s: " + what + instead.call());
            }
            Thread.sleep(5);
        }
    }

    /** Returns the exception that `body` throws. Its type must be `type`. */
    static <T extends Exception> T refused(Class<T> type, Callable<?> body) throws Exception {
        try {
            Object answer = body.call();
            throw new Broken("expected " + type.getSimpleName() + ", got " + answer);
        } catch (Exception e) {
            if (type.isInstance(e)) {
                return type.cast(e);
            }
            throw e;
        }
    }

    static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    static String text(byte[] data) {
        return data == null ? null : new String(data, StandardCharsets.UTF_8);
    }

    static long session(CuratorFramework client) throws Exception {
        return client.getZookeeperClient().getZooKeeper().getSessionId();
    }

    /** Returns path -> "data@mzxid" for the node `path` and all nodes below it. */
    static TreeMap<String, String> tree(CuratorFramework client, String path) throws Exception {
        TreeMap<String, String> found = new TreeMap<>();
        collect(client, path, found);
        return found;
    }

    private static void collect(CuratorFramework client, String path, TreeMap<String, String> found)
        throws Exception {
        try {
            Stat stat = new Stat();
            byte[] data = client.getData().storingStatIn(stat).forPath(path);
            found.put(path, described(data, stat));
            for (String child : client.getChildren().forPath(path)) {
                collect(client, path + "/" + child, found);
            }
        } catch (KeeperException.NoNodeException gone) {
            found.remove(path);
        }
    }

    static String described(byte[] data, Stat stat) {
        return text(data) + "@" + stat.getMzxid();
    }

    @Override
    public void close() {
        threads.shutdownNow();
        List<AutoCloseable> resources;
        synchronized (this) {
            resources = new ArrayList<>(toClose);
        }
        for (int i = resources.size() - 1; i >= 0; i--) {
            try {
                resources.get(i).close();
            } catch (Exception closedByTheCheck) {
                // The check may have closed the recipe already, and Curator refuses a second close.
            }
        }
    }
}
