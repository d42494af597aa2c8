import java.net.InetSocketAddress;
import java.util.Collection;
import java.util.concurrent.CompletableFuture;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ConnectStringParser;
import org.apache.zookeeper.client.HostProvider;
import org.apache.zookeeper.client.StaticHostProvider;

/**
 * Delays a client's next connection. A client whose session moved to another connection reconnects after a random
 * time of up to a second, and takes the session back.
 */
final class Gate implements HostProvider {
    private final HostProvider servers;
    private volatile CompletableFuture<Void> opened = CompletableFuture.completedFuture(null);

    Gate(String connect) {
        servers = new StaticHostProvider(new ConnectStringParser(connect).getServerAddresses());
    }

    /** Makes the client of `builder` connect through this gate. */
    CuratorFrameworkFactory.Builder install(CuratorFrameworkFactory.Builder builder) {
        return builder.zookeeperFactory(
            (connect, timeoutMs, watcher, readOnly) -> new ZooKeeper(connect, timeoutMs, watcher, readOnly, this));
    }

    /** The client opens no connection until the result is closed. */
    AutoCloseable shut() {
        opened = new CompletableFuture<>();
        return () -> opened.complete(null);
    }

    @Override
    public InetSocketAddress next(long spinDelayMs) {
        opened.join();
        return servers.next(spinDelayMs);
    }

    @Override
    public int size() {
        return servers.size();
    }

    @Override
    public void onConnected() {
        servers.onConnected();
    }

    @Override
    public boolean updateServerList(Collection<InetSocketAddress> addresses, InetSocketAddress current) {
        return servers.updateServerList(addresses, current);
    }
}
