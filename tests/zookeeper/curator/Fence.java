import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.curator.framework.CuratorFramework;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.data.Stat;

/**
 * Detects two holders of a lock at the same time. Each holder reads a counter in a node and writes the next number with
 * the version that it read. The write fails if another holder wrote in between. All holders are threads of this
 * process, so the fence also counts them directly.
 */
final class Fence {
    private final String path;
    private final AtomicInteger inside = new AtomicInteger();
    private final AtomicLong passed = new AtomicLong();
    private final AtomicLong violations = new AtomicLong();

    Fence(CuratorFramework client, String path) throws Exception {
        this.path = path;
        client.create().creatingParentsIfNeeded().forPath(path, Fixture.bytes("0 nobody"));
    }

    /** Called by the holder of the lock. `who` is different for every holder. */
    void pass(CuratorFramework client, String who) throws Exception {
        if (inside.incrementAndGet() != 1) {
            violations.incrementAndGet();
        }
        try {
            count(client, who);
            passed.incrementAndGet();
        } finally {
            inside.decrementAndGet();
        }
    }

    private void count(CuratorFramework client, String who) throws Exception {
        Stat stat = new Stat();
        long number = number(client.getData().storingStatIn(stat).forPath(path));
        String next = number + 1 + " " + who;
        try {
            client.setData().withVersion(stat.getVersion()).forPath(path, Fixture.bytes(next));
        } catch (KeeperException.BadVersionException e) {
            // Curator repeats a write if its connection breaks. The first attempt may then have changed the version.
            if (!next.equals(Fixture.text(client.getData().forPath(path)))) {
                violations.incrementAndGet();
            }
        }
    }

    private static long number(byte[] data) {
        return Long.parseLong(Fixture.text(data).split(" ")[0]);
    }

    long passed() {
        return passed.get();
    }

    /** Number of times that a second holder entered. */
    long violations() {
        return violations.get();
    }

    /** Returns null if there was never a second holder, otherwise a description. `client` must see all writes. */
    String complaint(CuratorFramework client) throws Exception {
        client.sync().forPath(path);
        long counted = number(client.getData().forPath(path));
        if (violations() != 0) {
            return violations() + " of " + passed() + " passages were not alone";
        }
        return counted == passed() ? null : passed() + " passages, but the counter says " + counted;
    }

    void require(CuratorFramework client) throws Exception {
        String complaint = complaint(client);
        Fixture.require(complaint == null, complaint);
    }
}
