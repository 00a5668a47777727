import java.time.Duration;
import java.util.List;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringSerializer;

/** A member of a consumer group that copies its records to TOPIC-copies in transactions. */
class CopyingMember extends GroupMember {
    CopyingMember(String protocol) {
        super(protocol);
        config.put("enable.auto.commit", false);
        config.put("isolation.level", "read_committed");
    }

    @Override
    void consume(String topic) {
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(config, text, text);
                var consumer = new KafkaConsumer<String, String>(config)) {
            producer.initTransactions();
            consumer.subscribe(List.of(topic), this);
            while (!isClosing) {
                var records = consumer.poll(Duration.ofMillis(200));
                if (records.isEmpty()) continue;
                producer.beginTransaction();
                try {
                    for (var record : records) {
                        String copy = record.partition() + " " + record.value();
                        report("read " + copy);
                        producer.send(new ProducerRecord<>(topic + "-copies", copy));
                    }
                    producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                    producer.commitTransaction();
                } catch (KafkaException error) {
                    error.printStackTrace();
                    producer.abortTransaction();
                    records.partitions().forEach(each -> consumer.seek(each, records.records(each).get(0).offset()));
                }
            }
        }
    }
}
