import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** BROKER TOPIC GROUP CONSUMERS MS: prints how many records of 10 ms the consumers handle in MS, after a warm-up. */
public class Handlers {
  public static void main(String[] args) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "group.id", args[2]);
    var handled = new AtomicLong();
    var threads = Executors.newCachedThreadPool();
    for (int i = 0; i < Integer.parseInt(args[3]); i++) {
      var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
      threads.submit(() -> {
        consumer.subscribe(List.of(args[1]));
        while (true) {
          for (var record : consumer.poll(Duration.ofSeconds(1))) {
            Thread.sleep(10);
            handled.incrementAndGet();
          }
        }
      });
    }
    Thread.sleep(Long.parseLong(args[4]));
    long before = handled.get();
    Thread.sleep(Long.parseLong(args[4]));
    System.out.println(handled.get() - before);
    System.exit(0);
  }
}
