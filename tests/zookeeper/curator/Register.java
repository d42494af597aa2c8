import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryNTimes;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;

/** Register HOSTS NAME PORT: keeps an instance below /discovery until the input ends. */
final class Register {
    private Register() {}

    public static void main(String[] arguments) throws Exception {
        try (CuratorFramework client = CuratorFrameworkFactory.newClient(arguments[0], new RetryNTimes(100, 100))) {
            client.start();
            ServiceInstance<String> instance = ServiceInstance.<String>builder().name(arguments[1])
                .address("127.0.0.1").port(Integer.parseInt(arguments[2])).payload("text").build();
            ServiceDiscoveryBuilder.builder(String.class).client(client).basePath("/discovery")
                .thisInstance(instance).build().start();
            System.in.read();
        }
    }
}
