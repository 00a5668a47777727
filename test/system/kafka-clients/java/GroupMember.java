import java.time.Duration;
import java.util.Collection;
import java.util.List;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.utils.Utils;

/** A member of a consumer group, which reports the events of ../groups/history.ts. */
class GroupMember extends Host.Member implements ConsumerRebalanceListener {
    GroupMember(String protocol) {
        config.put("group.protocol", protocol);
        config.put("auto.offset.reset", "earliest");
        config.put("auto.commit.interval.ms", 1000);
        if (protocol.equals("classic")) config.put("heartbeat.interval.ms", 500);
    }

    @Override
    void consume(String topic) {
        try (var consumer = new KafkaConsumer<String, String>(config)) {
            consumer.subscribe(List.of(topic), this);
            while (!isClosing) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    report("read " + record.partition() + " " + record.value());
                }
            }
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        partitions.forEach(each -> report("assigned " + each.partition()));
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        // A slow revocation exposes a coordinator that does not wait for it.
        if (Math.random() < 0.1) Utils.sleep(1200);
        partitions.forEach(each -> report("revoked " + each.partition()));
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        partitions.forEach(each -> report("lost " + each.partition()));
    }
}
