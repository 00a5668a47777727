import java.io.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Prints the records of a partition: Dump BROKERS TOPIC ISOLATION FROM_MS COUNT. Time 0 means the start. */
public class Dump {
  public static void main(String[] args) throws IOException {
    // Without a reset policy, a truncation or an offset out of range is an exception.
    Map<String, Object> settings =
      Map.of("bootstrap.servers", args[0], "isolation.level", args[2], "auto.offset.reset", "none");
    var partition = new TopicPartition(args[1], 0);
    long fromMs = Long.parseLong(args[3]);
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new ByteArrayDeserializer());
    consumer.assign(List.of(partition));
    if (fromMs == 0) consumer.seekToBeginning(List.of(partition));
    else consumer.seek(partition, consumer.offsetsForTimes(Map.of(partition, fromMs)).get(partition).offset());
    try (var out = new BufferedOutputStream(new FileOutputStream(FileDescriptor.out), 1 << 16)) {
      for (int left = Integer.parseInt(args[4]); left > 0;) {
        for (var record : consumer.poll(Duration.ofSeconds(1))) {
          out.write((record.offset() + " " + record.timestamp() + " " + record.key() + " ").getBytes());
          out.write(record.value());
          out.write('\n');
          if (--left == 0) break;
        }
      }
    }
  }
}
