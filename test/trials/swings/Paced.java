import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Paced BROKERS TOPIC PARTITIONS PER_SECOND: a producer with default settings writes to the partitions in turn, and a
 * consumer reads them. For each line of input, it prints how many messages have arrived, and the greatest lateness in
 * milliseconds since the previous line. At the end of its input it stops sending, and waits for all messages. A failed
 * send, and a message that is missing, doubled or out of order, end it with code 1.
 */
public class Paced {
  static final AtomicLong arrived = new AtomicLong();
  static final AtomicLong lateNanosMax = new AtomicLong();
  static volatile boolean isStopped;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    String topic = args[1];
    int partitions = Integer.parseInt(args[2]);
    Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "enable.metrics.push", false);
    new Thread(() -> consume(settings, topic, partitions)).start();
    new Thread(Paced::answer).start();
    var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    producer.partitionsFor(topic);
    long sent = 0;
    for (long start = System.nanoTime(), apart = 1_000_000_000L / Integer.parseInt(args[3]); !isStopped; sent++) {
      long due = start + sent * apart;
      for (long left; (left = due - System.nanoTime()) > 0;) LockSupport.parkNanos(left);
      var value = ByteBuffer.allocate(100).putLong(sent / partitions).putLong(due).array();
      producer.send(new ProducerRecord<>(topic, (int) (sent % partitions), null, value), (stored, error) -> {
        if (error != null) fail(error);
      });
    }
    producer.flush();
    for (int left = 6000; arrived.get() < sent; Thread.sleep(10)) {
      if (--left == 0) throw new Error(arrived + " of " + sent + " messages have arrived");
    }
    // A copy of one of the last messages would arrive in this time.
    Thread.sleep(500);
    var retries = producer.metrics().values().stream()
      .filter(one -> one.metricName().name().equals("record-retry-total"))
      .mapToDouble(one -> (Double) one.metricValue()).max().orElseThrow();
    System.out.println(sent + " " + retries);
    Runtime.getRuntime().halt(0);
  }

  static void answer() {
    for (var input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
      System.out.println(arrived + " " + lateNanosMax.getAndSet(0) / 1_000_000);
    }
    isStopped = true;
  }

  static void consume(Map<String, Object> settings, String topic, int partitions) {
    var own = new HashMap<>(settings);
    own.put("auto.offset.reset", "none");
    var consumer = new KafkaConsumer<>(own, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.assign(IntStream.range(0, partitions).mapToObj(index -> new TopicPartition(topic, index)).toList());
    consumer.seekToBeginning(List.of());
    var next = new long[partitions];
    for (;;) {
      for (var record : consumer.poll(Duration.ofSeconds(1))) {
        var value = ByteBuffer.wrap(record.value());
        long number = value.getLong();
        long expected = next[record.partition()]++;
        if (number != expected) throw new Error("message " + number + " came instead of " + expected + ": " + record);
        lateNanosMax.accumulateAndGet(System.nanoTime() - value.getLong(), Math::max);
        arrived.incrementAndGet();
      }
    }
  }

  static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }
}
