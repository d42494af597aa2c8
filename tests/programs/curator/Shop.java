// Shop ADDRESS NAME: prints the changes of a cache of /shop. The holder of a lock answers each order with a receipt.
// Curator has its default settings, and the credentials come from the properties of the JVM.
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.zookeeper.KeeperException;

public class Shop {
  private static volatile boolean sessionLost;

  public static void main(String[] arguments) throws Exception {
    CuratorFramework client = CuratorFrameworkFactory.newClient(arguments[0], new ExponentialBackoffRetry(1000, 3));
    client.getConnectionStateListenable().addListener((source, state) -> {
      if (state == ConnectionState.LOST) sessionLost = true;
    });
    client.start();
    CuratorCache cache = CuratorCache.build(client, "/shop");
    cache.listenable().addListener((type, before, node) -> {
      if (node == null || node.getData() == null) return;
      System.out.println("cached " + node.getPath() + " " + new String(node.getData()));
    });
    cache.start();
    while (true) {
      InterProcessMutex lock = new InterProcessMutex(client, "/shop/lock");
      try {
        lock.acquire();
        sessionLost = false;
        System.out.println("lock acquired");
        answerOrders(client, cache, arguments[1]);
        System.out.println("lock lost");
        lock.release();
      } catch (KeeperException.ConnectionLossException | KeeperException.SessionExpiredException
               | KeeperException.NoNodeException error) {
        System.out.println("the outage was longer than the session: " + error);
      }
    }
  }

  private static void answerOrders(CuratorFramework client, CuratorCache cache, String name) throws Exception {
    String answered = "";
    while (!sessionLost) {
      TimeUnit.MILLISECONDS.sleep(200);
      String order = cache.get("/shop/order").map(node -> new String(node.getData())).orElse("");
      if (order.equals(answered)) continue;
      client.create().orSetData().forPath("/shop/receipt", (order + " " + name).getBytes());
      answered = order;
    }
  }
}
