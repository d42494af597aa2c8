// Worker: holds a lock with a lease, and answers each order that its watch delivers with a receipt. Never creates the
// watch, the lease or the lock again. The test writes the class Page, with the lines of docs/operate/connect.md.
import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

public class Worker {
  private static final long TTL_S = 30;

  public static void main(String[] arguments) throws Exception {
    Client client = Page.connect();
    long lease = client.getLeaseClient().grant(TTL_S).get().getID();
    client.getLeaseClient().keepAlive(lease, Observers.observer(renewal -> {}));
    long revision = client.getLockClient().lock(bytes("/worker/lock"), lease).get().getHeader().getRevision();
    BlockingQueue<ByteSequence> orders = new LinkedBlockingQueue<>();
    client.getWatchClient().watch(bytes("/worker/order"), WatchOption.builder().withRevision(revision).build(),
        response -> response.getEvents().forEach(event -> orders.add(event.getKeyValue().getValue())),
        error -> System.out.println("watch: " + error));
    System.out.println("lock acquired");
    while (true) {
      ByteSequence order = orders.take();
      while (!succeeds(client.getKVClient().put(bytes("/worker/receipt"), order))) TimeUnit.SECONDS.sleep(1);
      System.out.println("answered " + order.toString(UTF_8));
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
