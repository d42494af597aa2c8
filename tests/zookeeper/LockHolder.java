import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;

/** Takes a lock. At the start and after each byte of input, writes a znode and prints the owner of the lock. */
final class LockHolder {
    public static void main(String[] words) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.builder().connectString(words[0]).ensembleTracker(false)
            .retryPolicy(new RetryForever(100)).build();
        client.start();
        InterProcessMutex lock = new InterProcessMutex(client, "/mutex");
        lock.acquire();
        do {
            client.setData().forPath("/mutex");
            String node = lock.getParticipantNodes().iterator().next();
            long owner = client.checkExists().forPath(node).getEphemeralOwner();
            long own = client.getZookeeperClient().getZooKeeper().getSessionId();
            System.out.println(node + " is mine: " + (owner == own));
        } while (System.in.read() >= 0);
    }
}
