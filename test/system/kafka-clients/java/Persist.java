import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Prints keys, and goes on polling after errors: <code>Persist BROKERS TOPIC LAST_KEY SETTING=VALUE...</code>.
 * Before its first fetch, it waits for the end of its input.
 */
public class Persist {
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", args[0], "auto.offset.reset", "earliest"));
        for (int at = 3; at < args.length; at++) config.put(args[at].split("=")[0], args[at].split("=")[1]);
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]), new ConsumerRebalanceListener() {
                public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}

                public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                    System.out.println("joined");
                    new Scanner(System.in).hasNext();
                }
            });
            while (true) {
                try {
                    for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofSeconds(1))) {
                        System.out.println(record.key());
                        if (record.key().equals(args[2])) return;
                    }
                } catch (KafkaException error) {
                    System.out.println("error " + error.getMessage());
                    Thread.sleep(200);
                }
            }
        }
    }
}
