import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.atomic.AtomicValue;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.PathChildrenCache;
import org.apache.curator.framework.recipes.cache.TreeCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryNTimes;
import org.apache.curator.x.discovery.ServiceCache;
import org.apache.curator.x.discovery.ServiceDiscovery;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.HostProvider;
import org.apache.zookeeper.client.StaticHostProvider;

/**
 * Runs a mix of recipes while the Python test kills servers. Then checks that no session was lost, that no lock had two
 * holders, and that every cache equals the tree.
 */
final class Hold {
    private static final int CLIENTS = 6;

    private final Fixture fixture;
    private final int seconds;
    private final List<CuratorFramework> clients = new ArrayList<>();
    private final List<Long> sessions = new ArrayList<>();
    private final List<ConcurrentLinkedQueue<ConnectionState>> states = new ArrayList<>();
    /** Number of rounds of each loop: in total, and in the last third of the time. */
    private final Map<String, AtomicInteger> rounds = new ConcurrentSkipListMap<>();
    private final Map<String, AtomicInteger> lateRounds = new ConcurrentHashMap<>();
    private final Map<String, Integer> heldTwice = new TreeMap<>();
    private long began;

    private Hold(Fixture fixture, int seconds) {
        this.fixture = fixture;
        this.seconds = seconds;
    }

    static void run(Report report, String connect, int seconds) throws Exception {
        try (Fixture fixture = new Fixture(connect, "/hold-" + java.util.UUID.randomUUID())) {
            new Hold(fixture, seconds).run(report);
        }
    }

    private void run(Report report) throws Exception {
        connect();
        clients.get(0).createContainers(fixture.path);
        clients.get(0).create().forPath(fixture.path + "/tree");
        Caches caches = new Caches();
        Elections elections = new Elections();
        Members members = new Members();
        Locks locks = new Locks();
        Counter counter = new Counter();
        System.out.println("holding");
        System.out.flush();

        began = System.nanoTime();
        List<Future<Void>> loops = new ArrayList<>();
        for (int i = 0; i < CLIENTS; i++) {
            int number = i;
            loops.add(loop("mutex", round -> locks.mutex(number, round)));
            loops.add(loop("read-write lock", round -> locks.readWrite(number, round)));
            loops.add(loop("semaphore", round -> locks.semaphore(number)));
        }
        loops.add(loop("tree changes", caches::change));
        loops.add(loop("leaders seen", round -> elections.look()));
        loops.add(loop("increments", round -> counter.increment(round)));
        report.line("every loop ran to its end", failures(loops), rounds.toString());
        report.line("every loop continued to the end", stalled(), "in the last third " + new TreeMap<>(lateRounds));
        report.line("sessions lost: " + lost(), lost() == 0 ? null : states.toString(), CLIENTS + " sessions, "
            + count(ConnectionState.SUSPENDED) + " times suspended, " + count(ConnectionState.RECONNECTED)
            + " times connected again");
        judge(report, "the mutex had one holder at a time", locks::complaint);
        report.line("held twice: " + heldTwice.values().stream().mapToInt(Integer::intValue).sum(),
            heldTwice.isEmpty() ? null : heldTwice.toString(), "locks, leases and leaderships");
        judge(report, "the counter has every increment", counter::complaint);
        judge(report, "one leader, seen by all", elections::complaint);
        judge(report, "all members of the group are there", members::groupComplaint);
        judge(report, "all instances of the service are there", members::serviceComplaint);
        judge(report, "every cache is equal to the tree", caches::complaint);
    }

    private interface Round {
        void run(int round) throws Exception;
    }

    private Future<Void> loop(String name, Round body) {
        rounds.putIfAbsent(name, new AtomicInteger());
        lateRounds.putIfAbsent(name, new AtomicInteger());
        return fixture.start(() -> {
            long end = began + TimeUnit.SECONDS.toNanos(seconds);
            long late = end - TimeUnit.SECONDS.toNanos(seconds) / 3;
            long now;
            for (int round = 0; (now = System.nanoTime()) < end; round++) {
                body.run(round);
                rounds.get(name).incrementAndGet();
                if (now >= late) {
                    lateRounds.get(name).incrementAndGet();
                }
            }
            return null;
        });
    }

    private String failures(List<Future<Void>> loops) throws Exception {
        for (Future<Void> loop : loops) {
            try {
                loop.get(seconds + 2 * Fixture.PATIENCE_S, TimeUnit.SECONDS);
            } catch (java.util.concurrent.ExecutionException e) {
                return Report.reason(e.getCause());
            }
        }
        return null;
    }

    private String stalled() {
        List<String> names = new ArrayList<>();
        lateRounds.forEach((name, count) -> {
            if (count.get() == 0) {
                names.add(name);
            }
        });
        return names.isEmpty() ? null : "nothing in the last third of the time: " + names;
    }

    private static void judge(Report report, String name, Callable<String> complaint) {
        String why;
        try {
            why = complaint.call();
        } catch (Exception e) {
            why = Report.reason(e);
        }
        report.line(name, why, "checked after the loops");
    }

    private void twice(String what) {
        synchronized (heldTwice) {
            heldTwice.merge(what, 1, Integer::sum);
        }
    }

    /** The clients start at different servers, so that each server has some clients. */
    private void connect() throws Exception {
        for (int i = 0; i < CLIENTS; i++) {
            int first = i;
            CuratorFramework client = fixture.unstarted(builder -> builder.zookeeperFactory(
                (connect, timeout, watcher, readOnly) ->
                    new ZooKeeper(connect, timeout, watcher, readOnly, new InTurn(addresses(connect), first))));
            ConcurrentLinkedQueue<ConnectionState> seen = new ConcurrentLinkedQueue<>();
            client.getConnectionStateListenable().addListener((its, state) -> seen.add(state));
            client.start();
            Fixture.require(client.blockUntilConnected(Fixture.PATIENCE_S, TimeUnit.SECONDS), "not connected");
            clients.add(client);
            states.add(seen);
            sessions.add(Fixture.session(client));
        }
    }

    private static List<InetSocketAddress> addresses(String connect) {
        List<InetSocketAddress> found = new ArrayList<>();
        for (String one : connect.split(",")) {
            int colon = one.lastIndexOf(':');
            found.add(new InetSocketAddress(one.substring(0, colon), Integer.parseInt(one.substring(colon + 1))));
        }
        return found;
    }

    /** Like ZooKeeper's own address provider, except that the first address is not random. */
    private static final class InTurn implements HostProvider {
        private final StaticHostProvider rest;
        private InetSocketAddress first;

        InTurn(List<InetSocketAddress> addresses, int number) {
            rest = new StaticHostProvider(addresses);
            first = addresses.get(number % addresses.size());
        }

        @Override
        public int size() {
            return rest.size();
        }

        @Override
        public InetSocketAddress next(long spinDelay) {
            InetSocketAddress chosen = first;
            first = null;
            return chosen != null ? chosen : rest.next(spinDelay);
        }

        @Override
        public void onConnected() {
            rest.onConnected();
        }

        @Override
        public boolean updateServerList(Collection<InetSocketAddress> addresses, InetSocketAddress current) {
            return rest.updateServerList(addresses, current);
        }
    }

    private long lost() throws Exception {
        long lost = count(ConnectionState.LOST);
        for (int i = 0; i < CLIENTS; i++) {
            if (Fixture.session(clients.get(i)) != sessions.get(i)) {
                lost++;
            }
        }
        return lost;
    }

    private long count(ConnectionState state) {
        return states.stream().flatMap(Collection::stream).filter(one -> one == state).count();
    }

    /** A mutex and a read-write lock with fences, and a semaphore with two leases. */
    private final class Locks {
        private final Fence mutexFence = new Fence(clients.get(0), fixture.path + "/fences/mutex");
        private final Fence writeFence = new Fence(clients.get(0), fixture.path + "/fences/write");
        private final AtomicInteger readers = new AtomicInteger();
        private final AtomicInteger leases = new AtomicInteger();
        private final Map<Integer, InterProcessMutex> mutexes = new ConcurrentHashMap<>();
        private final Map<Integer, InterProcessReadWriteLock> readWriteLocks = new ConcurrentHashMap<>();

        Locks() throws Exception {}

        void mutex(int number, int round) throws Exception {
            CuratorFramework client = clients.get(number);
            InterProcessMutex lock =
                mutexes.computeIfAbsent(number, i -> new InterProcessMutex(client, fixture.path + "/mutex"));
            Fixture.require(lock.acquire(2 * Fixture.PATIENCE_S, TimeUnit.SECONDS), "the mutex was not granted");
            mutexFence.pass(client, number + "/" + round);
            lock.release();
        }

        void readWrite(int number, int round) throws Exception {
            CuratorFramework client = clients.get(number);
            InterProcessReadWriteLock lock = readWriteLocks.computeIfAbsent(number,
                i -> new InterProcessReadWriteLock(client, fixture.path + "/read-write"));
            boolean writes = (number + round) % 2 == 0;
            InterProcessMutex part = writes ? lock.writeLock() : lock.readLock();
            Fixture.require(part.acquire(2 * Fixture.PATIENCE_S, TimeUnit.SECONDS),
                "the read-write lock was not granted");
            if (writes) {
                writeFence.pass(client, number + "/" + round);
                if (readers.get() != 0) {
                    twice("a reader beside a writer");
                }
            } else {
                readers.incrementAndGet();
                client.checkExists().forPath(fixture.path);
                readers.decrementAndGet();
            }
            part.release();
        }

        void semaphore(int number) throws Exception {
            InterProcessSemaphoreV2 semaphore =
                new InterProcessSemaphoreV2(clients.get(number), fixture.path + "/semaphore", 2);
            Lease lease = semaphore.acquire(2 * Fixture.PATIENCE_S, TimeUnit.SECONDS);
            Fixture.require(lease != null, "no lease was granted");
            if (leases.incrementAndGet() > 2) {
                twice("a third lease of two");
            }
            clients.get(number).checkExists().forPath(fixture.path);
            leases.decrementAndGet();
            semaphore.returnLease(lease);
        }

        String complaint() throws Exception {
            String complaint = mutexFence.complaint(clients.get(0));
            return complaint != null ? complaint : writeFence.complaint(clients.get(0));
        }
    }

    /** A latch at each client. */
    private final class Elections {
        private final List<LeaderLatch> latches = new ArrayList<>();

        Elections() throws Exception {
            for (int i = 0; i < CLIENTS; i++) {
                LeaderLatch latch =
                    fixture.closing(new LeaderLatch(clients.get(i), fixture.path + "/leader", "client " + i));
                latch.start();
                latches.add(latch);
            }
            Fixture.eventually("somebody leads", () -> leaders() == 1);
        }

        private long leaders() {
            return latches.stream().filter(LeaderLatch::hasLeadership).count();
        }

        void look() throws InterruptedException {
            // Two leaders count only if seen twice in a row, because leadership may move between two queries.
            if (leaders() > 1 && leaders() > 1) {
                twice("a leadership");
            }
            Thread.sleep(1);
        }

        String complaint() throws Exception {
            Fixture.eventually("there is one leader", () -> leaders() == 1);
            for (LeaderLatch latch : latches) {
                Fixture.eventually("all name the one that leads", () -> latches.stream()
                    .anyMatch(one -> one.hasLeadership() && one.getId().equals(leaderSeenBy(latch))));
            }
            return null;
        }

        private String leaderSeenBy(LeaderLatch latch) {
            try {
                return latch.getLeader().getId();
            } catch (Exception e) {
                return e.toString();
            }
        }
    }

    /** Each client is a member of a group and provides an instance of a service. */
    private final class Members {
        private final List<GroupMember> group = new ArrayList<>();
        private final List<ServiceCache<String>> services = new ArrayList<>();

        Members() throws Exception {
            for (int i = 0; i < CLIENTS; i++) {
                GroupMember member = fixture.closing(new GroupMember(clients.get(i), fixture.path + "/group", "m" + i));
                member.start();
                group.add(member);
                ServiceDiscovery<String> discovery = DiscoveryChecks.discovery(fixture, clients.get(i));
                discovery.registerService(DiscoveryChecks.instance("i" + i, "of " + i));
                services.add(DiscoveryChecks.cache(fixture, discovery));
            }
        }

        String groupComplaint() throws Exception {
            for (GroupMember member : group) {
                Fixture.eventually("six members", () -> member.getCurrentMembers().size() == CLIENTS,
                    Fixture.PATIENCE_S, () -> "; there are " + member.getCurrentMembers().keySet());
            }
            return null;
        }

        String serviceComplaint() throws Exception {
            Set<String> expected = new TreeSet<>();
            for (int i = 0; i < CLIENTS; i++) {
                expected.add("i" + i + "=of " + i);
            }
            for (ServiceCache<String> cache : services) {
                Fixture.eventually("six instances", () -> DiscoveryChecks.ids(cache.getInstances()).equals(expected),
                    Fixture.PATIENCE_S, () -> "; there are " + DiscoveryChecks.ids(cache.getInstances()));
            }
            return null;
        }
    }

    private final class Counter {
        private final DistributedAtomicLong number = new DistributedAtomicLong(clients.get(CLIENTS - 1),
            fixture.path + "/number", new RetryNTimes(100, 10));
        private long acknowledged;

        void increment(int round) throws Exception {
            AtomicValue<Long> value = number.increment();
            acknowledged += value.succeeded() ? 1 : 0;
            Thread.sleep(2);
        }

        /** The counter may be too high, because Curator repeats an increment if its connection breaks. */
        String complaint() throws Exception {
            long found = number.get().postValue();
            return found >= acknowledged ? null : acknowledged + " were acknowledged, the counter says " + found;
        }
    }

    /** One client changes a tree, and the others have caches of the tree. */
    @SuppressWarnings("deprecation")
    private final class Caches {
        private final String root = fixture.path + "/tree";
        private final Workload workload = new Workload(root, 4);
        private final Map<String, Callable<TreeMap<String, String>>> whole = new TreeMap<>();
        private final Map<String, Callable<TreeMap<String, String>>> children = new TreeMap<>();

        Caches() throws Exception {
            for (int i = 0; i < CLIENTS; i++) {
                CuratorFramework client = clients.get(i);
                // One client uses only one kind of watch, because in ZooKeeper 3.8 a one-shot watch replaces the
                // persistent watch on the same node.
                if (i % 2 == 0) {
                    CuratorCache cache = fixture.closing(CuratorCache.build(client, root));
                    cache.start();
                    whole.put("CuratorCache of client " + i, () -> CacheChecks.contents(cache));
                    continue;
                }
                TreeCache treeCache = fixture.closing(TreeCache.newBuilder(client, root).build());
                treeCache.start();
                whole.put("TreeCache of client " + i, () -> CacheChecks.contents(treeCache, root));
                PathChildrenCache childrenCache = fixture.closing(new PathChildrenCache(client, root, true));
                childrenCache.start();
                children.put("PathChildrenCache of client " + i, () -> CacheChecks.contents(childrenCache));
            }
        }

        void change(int round) throws Exception {
            workload.change(clients.get(round % CLIENTS));
            Thread.sleep(2);
        }

        String complaint() throws Exception {
            CuratorFramework reader = clients.get(0);
            reader.sync().forPath(root);
            TreeMap<String, String> tree = Fixture.tree(reader, root);
            Fixture.require(tree.size() > 1, "the tree is empty: there is nothing to compare");
            settle(whole, tree);
            settle(children, CacheChecks.children(tree, root));
            return null;
        }

        private void settle(Map<String, Callable<TreeMap<String, String>>> caches, TreeMap<String, String> tree)
            throws Exception {
            for (Map.Entry<String, Callable<TreeMap<String, String>>> cache : caches.entrySet()) {
                CacheChecks.settles(cache.getKey(), cache.getValue(), tree);
            }
        }
    }
}
