import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.atomic.AtomicValue;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.atomic.PromotedToLock;
import org.apache.curator.framework.recipes.barriers.DistributedBarrier;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.queue.DistributedDelayQueue;
import org.apache.curator.framework.recipes.queue.DistributedPriorityQueue;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.recipes.queue.SimpleDistributedQueue;
import org.apache.curator.framework.recipes.shared.SharedCount;
import org.apache.curator.framework.recipes.shared.SharedCountListener;
import org.apache.curator.framework.recipes.shared.SharedCountReader;
import org.apache.curator.framework.recipes.shared.VersionedValue;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryNTimes;

/** Barriers, counters and queues. */
final class CountChecks {
    private CountChecks() {}

    static void run(Report report) {
        report.check("barrier: holds until it is removed", CountChecks::barrier);
        report.check("double barrier: all enter together and leave together", CountChecks::doubleBarrier);
        report.check("shared count: others are told, a stale version is refused", CountChecks::sharedCount);
        report.check("atomic long: every increment counts once", CountChecks::atomicLong);
        report.check("simple queue: first in, first out", CountChecks::simpleQueue);
        report.check("queue: each item is consumed once, by one of two", CountChecks::queue);
        report.check("priority queue: the lower number first", CountChecks::priorityQueue);
        report.check("delay queue: nothing before its time", CountChecks::delayQueue);
    }

    private static void barrier(Fixture fixture) throws Exception {
        DistributedBarrier sets = new DistributedBarrier(fixture.client(), fixture.path);
        CuratorFramework waiter = fixture.client();
        DistributedBarrier waits = new DistributedBarrier(waiter, fixture.path);
        sets.setBarrier();
        waiter.sync().forPath(fixture.path);
        Fixture.require(!waits.waitOnBarrier(Fixture.REFUSED_MS, TimeUnit.MILLISECONDS), "open while it was set");
        Future<Boolean> open = fixture.start(() -> waits.waitOnBarrier(Fixture.PATIENCE_S, TimeUnit.SECONDS));
        sets.removeBarrier();
        Fixture.require(Fixture.get(open), "closed after its removal");
    }

    private static void doubleBarrier(Fixture fixture) throws Exception {
        int members = 3;
        CuratorFramework[] clients = fixture.clients(members);
        AtomicInteger entering = new AtomicInteger();
        AtomicInteger leaving = new AtomicInteger();
        fixture.together(members, i -> {
            DistributedDoubleBarrier barrier = new DistributedDoubleBarrier(clients[i], fixture.path, members);
            TimeUnit.MILLISECONDS.sleep(50L * i);
            entering.incrementAndGet();
            Fixture.require(barrier.enter(Fixture.PATIENCE_S, TimeUnit.SECONDS), "not entered");
            Fixture.equal(entering.get(), members, "the number of those who had come when one entered");
            TimeUnit.MILLISECONDS.sleep(50L * i);
            leaving.incrementAndGet();
            Fixture.require(barrier.leave(Fixture.PATIENCE_S, TimeUnit.SECONDS), "not left");
            Fixture.equal(leaving.get(), members, "the number of those ready when one left");
        });
    }

    private static void sharedCount(Fixture fixture) throws Exception {
        SharedCount writes = fixture.closing(new SharedCount(fixture.client(), fixture.path, 7));
        SharedCount reads = fixture.closing(new SharedCount(fixture.client(), fixture.path, 7));
        Queue<Integer> told = new ConcurrentLinkedQueue<>();
        reads.addListener(new SharedCountListener() {
            @Override
            public void countHasChanged(SharedCountReader count, int now) {
                told.add(now);
            }

            @Override
            public void stateChanged(CuratorFramework client, ConnectionState state) {}
        });
        writes.start();
        reads.start();
        VersionedValue<Integer> old = reads.getVersionedValue();
        Fixture.equal(old.getValue(), 7, "the first count");
        writes.setCount(8);
        Fixture.eventually("the other is told", () -> told.contains(8) && reads.getCount() == 8);
        Fixture.require(!reads.trySetCount(old, 9), "a count of a stale version was taken");
        Fixture.require(reads.trySetCount(reads.getVersionedValue(), 10), "a count of the present version was refused");
        Fixture.eventually("the first one sees it", () -> writes.getCount() == 10);
    }

    private static void atomicLong(Fixture fixture) throws Exception {
        int count = 4;
        int each = 20;
        CuratorFramework[] clients = fixture.clients(count);
        Set<Long> results = ConcurrentHashMap.newKeySet();
        fixture.together(count, i -> {
            RetryNTimes again = new RetryNTimes(3, 1);
            DistributedAtomicLong number = new DistributedAtomicLong(clients[i], fixture.path + "/number", again,
                PromotedToLock.builder().lockPath(fixture.path + "/lock").retryPolicy(again)
                    .timeout(Fixture.PATIENCE_S, TimeUnit.SECONDS).build());
            for (int round = 0; round < each; round++) {
                AtomicValue<Long> value;
                do {
                    // Not every attempt wins, not even under the lock: others still try without it.
                    value = number.increment();
                } while (!value.succeeded());
                Fixture.equal(value.postValue(), value.preValue() + 1, "the number after an increment");
                Fixture.require(results.add(value.postValue()), value.postValue() + " was given out twice");
            }
        });
        DistributedAtomicLong number =
            new DistributedAtomicLong(clients[0], fixture.path + "/number", new RetryNTimes(0, 0));
        clients[0].sync().forPath(fixture.path + "/number");
        Fixture.equal(number.get().postValue(), (long) count * each, "the number");
        Fixture.require(!number.compareAndSet(-1L, 1L).succeeded(), "compared unequal, and set");
        Fixture.require(number.compareAndSet((long) count * each, -5L).succeeded(), "compared equal, and not set");
        Fixture.equal(number.get().postValue(), -5L, "the number");
    }

    private static void simpleQueue(Fixture fixture) throws Exception {
        SimpleDistributedQueue in = new SimpleDistributedQueue(fixture.client(), fixture.path);
        SimpleDistributedQueue out = new SimpleDistributedQueue(fixture.client(), fixture.path);
        Future<byte[]> first = fixture.start(() -> out.poll(Fixture.PATIENCE_S, TimeUnit.SECONDS));
        in.offer(Fixture.bytes("first"));
        Fixture.equal(Fixture.text(Fixture.get(first)), "first", "what the waiting consumer got");
        for (int i = 0; i < 20; i++) {
            Fixture.require(in.offer(Fixture.bytes("item " + i)), "not taken");
        }
        Fixture.equal(Fixture.text(in.peek()), "item 0", "the head");
        for (int i = 0; i < 20; i++) {
            Fixture.equal(Fixture.text(out.take()), "item " + i, "the item");
        }
        Fixture.equal(out.poll(Fixture.REFUSED_MS, TimeUnit.MILLISECONDS), null, "the item of an empty queue");
        Fixture.refused(NoSuchElementException.class, in::remove);
    }

    private static QueueConsumer<String> into(Queue<String> items) {
        return new QueueConsumer<>() {
            @Override
            public void consumeMessage(String item) {
                items.add(item);
            }

            @Override
            public void stateChanged(CuratorFramework client, ConnectionState state) {}
        };
    }

    private static final class Text implements QueueSerializer<String> {
        @Override
        public byte[] serialize(String item) {
            return Fixture.bytes(item);
        }

        @Override
        public String deserialize(byte[] data) {
            return Fixture.text(data);
        }
    }

    private static QueueBuilder<String> builder(Fixture fixture, QueueConsumer<String> consumer) {
        return QueueBuilder.builder(fixture.client(), consumer, new Text(), fixture.path + "/queue");
    }

    private static void queue(Fixture fixture) throws Exception {
        int items = 60;
        Queue<String> consumed = new ConcurrentLinkedQueue<>();
        DistributedQueue<String> producer = fixture.closing(builder(fixture, null).buildQueue());
        producer.start();
        for (int i = 0; i < 2; i++) {
            fixture.closing(builder(fixture, into(consumed)).lockPath(fixture.path + "/lock").buildQueue()).start();
        }
        Set<String> expected = new HashSet<>();
        for (int i = 0; i < items; i++) {
            expected.add("item " + i);
            producer.put("item " + i);
        }
        Fixture.require(producer.flushPuts(Fixture.PATIENCE_S, TimeUnit.SECONDS), "puts were not acknowledged");
        Fixture.eventually("every item is consumed", () -> consumed.size() >= items);
        Fixture.equal(consumed.size(), items, "the number of items consumed");
        Fixture.equal(new HashSet<>(consumed), expected, "what was consumed");
    }

    private static void priorityQueue(Fixture fixture) throws Exception {
        DistributedPriorityQueue<String> producer = fixture.closing(builder(fixture, null).buildPriorityQueue(0));
        producer.start();
        for (int priority : new int[] {5, -3, 40, 0, 1}) {
            producer.put("priority " + priority, priority);
        }
        Fixture.require(producer.flushPuts(Fixture.PATIENCE_S, TimeUnit.SECONDS), "puts were not acknowledged");
        Queue<String> consumed = new ConcurrentLinkedQueue<>();
        // With an executor of one thread, items are handed over in the order of the queue.
        fixture.closing(builder(fixture, into(consumed)).executor(Runnable::run).buildPriorityQueue(0)).start();
        List<String> expected =
            Arrays.asList("priority -3", "priority 0", "priority 1", "priority 5", "priority 40");
        Fixture.eventually("every item is consumed", () -> consumed.size() == expected.size());
        Fixture.equal(new ArrayList<>(consumed), expected, "the order");
    }

    private static void delayQueue(Fixture fixture) throws Exception {
        Queue<String> consumed = new ConcurrentLinkedQueue<>();
        DistributedDelayQueue<String> queue = fixture.closing(builder(fixture, into(consumed)).buildDelayQueue());
        queue.start();
        long now = System.currentTimeMillis();
        queue.put("later", now + 600);
        queue.put("sooner", now + 100);
        Fixture.eventually("the first is consumed", () -> !consumed.isEmpty());
        Fixture.require(System.currentTimeMillis() >= now + 100, "consumed before its time");
        Fixture.eventually("both are consumed", () -> consumed.size() == 2);
        Fixture.require(System.currentTimeMillis() >= now + 600, "consumed before its time");
        Fixture.equal(new ArrayList<>(consumed), Arrays.asList("sooner", "later"), "the order");
    }
}
