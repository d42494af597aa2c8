import java.util.UUID;

/**
 * Runs Curator's recipes against a server and checks their guarantees.
 *
 * <p>Exit status: 0 if all checks passed, 1 if a check failed, 2 if the arguments are wrong.
 */
public final class CuratorChecks {
    private static final String USAGE =
        "usage: CuratorChecks [--only TEXT] [--reap SECONDS] [--side-by-side] [--hold SECONDS] HOST:PORT,...\n"
        + "  --only TEXT     run only the checks whose name contains TEXT\n"
        + "  --reap SECONDS  check that the servers remove empty containers and expired TTL nodes within this time\n"
        + "  --side-by-side  one-shot and persistent watches on a node coexist (ZooKeeper since 3.9)\n"
        + "  --hold SECONDS  instead of the checks, run recipes for this time and check their results; prints\n"
        + "                  \"holding\" when they run";

    private String only = "";
    private int reapSeconds;
    private boolean sideBySide;
    private int holdSeconds;
    private String connect;

    private CuratorChecks(String[] arguments) {
        for (int i = 0; i < arguments.length; i++) {
            switch (arguments[i]) {
                case "--only":
                    only = arguments[++i];
                    break;
                case "--reap":
                    reapSeconds = Integer.parseInt(arguments[++i]);
                    break;
                case "--side-by-side":
                    sideBySide = true;
                    break;
                case "--hold":
                    holdSeconds = Integer.parseInt(arguments[++i]);
                    break;
                default:
                    require(connect == null && !arguments[i].startsWith("-"));
                    connect = arguments[i];
            }
        }
        require(connect != null);
    }

    private static void require(boolean understood) {
        if (!understood) {
            throw new IllegalArgumentException();
        }
    }

    private boolean run() throws Exception {
        // Use a new path, because several runs may use the same server.
        Report report = new Report(connect, "/curator-" + UUID.randomUUID(), only);
        if (holdSeconds > 0) {
            Hold.run(report, connect, holdSeconds);
        } else {
            LockChecks.run(report);
            ElectionChecks.run(report);
            CountChecks.run(report);
            NodeChecks.run(report, reapSeconds, sideBySide);
            CacheChecks.run(report);
            FrameworkChecks.run(report);
            DiscoveryChecks.run(report);
        }
        return report.finish();
    }

    public static void main(String[] arguments) throws Exception {
        CuratorChecks checks;
        try {
            checks = new CuratorChecks(arguments);
        } catch (IllegalArgumentException | ArrayIndexOutOfBoundsException e) {
            System.err.println(USAGE);
            System.exit(2);
            return;
        }
        boolean held = checks.run();
        System.out.println(held ? "all checks held" : "a check failed");
        System.out.flush();
        // Exit explicitly, because some recipes have threads that do not end with their client.
        System.exit(held ? 0 : 1);
    }
}
