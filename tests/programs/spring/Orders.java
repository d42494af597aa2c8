// An application of Spring Boot that shows its current settings, and the ports of the instances of the service db.
package orders;

import java.util.List;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.core.env.Environment;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;

@SpringBootApplication
@RestController
public class Orders {
  private final Environment settings;
  private final DiscoveryClient discovery;

  Orders(Environment settings, DiscoveryClient discovery) {
    this.settings = settings;
    this.discovery = discovery;
  }

  @GetMapping("/settings/{name}")
  String setting(@PathVariable("name") String name) {
    return settings.getProperty(name, "");
  }

  @GetMapping("/db")
  List<Integer> ports() {
    return discovery.getInstances("db").stream().map(ServiceInstance::getPort).toList();
  }

  public static void main(String[] arguments) {
    SpringApplication.run(Orders.class, arguments);
  }
}
