// CuratorHolders SERVERS SESSION_MS INTERVAL_MS: Curator's clients of `./dev bench failover --lasting`.
// bench/_lasting_clients.py describes their work and their lines. TLS and the login come from the JVM's properties.
import java.util.Locale;
import java.util.Scanner;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;

public class CuratorHolders {
  private static final int VALUE_BYTES = 2048;
  private static final int RETRY_MS = 100;

  private interface Step {
    void run() throws Exception;
  }

  public static void main(String[] arguments) {
    for (Scanner input = new Scanner(System.in); input.hasNextLine();) {
      CuratorFramework client = CuratorFrameworkFactory.builder().connectString(arguments[0])
          .sessionTimeoutMs(Integer.parseInt(arguments[1])).retryPolicy(new RetryForever(RETRY_MS)).build();
      start(client, input.nextLine(), Integer.parseInt(arguments[2]));
    }
    System.exit(0);
  }

  private static void say(String name, String word) {
    System.out.println(String.format(Locale.ROOT, "%.3f %s %s", System.currentTimeMillis() / 1e3, name, word));
  }

  private static void repeat(int pauseMs, Step step) {
    new Thread(() -> {
      while (true) {
        int nextMs = pauseMs;
        try {
          step.run();
        } catch (Exception error) {
          System.err.println(error);
          nextMs = RETRY_MS;
        }
        LockSupport.parkNanos(nextMs * 1_000_000L);
      }
    }).start();
  }

  private static void start(CuratorFramework client, String name, int intervalMs) {
    String path = "/shop/" + name;
    Semaphore losses = new Semaphore(0);
    client.getConnectionStateListenable().addListener((source, state) -> {
      if (state != ConnectionState.LOST) return;
      say(name, "lost");
      losses.release();
    });
    client.start();
    repeat(0, () -> {
      client.create().creatingParentsIfNeeded().withMode(CreateMode.EPHEMERAL_SEQUENTIAL).forPath(path + "-held-");
      say(name, "held");
      losses.acquire();
    });
    CuratorCache cache = CuratorCache.build(client, path, CuratorCache.Options.SINGLE_NODE_CACHE);
    cache.listenable().addListener((type, before, node) -> say(name, "saw"));
    cache.start();
    repeat(intervalMs, () -> {
      byte[] value = new byte[VALUE_BYTES];
      ThreadLocalRandom.current().nextBytes(value);
      try {
        client.setData().forPath(path, value);
      } catch (KeeperException.NoNodeException absent) {
        client.create().creatingParentsIfNeeded().forPath(path, value);
      }
      say(name, "wrote");
    });
  }
}
