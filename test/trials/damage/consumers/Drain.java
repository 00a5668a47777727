import java.time.Duration;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Reads each partition up to its end or its first error: <code>Drain BROKERS TOPIC PARTITIONS</code>. See readers.ts. */
public class Drain {
    public static void main(String[] args) {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "auto.offset.reset", "earliest");
        KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        Set<TopicPartition> open = new HashSet<>();
        for (int index = 0; index < Integer.parseInt(args[2]); index++) open.add(new TopicPartition(args[1], index));
        consumer.assign(open);
        while (!open.isEmpty()) {
            try {
                for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(500))) {
                    System.out.println(record.partition() + " message " + record.offset() + " " + record.timestamp() + " " + record.value());
                }
                for (TopicPartition partition : Set.copyOf(open)) {
                    if (consumer.currentLag(partition).orElse(1) > 0) continue;
                    System.out.println(partition.partition() + " end");
                    open.remove(partition);
                }
            } catch (KafkaException error) {
                Matcher named = Pattern.compile(args[1] + "-(\\d+)").matcher(error.getMessage());
                if (!named.find()) throw error;
                System.out.println(named.group(1) + " error " + error.getMessage());
                open.remove(new TopicPartition(args[1], Integer.parseInt(named.group(1))));
            }
            if (open.size() < consumer.assignment().size()) consumer.assign(open);
        }
    }
}
