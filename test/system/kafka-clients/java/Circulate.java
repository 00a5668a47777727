import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.FutureTask;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Circulate PROPERTIES TOPIC PAUSE_MS: sends a message, reads it in a group, commits, and prints "round", until its
 * input ends. Retries are the client's defaults, and a failed call ends the program.
 */
public class Circulate {
  public static void main(String[] args) throws Exception {
    var settings = new Properties();
    settings.load(new FileReader(args[0]));
    settings.put("group.id", args[1]);
    settings.put("auto.offset.reset", "earliest");
    var input = new FutureTask<>(System.in::readAllBytes);
    var reader = new Thread(input);
    reader.setDaemon(true);
    reader.start();
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(args[1]));
      while (!input.isDone()) {
        var key = UUID.randomUUID().toString();
        producer.send(new ProducerRecord<>(args[1], key, "")).get();
        for (var isBack = false; !isBack;) {
          for (var record : consumer.poll(Duration.ofSeconds(1))) isBack |= record.key().equals(key);
        }
        consumer.commitSync();
        System.out.println("round");
        Thread.sleep(Long.parseLong(args[2]));
      }
    }
  }
}
