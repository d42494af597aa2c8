import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Runs checks and prints one line for each of them. */
final class Report {
    private static final int CHECK_TIMEOUT_S = 40;
    /** Number of parallel checks, which mostly wait for their own nodes. */
    private static final int AT_ONCE = 4;

    /** The body of a check. It throws an exception if the check fails. */
    interface Check {
        void run(Fixture fixture) throws Exception;
    }

    private final String connect;
    private final String base;
    private final String only;
    private final ExecutorService pool = Executors.newFixedThreadPool(AT_ONCE);
    private final List<Future<?>> checks = new ArrayList<>();
    private boolean failed;

    /** Checks use nodes below `base` on the servers `connect`. Checks without `only` in their name are skipped. */
    Report(String connect, String base, String only) {
        this.connect = connect;
        this.base = base;
        this.only = only;
    }

    /** Starts a check with its own fixture. */
    void check(String name, Check body) {
        if (name.contains(only)) {
            String path = base + "/" + (checks.size() + 1);
            checks.add(pool.submit(() -> run(name, body, new Fixture(connect, path))));
        }
    }

    /** Waits for all checks. Returns true if all of them passed. */
    boolean finish() throws Exception {
        for (Future<?> check : checks) {
            check.get();
        }
        pool.shutdown();
        return !failed;
    }

    private void run(String name, Check body, Fixture fixture) {
        long began = System.nanoTime();
        FutureTask<Void> task = new FutureTask<>(() -> {
            body.run(fixture);
            return null;
        });
        Thread thread = new Thread(task, name);
        thread.setDaemon(true);
        thread.start();
        String why = null;
        try {
            task.get(CHECK_TIMEOUT_S, TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            why = reason(e.getCause());
        } catch (TimeoutException e) {
            why = "not done within " + CHECK_TIMEOUT_S + " s, at " + thread.getStackTrace()[0];
            thread.interrupt();
        } catch (InterruptedException e) {
            why = "interrupted";
        }
        fixture.close();
        line(name, why, (System.nanoTime() - began) / 1_000_000 + " ms");
    }

    /** Prints the result of a check: `why` it failed, or `remark` if `why` is null. */
    synchronized void line(String name, String why, String remark) {
        failed |= why != null;
        System.out.println((why == null ? "ok      " : "failed  ") + name
            + (why == null ? " (" + remark + ")" : ": " + why));
        System.out.flush();
    }

    /** Returns the exception and the first line of this program in its stack trace. */
    static String reason(Throwable thrown) {
        if (thrown instanceof Fixture.Broken) {
            return thrown.getMessage();
        }
        for (StackTraceElement frame : thrown.getStackTrace()) {
            if (frame.getClassName().matches("[A-Za-z$]+")) {
                return thrown + " at " + frame;
            }
        }
        return thrown.toString();
    }
}
