import java.util.Random;
import org.apache.curator.framework.CuratorFramework;
import org.apache.zookeeper.KeeperException;

/** Makes random changes to a small tree: creates, writes and deletes nodes up to two levels below its root. */
final class Workload {
    private final String root;
    private final Random random;
    private int changes;

    Workload(String root, long seed) {
        this.root = root;
        this.random = new Random(seed);
    }

    /** Makes one change. An existing or missing node is not an error. */
    void change(CuratorFramework client) throws Exception {
        String path = root + "/n" + random.nextInt(6) + (random.nextInt(3) == 0 ? "" : "/m" + random.nextInt(3));
        byte[] data = Fixture.bytes("change " + ++changes);
        try {
            switch (random.nextInt(4)) {
                case 0:
                    client.delete().deletingChildrenIfNeeded().forPath(path);
                    break;
                case 1:
                    client.setData().forPath(path, data);
                    break;
                default:
                    client.create().forPath(path, data);
            }
        } catch (KeeperException.NoNodeException | KeeperException.NodeExistsException alike) {
            // Ignore it; the next change may succeed.
        }
    }
}
