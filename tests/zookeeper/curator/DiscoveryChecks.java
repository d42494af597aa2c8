import java.util.Arrays;
import java.util.Collections;
import java.util.HashSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.x.discovery.ServiceCache;
import org.apache.curator.x.discovery.ServiceDiscovery;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import org.apache.curator.x.discovery.ServiceProvider;
import org.apache.curator.x.discovery.ServiceType;
import org.apache.curator.x.discovery.strategies.RoundRobinStrategy;

/** Service discovery: registrations, queries, caches and providers. */
final class DiscoveryChecks {
    private static final String SERVICE = "greeter";

    private DiscoveryChecks() {}

    static void run(Report report) {
        report.check("discovery: registration and unregistration", DiscoveryChecks::registration);
        report.check("discovery: a service cache and a provider follow the instances", DiscoveryChecks::following);
        report.check("discovery: instances end with their session", DiscoveryChecks::sessions);
    }

    /**
     * Returns a client whose listeners have received CONNECTED. A discovery that receives this event deletes its
     * instances and creates them again, so a query could miss an instance.
     */
    private static CuratorFramework connected(Fixture fixture) throws Exception {
        CuratorFramework client = fixture.unstarted(builder -> builder);
        CompletableFuture<Thread> notifier = new CompletableFuture<>();
        client.getConnectionStateListenable().addListener((self, state) -> notifier.complete(Thread.currentThread()));
        client.start();
        Fixture.eventually("the client has connected, and waits for its next event",
            () -> notifier.isDone() && notifier.get().getState() == Thread.State.TIMED_WAITING);
        return client;
    }

    static ServiceDiscovery<String> discovery(Fixture fixture, CuratorFramework client) throws Exception {
        ServiceDiscovery<String> made =
            fixture.closing(
                ServiceDiscoveryBuilder.builder(String.class).client(client).basePath(fixture.path).build());
        made.start();
        return made;
    }

    static ServiceInstance<String> instance(String id, String payload) throws Exception {
        return ServiceInstance.<String>builder().name(SERVICE).id(id).address("host-" + id).port(1000)
            .payload(payload).serviceType(ServiceType.DYNAMIC).build();
    }

    static ServiceCache<String> cache(Fixture fixture, ServiceDiscovery<String> discovery) throws Exception {
        ServiceCache<String> cache = fixture.closing(discovery.serviceCacheBuilder().name(SERVICE).build());
        cache.start();
        return cache;
    }

    static Set<String> ids(Iterable<ServiceInstance<String>> instances) {
        Set<String> found = new TreeSet<>();
        instances.forEach(instance -> found.add(instance.getId() + "=" + instance.getPayload()));
        return found;
    }

    private static void registration(Fixture fixture) throws Exception {
        CuratorFramework reader = fixture.client();
        ServiceDiscovery<String> offers = discovery(fixture, connected(fixture));
        ServiceDiscovery<String> asks = discovery(fixture, reader);
        ServiceInstance<String> one = instance("one", "1");
        offers.registerService(one);
        offers.registerService(instance("two", "2"));
        reader.sync().forPath(fixture.path);
        Fixture.equal(new HashSet<>(asks.queryForNames()), Collections.singleton(SERVICE), "the names");
        Fixture.equal(ids(asks.queryForInstances(SERVICE)), new TreeSet<>(Arrays.asList("one=1", "two=2")),
            "the instances");
        Fixture.equal(asks.queryForInstance(SERVICE, "one").getAddress(), "host-one", "the address");
        offers.updateService(instance("two", "changed"));
        reader.sync().forPath(fixture.path);
        Fixture.equal(asks.queryForInstance(SERVICE, "two").getPayload(), "changed", "the payload");
        offers.unregisterService(one);
        reader.sync().forPath(fixture.path);
        Fixture.equal(ids(asks.queryForInstances(SERVICE)), Collections.singleton("two=changed"), "the instances");
        Fixture.equal(asks.queryForInstance(SERVICE, "one"), null, "an instance that is gone");
    }

    private static void following(Fixture fixture) throws Exception {
        ServiceDiscovery<String> offers = discovery(fixture, connected(fixture));
        ServiceDiscovery<String> asks = discovery(fixture, connected(fixture));
        ServiceCache<String> cache = cache(fixture, asks);
        ServiceProvider<String> provider = fixture.closing(asks.serviceProviderBuilder().serviceName(SERVICE)
            .providerStrategy(new RoundRobinStrategy<>()).build());
        provider.start();
        Fixture.equal(provider.getInstance(), null, "an instance of nothing");
        offers.registerService(instance("one", "1"));
        offers.registerService(instance("two", "2"));
        Fixture.eventually("the cache has both", () -> cache.getInstances().size() == 2);
        Fixture.eventually("the provider has both", () -> provider.getAllInstances().size() == 2);
        Fixture.require(!provider.getInstance().getId().equals(provider.getInstance().getId()), "no round robin");
        offers.updateService(instance("one", "changed"));
        Set<String> expected = new TreeSet<>(Arrays.asList("one=changed", "two=2"));
        Fixture.eventually("the cache has the change", () -> ids(cache.getInstances()).equals(expected));
        offers.unregisterService(instance("two", "2"));
        Fixture.eventually("the cache has one", () -> ids(cache.getInstances()).equals(Set.of("one=changed")));
    }

    private static void sessions(Fixture fixture) throws Exception {
        CuratorFramework dies = connected(fixture);
        discovery(fixture, dies).registerService(instance("dies", "1"));
        discovery(fixture, connected(fixture)).registerService(instance("lives", "2"));
        ServiceCache<String> cache = cache(fixture, discovery(fixture, connected(fixture)));
        Fixture.eventually("both are there", () -> cache.getInstances().size() == 2);
        // Close only the client, not its discovery, so that only the end of the session deletes the instance.
        dies.close();
        Fixture.eventually("one is left", () -> ids(cache.getInstances()).equals(Set.of("lives=2")));
    }
}
