// The applications of the team that moves. They use the topics of shop.ts, and outlast the kills of brokers.
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

class Traffic {
  interface Step<Client> {
    void take(Client client, int number) throws Exception;
  }

  private static final int PACE_MS = 250;
  private static final int STEPS_MAX = 10_000;
  private final Map<String, Object> client;
  private final Map<Thread, AtomicInteger> loops = new HashMap<>();
  private final Random random = new Random(1);
  private volatile boolean isStopped;

  Traffic(Map<String, Object> client) {
    this.client = client;
    loop(() -> producer(Map.of()), this::writePlain);
    loop(() -> producer(Map.of("compression.type", "lz4")), this::writeTables);
    // The transactions of the two producers overlap in every partition.
    for (var codec : List.of("zstd", "snappy")) {
      loop(() -> {
        var producer = producer(Map.of("compression.type", codec, "transactional.id", "shop-" + codec));
        producer.initTransactions();
        return producer;
      }, this::transact);
    }
    loop(this::consumer, this::consume);
  }

  static Map<String, Object> with(Map<String, Object> settings, Map<String, Object> more) {
    var all = new HashMap<>(settings);
    all.putAll(more);
    return all;
  }

  /** Waits until every application has taken some steps, among them a commit and an abort. */
  void awaitProgress() throws Exception {
    var goals = new HashMap<AtomicInteger, Integer>();
    for (var steps : loops.values()) goals.put(steps, steps.get() + 6);
    for (var steps : loops.values()) while (steps.get() < goals.get(steps)) Thread.sleep(PACE_MS);
  }

  void stop() throws Exception {
    isStopped = true;
    for (var thread : loops.keySet()) thread.join();
  }

  /** Accepts messages one by one, because the start offset that Kafka reports lags behind the last acknowledgement. */
  static void share(Map<String, Object> client) {
    var settings = with(client, Map.of("group.id", "shop-workers", "max.poll.records", 1));
    try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new ByteArrayDeserializer())) {
      consumer.subscribe(List.of("shop-stamped"));
      for (int accepted = 0; accepted < 4; consumer.commitSync()) {
        accepted += consumer.poll(Duration.ofMillis(PACE_MS)).count();
      }
    }
  }

  /** Replaces a client that fails. It stops only after a successful step, so no transaction stays open. */
  private <Client extends AutoCloseable> void loop(Supplier<Client> open, Step<Client> step) {
    var steps = new AtomicInteger();
    var thread = new Thread(() -> {
      for (int failures = 0; failures < 20; failures++) {
        try (var opened = open.get()) {
          do {
            Thread.sleep(PACE_MS);
            step.take(opened, steps.get());
          } while (steps.incrementAndGet() < STEPS_MAX && !isStopped);
          return;
        } catch (Exception error) {
          error.printStackTrace();
        }
      }
      throw new KafkaException("an application has failed too often");
    });
    loops.put(thread, steps);
    thread.start();
  }

  private Producer<String, byte[]> producer(Map<String, Object> more) {
    return new KafkaProducer<>(with(client, more), new StringSerializer(), new ByteArraySerializer());
  }

  private Consumer<String, byte[]> consumer() {
    var settings = with(client, Map.of("group.id", "shop-billing", "enable.auto.commit", false, "max.poll.records", 7,
        "isolation.level", "read_committed"));
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new ByteArrayDeserializer());
    consumer.subscribe(List.of("shop-orders", "shop-payments"));
    while (consumer.assignment().isEmpty()) consumer.poll(Duration.ofMillis(PACE_MS));
    return consumer;
  }

  private byte[] bytes(int sizeMax) {
    var bytes = new byte[random.nextInt(sizeMax)];
    random.nextBytes(bytes);
    return bytes;
  }

  private void writePlain(Producer<String, byte[]> producer, int number) throws Exception {
    for (int i = 0; i < 30; i++) {
      // The times are out of order, and most are older than RingMQ's default retention.
      long time = System.currentTimeMillis() - Duration.ofHours(random.nextInt(24 * 30)).toMillis();
      var key = i == 0 ? null : i == 1 ? "" : "order-" + number + "-" + i;
      var order = new ProducerRecord<>("shop-orders", null, time, key, i == 2 ? null : bytes(1000));
      if (i % 2 == 0) order.headers().add("trace", bytes(20)).add("trace", null).add("gr\u00f6\u00dfe", new byte[0]);
      producer.send(order);
      if (i < 5) producer.send(new ProducerRecord<>("shop-trimmed", bytes(100)));
    }
    producer.send(new ProducerRecord<>("shop-stamped", bytes(100))).get();
  }

  private void writeTables(Producer<String, byte[]> producer, int number) throws Exception {
    for (int i = 0; i < 10; i++) {
      producer.send(new ProducerRecord<>("shop-stock", "item-" + random.nextInt(200), i == 0 ? null : bytes(100)));
    }
    // These keys are deleted ever later and never return, so a tombstone that the import misses stays visible.
    if (number % 4 == 2) producer.send(new ProducerRecord<>("shop-carts", "cart-" + number / 2, null));
    producer.send(new ProducerRecord<>("shop-carts", "cart-" + number, bytes(100))).get();
  }

  private void transact(Producer<String, byte[]> producer, int number) throws Exception {
    boolean aborts = number % 3 == 1;
    producer.beginTransaction();
    for (int i = 0; i < 10; i++) {
      for (var topic : List.of("shop-payments", "shop-balances")) {
        producer.send(new ProducerRecord<>(topic, "account-" + random.nextInt(50), bytes(100)));
      }
    }
    producer.flush();
    Thread.sleep(random.nextInt(2 * PACE_MS));
    if (aborts) producer.abortTransaction();
    else producer.commitTransaction();
  }

  private void consume(Consumer<String, byte[]> consumer, int number) {
    consumer.poll(Duration.ofMillis(PACE_MS));
    var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
    // Every partition gets a committed offset, so that the group needs no reset later.
    for (var name : consumer.assignment()) {
      offsets.put(name, new OffsetAndMetadata(consumer.position(name), "#" + number));
    }
    consumer.commitSync(offsets);
  }
}
