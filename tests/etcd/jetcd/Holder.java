// Holder ENDPOINT USER PASSWORD: watches /app/key and renews a lease with jetcd, until its input ends. Prints a line for
// each event and each renewal. Never creates the watch or the lease again.
import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;

public final class Holder {
    private static final long TTL_S = 20;

    private static ByteSequence bytes(String text) {
        return ByteSequence.from(text, UTF_8);
    }

    private static Client connect(String[] arguments) {
        return Client.builder().endpoints("http://" + arguments[0])
            .user(bytes(arguments[1])).password(bytes(arguments[2])).build();
    }

    public static void main(String[] arguments) throws Exception {
        // Two clients, so that a login for the watch does not help the lease.
        try (Client watcher = connect(arguments); Client holder = connect(arguments)) {
            long lease = holder.getLeaseClient().grant(TTL_S).get().getID();
            holder.getKVClient().put(bytes("/app/held"), bytes("held"), PutOption.builder().withLeaseId(lease).build())
                .get();
            holder.getLeaseClient().keepAlive(lease, Observers.observer(
                renewal -> System.out.println("renewed at " + renewal.getHeader().getRevision())));
            watcher.getWatchClient().watch(bytes("/app/key"), WatchOption.builder().withRevision(1).build(),
                response -> response.getEvents().forEach(
                    event -> System.out.println("event " + event.getKeyValue().getValue().toString(UTF_8))),
                error -> System.out.println("watch error: " + error.getMessage()));
            System.in.readAllBytes();
        }
    }
}
