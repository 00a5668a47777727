import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A consumer of committed messages: <code>Follow BROKERS GROUP TOPICS...</code>. See ../differential/consumers.ts. */
public class Follow {
    public static void main(String[] args) {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", args[0],
            "group.id", args[1],
            "isolation.level", "read_committed",
            "auto.offset.reset", "earliest",
            "fetch.max.wait.ms", 1000,
            "retry.backoff.ms", 300,
            "enable.auto.commit", false);
        KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        List<TopicPartition> partitions = Arrays.stream(args).skip(2).map(topic -> new TopicPartition(topic, 0)).toList();
        consumer.assign(partitions);
        Map<TopicPartition, Long> ends = new HashMap<>();
        while (true) {
            for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(500))) {
                System.out.println("message " + record.topic() + " " + record.offset());
            }
            Map<TopicPartition, Long> before = new HashMap<>(ends);
            for (TopicPartition partition : partitions) {
                try {
                    Long position = consumer.position(partition, Duration.ZERO);
                    if (consumer.currentLag(partition).orElse(-1) == 0 && !position.equals(ends.put(partition, position))) {
                        System.out.println("end " + partition.topic() + " " + position);
                    }
                } catch (TimeoutException error) {
                    // The consumer has no position while it validates it with a new leader.
                }
            }
            if (!ends.equals(before)) commit(consumer, ends);
        }
    }

    private static void commit(KafkaConsumer<String, String> consumer, Map<TopicPartition, Long> positions) {
        Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
        positions.forEach((partition, position) -> offsets.put(partition, new OffsetAndMetadata(position)));
        consumer.commitSync(offsets, Duration.ofMinutes(10));
    }
}
