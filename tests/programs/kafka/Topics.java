// Topics BROKERS ROUND: creates the topic of this round on all brokers, and writes a record to that topic. Ends when
// the records of all rounds have been read. The caller limits the time.
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Topics {
  public static void main(String[] arguments) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
    int round = Integer.parseInt(arguments[1]);
    String topic = "round-" + round;
    try (Admin admin = Admin.create(settings)) {
      create(admin, new NewTopic(topic, 1, (short) arguments[0].split(",").length));
    }
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      producer.send(new ProducerRecord<>(topic, topic)).get();
    }
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      List<TopicPartition> partitions = new ArrayList<>();
      for (int number = 0; number <= round; number++) partitions.add(new TopicPartition("round-" + number, 0));
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      Set<String> read = new HashSet<>();
      while (read.size() <= round) consumer.poll(Duration.ofSeconds(1)).forEach(record -> read.add(record.value()));
    }
  }

  // Retries, because the brokers may still be registering again after an outage of their store.
  private static void create(Admin admin, NewTopic topic) throws InterruptedException {
    while (true) {
      try {
        admin.createTopics(List.of(topic)).all().get();
        return;
      } catch (ExecutionException error) {
        if (error.getCause() instanceof TopicExistsException) return;
        System.out.println(error.getCause());
        Thread.sleep(1000);
      }
    }
  }
}
