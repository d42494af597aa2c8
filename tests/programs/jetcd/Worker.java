// Worker: holds a lock with a lease, and answers each order that its watch delivers with a receipt. Never creates the
// watch again. The test writes the class Page, with the lines of docs/operate/connect.md.
import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

public class Worker {
  private static final long TTL_S = 30;

  public static void main(String[] arguments) throws Exception {
    Client client = Page.connect();
    BlockingQueue<ByteSequence> orders = new LinkedBlockingQueue<>();
    client.getWatchClient().watch(bytes("/worker/order"), WatchOption.builder().withRevision(1).build(),
        response -> response.getEvents().forEach(event -> orders.add(event.getKeyValue().getValue())),
        error -> System.out.println("watch: " + error));
    new Thread(() -> holdLock(client)).start();
    while (true) {
      ByteSequence order = orders.take();
      while (!succeeds(client.getKVClient().put(bytes("/worker/receipt"), order))) TimeUnit.SECONDS.sleep(1);
      System.out.println("answered " + order.toString(UTF_8));
    }
  }

  // After the end of a lease, the lock gets a new lease, and so a new key.
  private static void holdLock(Client client) {
    while (true) {
      try {
        long lease = client.getLeaseClient().grant(TTL_S).get().getID();
        CountDownLatch ended = new CountDownLatch(1);
        client.getLeaseClient().keepAlive(lease, Observers.<LeaseKeepAliveResponse>builder()
            .onError(error -> {
              System.out.println("renewal: " + error);
              if (error.toString().contains("lease not found")) ended.countDown();
            }).onCompleted(ended::countDown).build());
        client.getLockClient().lock(bytes("/worker/lock"), lease).get();
        System.out.println("lock acquired");
        ended.await();
      } catch (ExecutionException | InterruptedException error) {
        System.out.println("lock: " + error);
      }
    }
  }

  private static boolean succeeds(Future<?> call) throws InterruptedException {
    try {
      call.get(5, TimeUnit.SECONDS);
      return true;
    } catch (ExecutionException | TimeoutException error) {
      System.out.println("put: " + error);
      return false;
    }
  }

  private static ByteSequence bytes(String text) {
    return ByteSequence.from(text, UTF_8);
  }
}
