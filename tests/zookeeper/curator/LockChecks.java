import java.util.Arrays;
import java.util.Collection;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMultiLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreMutex;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.framework.recipes.locks.Revoker;

/** Mutexes, semaphores, read-write locks, and locks of several locks. */
final class LockChecks {
    private static final int CLIENTS = 4;
    private static final int ROUNDS = 15;

    private LockChecks() {}

    static void run(Report report) {
        report.check("mutex: re-entrant, free after as many releases", LockChecks::reentrant);
        report.check("mutex: contended, never held twice", fixture -> contended(fixture, InterProcessMutex::new));
        report.check("mutex: passes on when the holder's session ends", LockChecks::heldBySession);
        report.check("mutex: its holder is notified of a revocation request", LockChecks::revoked);
        report.check("fence: detects a lock without mutual exclusion", LockChecks::unlocked);
        report.check("semaphore mutex: contended, never held twice",
            fixture -> contended(fixture, InterProcessSemaphoreMutex::new));
        report.check("semaphore: grants all its leases and no more", LockChecks::semaphore);
        report.check("semaphore: contended, never more holders than leases", LockChecks::semaphoreContended);
        report.check("read-write lock: readers share, a writer is alone", LockChecks::readWrite);
        report.check("read-write lock: contended, no reader beside a writer", LockChecks::readWriteContended);
        report.check("multi lock: locks all its locks or none", LockChecks::multiLock);
    }

    private interface Maker {
        InterProcessLock make(CuratorFramework client, String path);
    }

    private static boolean tries(InterProcessLock lock) throws Exception {
        return lock.acquire(Fixture.REFUSED_MS, TimeUnit.MILLISECONDS);
    }

    private static boolean waits(InterProcessLock lock) throws Exception {
        return lock.acquire(Fixture.PATIENCE_S, TimeUnit.SECONDS);
    }

    private static void reentrant(Fixture fixture) throws Exception {
        InterProcessMutex first = new InterProcessMutex(fixture.client(), fixture.path);
        InterProcessMutex second = new InterProcessMutex(fixture.client(), fixture.path);
        Fixture.require(waits(first) && waits(first), "a free lock was not granted twice to one thread");
        Fixture.equal(first.getParticipantNodes().size(), 1, "the number of lock nodes");
        Fixture.require(!tries(second), "granted while held");
        first.release();
        Fixture.require(!tries(second), "granted after one release of two");
        first.release();
        Fixture.require(waits(second), "not granted after the last release");
        second.release();
        Fixture.refused(IllegalMonitorStateException.class, () -> {
            second.release();
            return "a release";
        });
    }

    private static void contended(Fixture fixture, Maker maker) throws Exception {
        CuratorFramework[] clients = fixture.clients(CLIENTS);
        Fence fence = new Fence(clients[0], fixture.path + "/fence");
        fixture.together(CLIENTS, i -> {
            InterProcessLock lock = maker.make(clients[i], fixture.path + "/lock");
            for (int round = 0; round < ROUNDS; round++) {
                Fixture.require(waits(lock), "a lock that others release was not granted");
                fence.pass(clients[i], i + "/" + round);
                lock.release();
            }
        });
        Fixture.equal(fence.passed(), (long) CLIENTS * ROUNDS, "the number of passages");
        fence.require(clients[0]);
    }

    /** Clients enter without a lock, and the fence must detect it. */
    private static void unlocked(Fixture fixture) throws Exception {
        CuratorFramework[] clients = fixture.clients(CLIENTS);
        Fence fence = new Fence(clients[0], fixture.path + "/fence");
        CyclicBarrier start = new CyclicBarrier(CLIENTS);
        fixture.together(CLIENTS, i -> {
            for (int round = 0; round < ROUNDS; round++) {
                start.await(Fixture.PATIENCE_S, TimeUnit.SECONDS);
                fence.pass(clients[i], i + "/" + round);
            }
        });
        Fixture.require(fence.complaint(clients[0]) != null, "nothing found among " + fence.passed() + " passages");
    }

    private static void heldBySession(Fixture fixture) throws Exception {
        CuratorFramework holder = fixture.client();
        InterProcessMutex held = new InterProcessMutex(holder, fixture.path);
        InterProcessMutex wanted = new InterProcessMutex(fixture.client(), fixture.path);
        Fixture.require(waits(held), "a free lock was not granted");
        Future<Boolean> granted = fixture.start(() -> waits(wanted));
        Fixture.eventually("both stand in line", () -> wanted.getParticipantNodes().size() == 2);
        Fixture.require(!granted.isDone(), "granted while held");
        holder.close();
        Fixture.require(Fixture.get(granted), "not granted after the holder's session ended");
    }

    private static void revoked(Fixture fixture) throws Exception {
        CuratorFramework other = fixture.client();
        InterProcessMutex lock = new InterProcessMutex(fixture.client(), fixture.path);
        CountDownLatch asked = new CountDownLatch(1);
        lock.makeRevocable(forLock -> asked.countDown());
        Fixture.require(waits(lock), "a free lock was not granted");
        Revoker.attemptRevoke(other, lock.getParticipantNodes().iterator().next());
        Fixture.require(asked.await(Fixture.PATIENCE_S, TimeUnit.SECONDS), "the holder did not hear of it");
        lock.release();
    }

    private static void semaphore(Fixture fixture) throws Exception {
        InterProcessSemaphoreV2 first = new InterProcessSemaphoreV2(fixture.client(), fixture.path, 3);
        InterProcessSemaphoreV2 second = new InterProcessSemaphoreV2(fixture.client(), fixture.path, 3);
        Collection<Lease> all = first.acquire(3, Fixture.PATIENCE_S, TimeUnit.SECONDS);
        Fixture.require(all != null && all.size() == 3, "three free leases were not granted");
        Fixture.require(
            second.acquire(Fixture.REFUSED_MS, TimeUnit.MILLISECONDS) == null, "a fourth lease was granted");
        first.returnLease(all.iterator().next());
        Lease returned = second.acquire(Fixture.PATIENCE_S, TimeUnit.SECONDS);
        Fixture.require(returned != null, "a returned lease was not granted");
    }

    private static void semaphoreContended(Fixture fixture) throws Exception {
        CuratorFramework[] clients = fixture.clients(CLIENTS);
        AtomicInteger inside = new AtomicInteger();
        AtomicInteger most = new AtomicInteger();
        fixture.together(CLIENTS, i -> {
            InterProcessSemaphoreV2 semaphore = new InterProcessSemaphoreV2(clients[i], fixture.path, 2);
            for (int round = 0; round < ROUNDS; round++) {
                Lease lease = semaphore.acquire(Fixture.PATIENCE_S, TimeUnit.SECONDS);
                Fixture.require(lease != null, "a lease that others return was not granted");
                most.accumulateAndGet(inside.incrementAndGet(), Math::max);
                clients[i].checkExists().forPath(fixture.path);
                inside.decrementAndGet();
                semaphore.returnLease(lease);
            }
        });
        Fixture.require(most.get() <= 2, most + " leases of 2 were held at once");
    }

    private static void readWrite(Fixture fixture) throws Exception {
        CuratorFramework client = fixture.client();
        InterProcessReadWriteLock first = new InterProcessReadWriteLock(client, fixture.path);
        InterProcessReadWriteLock second = new InterProcessReadWriteLock(fixture.client(), fixture.path);
        Fixture.require(waits(first.readLock()) && waits(second.readLock()), "two readers did not share");
        Fixture.require(!tries(second.writeLock()), "a writer beside readers");
        first.readLock().release();
        second.readLock().release();
        Fixture.require(waits(first.writeLock()), "a free write lock was not granted");
        Fixture.require(!tries(second.readLock()), "a reader beside a writer");
        Fixture.require(waits(first.readLock()), "the writer may read as well");
        first.writeLock().release();
        Fixture.require(waits(second.readLock()), "no reader beside a reader that was a writer");
        first.readLock().release();
        second.readLock().release();
    }

    private static void readWriteContended(Fixture fixture) throws Exception {
        CuratorFramework[] clients = fixture.clients(CLIENTS);
        Fence fence = new Fence(clients[0], fixture.path + "/fence");
        AtomicInteger readers = new AtomicInteger();
        AtomicInteger mixed = new AtomicInteger();
        fixture.together(CLIENTS, i -> {
            InterProcessReadWriteLock lock = new InterProcessReadWriteLock(clients[i], fixture.path + "/lock");
            for (int round = 0; round < ROUNDS; round++) {
                boolean writes = (i + round) % 2 == 0;
                Fixture.require(waits(writes ? lock.writeLock() : lock.readLock()), "a lock that others release");
                if (writes) {
                    fence.pass(clients[i], i + "/" + round);
                    mixed.addAndGet(readers.get());
                    lock.writeLock().release();
                } else {
                    readers.incrementAndGet();
                    clients[i].getData().forPath(fixture.path + "/fence");
                    readers.decrementAndGet();
                    lock.readLock().release();
                }
            }
        });
        Fixture.equal(mixed.get(), 0, "the number of readers seen by writers");
        fence.require(clients[0]);
    }

    private static void multiLock(Fixture fixture) throws Exception {
        CuratorFramework client = fixture.client();
        CuratorFramework other = fixture.client();
        InterProcessMultiLock both =
            new InterProcessMultiLock(client, Arrays.asList(fixture.path + "/one", fixture.path + "/two"));
        InterProcessMutex one = new InterProcessMutex(other, fixture.path + "/one");
        InterProcessMutex two = new InterProcessMutex(other, fixture.path + "/two");
        Fixture.require(waits(two), "a free lock was not granted");
        Fixture.require(!tries(both), "granted while one of its locks was held");
        Fixture.require(waits(one), "an attempt that failed keeps a lock");
        one.release();
        two.release();
        Fixture.require(waits(both), "not granted while both locks were free");
        Fixture.require(!tries(one) && !tries(two), "one of its locks was granted to another");
        both.release();
        Fixture.require(waits(one) && waits(two), "its locks are not free after its release");
    }
}
