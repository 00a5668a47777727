import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Steady work with default timeouts: <code>Steady BROKERS NAME PARTITIONS RATE</code>. See ../half-failures/programs.ts. */
public class Steady {
    static final long PAUSE_NANOS = 300_000_000;
    static String brokers, name;

    public static void main(String[] args) {
        brokers = args[0];
        name = args[1];
        new Thread(Steady::consume).start();
        new Thread(Steady::transact).start();
        send(Integer.parseInt(args[2]), Integer.parseInt(args[3]));
    }

    static KafkaProducer<String, String> producer(Map<String, Object> more) {
        Map<String, Object> config = new HashMap<>(more);
        config.put("bootstrap.servers", brokers);
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    static void send(int partitions, int rate) {
        var producer = producer(Map.of());
        String value = "x".repeat(1000);
        long start = System.nanoTime();
        for (int next = 0; ; next++) {
            int number = next;
            if (number % 10 == 0) LockSupport.parkNanos(start + number * 1_000_000_000L / rate - System.nanoTime());
            producer.send(
                new ProducerRecord<>("load", number % partitions, name + " " + number, value),
                (stored, error) -> System.out.println(error == null ? "sends " + number : "error " + error));
        }
    }

    static void consume() {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", brokers, "group.id", name, "auto.offset.reset", "earliest", "enable.auto.commit", false);
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("load"));
        for (long commitAt = System.nanoTime(); ; ) {
            try {
                var records = consumer.poll(Duration.ofMillis(100));
                for (var record : records) {
                    if (record.key().startsWith(name)) System.out.println(record.key().replace(name, "deliveries"));
                }
                if (records.isEmpty() || System.nanoTime() < commitAt) continue;
                consumer.commitSync();
                System.out.println("commits 0");
                commitAt = System.nanoTime() + PAUSE_NANOS;
            } catch (KafkaException error) {
                System.out.println("error " + error);
            }
        }
    }

    /** KafkaProducer's manual says to repeat a call that has timed out. */
    static void retrying(Runnable call) {
        while (true) {
            try {
                call.run();
                return;
            } catch (TimeoutException error) {
                System.out.println("error " + error);
            }
        }
    }

    static void transact() {
        for (int number = 0; ; number++) {
            var producer = producer(Map.of("transactional.id", name));
            try {
                for (retrying(producer::initTransactions); ; number++) {
                    producer.beginTransaction();
                    producer.send(new ProducerRecord<>("payments", number % 3, name + " " + number, ""));
                    retrying(producer::commitTransaction);
                    System.out.println("transactions " + number);
                    LockSupport.parkNanos(PAUSE_NANOS);
                }
            } catch (KafkaException error) {
                System.out.println("error " + error);
                producer.close(Duration.ZERO);
            }
        }
    }
}
