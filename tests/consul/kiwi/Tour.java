import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import org.kiwiproject.consul.Consul;
import org.kiwiproject.consul.model.State;
import org.kiwiproject.consul.model.kv.Operation;
import org.kiwiproject.consul.model.kv.Verb;
import org.kiwiproject.consul.model.query.ImmutablePreparedQuery;
import org.kiwiproject.consul.model.query.ImmutableServiceQuery;
import org.kiwiproject.consul.model.session.ImmutableSession;
import org.kiwiproject.consul.option.Options;

/** Reads each kind of answer into the strict classes of the client, and prints one line for each. */
final class Tour {
    private static void show(String name, Callable<Object> call) {
        try {
            System.out.println(name + ": " + call.call());
        } catch (Exception e) {
            System.out.println(name + " FAILED: " + e + " " + e.getCause());
        }
    }

    public static void main(String[] words) throws Exception {
        Consul consul = Consul.builder().withUrl("http://" + words[0]).build();
        var agent = consul.agentClient();
        agent.register(80, 600L, "web", "web-1", List.of("v1"), Map.of());
        agent.pass("web-1");
        show("self", () -> agent.getAgent().getConfig().getNodeName());
        show("members", () -> agent.getMembers().size());
        show("own services", () -> agent.getServices().keySet());
        show("own service", () -> agent.getService("web-1", Options.BLANK_QUERY_OPTIONS).getResponse().getTags());
        show("own checks", () -> agent.getChecks().keySet());
        var catalog = consul.catalogClient();
        show("nodes", () -> catalog.getNodes().getResponse().size());
        show("node", () -> catalog.getNode("far").getResponse());
        show("services", () -> new TreeSet<>(catalog.getServices().getResponse().keySet()));
        show("service", () -> catalog.getService("db").getResponse());
        show("health", () -> consul.healthClient().getAllServiceInstances("db").getResponse());
        show("healthy", () -> consul.healthClient().getHealthyServiceInstances("web").getResponse().size());
        show("checks", () -> consul.healthClient().getChecksByState(State.ANY).getResponse().size());
        var kv = consul.keyValueClient();
        String session = consul.sessionClient().createSession(ImmutableSession.builder().build()).getId();
        show("sessions", () -> consul.sessionClient().listSessions().get(0).getBehavior());
        show("lock", () -> kv.acquireLock("a", "1", session));
        show("value", () -> kv.getValueAsString("a"));
        var read = Operation.builder(Verb.GET).key("a").build();
        show("transaction", () -> kv.performTransaction(read).getResponse().results().size());
        var queries = consul.preparedQueryClient();
        String query = queries.createPreparedQuery(ImmutablePreparedQuery.builder().name("q")
            .service(ImmutableServiceQuery.builder().service("db").build()).build());
        show("query", () -> queries.getPreparedQuery(query).get().getService());
        show("execution", () -> queries.execute("q").nodes());
        show("event", () -> consul.eventClient().fireEvent("e").getName());
        show("raft", () -> consul.operatorClient().getRaftConfiguration().servers().size());
        show("coordinates", () -> consul.coordinateClient().getNodes().size() <= 1);
        System.exit(0);
    }
}
