import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/**
 * The producers and the consumer group of one topic, which stay connected between calls from WarmTools. The arguments
 * are "open NAME KEY=VALUE...", "start NAME MESSAGES", "await NAME" or "close NAME". topic-load.ts describes the keys.
 * "await" prints the figures of the run, or nothing if it has not ended within half a second.
 */
public class TopicLoad {
  private static final Map<String, TopicLoad> loads = new HashMap<>();
  private static final int waitSecondsMax = 120;

  private final Map<String, String> options = new HashMap<>();
  private final List<Producer<byte[], byte[]>> producers = new ArrayList<>();
  private final List<Member> members = new ArrayList<>();
  private final SplittableRandom random = new SplittableRandom(1);
  private final Semaphore arrivals = new Semaphore(0);
  private final BlockingQueue<String> results = new LinkedBlockingQueue<>();
  /** For each message of the run, the nanoseconds from when it was due, so that a stalled sender hides nothing. */
  private volatile AtomicLongArray latencies;
  private volatile boolean isClosed;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    switch (args[0]) {
      case "open" -> loads.put(args[1], new TopicLoad(args[1], Arrays.copyOfRange(args, 2, args.length)));
      case "start" -> loads.get(args[1]).start(Integer.parseInt(args[2]));
      case "await" -> loads.get(args[1]).printResult();
      case "close" -> loads.remove(args[1]).close();
      default -> throw new IllegalArgumentException(args[0]);
    }
  }

  private static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }

  private TopicLoad(String group, String[] pairs) {
    for (var pair : pairs) options.put(pair.split("=")[0], pair.split("=")[1]);
    var settings = commonSettings();
    settings.put("acks", "all");
    for (var key : ProducerConfig.configNames()) if (options.containsKey(key)) settings.put(key, options.get(key));
    while (producers.size() < number("producers")) {
      producers.add(new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer()));
    }
    while (members.size() < number("consumers")) members.add(new Member(group));
    members.forEach(Thread::start);
  }

  private int number(String key) {
    return Integer.parseInt(options.get(key));
  }

  private Map<String, Object> commonSettings() {
    var settings = new HashMap<String, Object>();
    settings.putAll(Map.of("bootstrap.servers", options.get("brokers"), "enable.metrics.push", false));
    if (options.containsKey("caFile")) {
      settings.putAll(Map.of("security.protocol", "SSL", "ssl.truststore.type", "PEM"));
      settings.put("ssl.truststore.location", options.get("caFile"));
    }
    return settings;
  }

  private void start(int messages) {
    new Thread(() -> {
      try {
        results.add(run(messages));
      } catch (Exception error) {
        fail(error);
      }
    }).start();
  }

  private void printResult() throws Exception {
    System.out.print(Objects.toString(results.poll(500, TimeUnit.MILLISECONDS), ""));
  }

  private String run(int messages) throws Exception {
    awaitGroup();
    int perSecond = number("perSecond");
    boolean hasKeys = Boolean.parseBoolean(options.get("hasKeys"));
    boolean isSerial = Boolean.parseBoolean(options.get("isSerial"));
    var value = new byte[number("valueBytes")];
    random.nextBytes(value);
    latencies = new AtomicLongArray(messages);
    double bytesBefore = networkBytes();
    long start = System.nanoTime();
    for (int i = 0; i < messages; i++) {
      int index = i;
      long due = perSecond == 0 ? System.nanoTime() : start + index * 1_000_000_000L / perSecond;
      for (long left; (left = due - System.nanoTime()) > 0;) LockSupport.parkNanos(left);
      ByteBuffer.wrap(value).putInt(index).putLong(due);
      var key = hasKeys ? ByteBuffer.allocate(8).putLong(random.nextLong()).array() : null;
      var record = new ProducerRecord<>(options.get("topic"), isSerial ? 0 : null, key, value);
      producers.get(index % producers.size()).send(record, (stored, error) -> {
        if (error != null) fail(error);
        if (members.isEmpty()) arrive(index, due);
      });
      if (isSerial) awaitArrivals(1);
    }
    producers.forEach(Producer::flush);
    if (!isSerial) awaitArrivals(messages);
    double seconds = (System.nanoTime() - start) / 1e9;
    var sorted = new long[messages];
    Arrays.setAll(sorted, latencies::get);
    Arrays.sort(sorted);
    return String.format(Locale.ROOT, "{\"seconds\":%f,\"p50\":%f,\"p99\":%f,\"networkBytes\":%f}%n",
      seconds, sorted[messages / 2] / 1e6, sorted[(int) (messages * 0.99)] / 1e6, networkBytes() - bytesBefore);
  }

  private void arrive(int index, long due) {
    if (latencies.getAndSet(index, System.nanoTime() - due) != 0) fail(new Error("message " + index + " came twice"));
    arrivals.release();
  }

  private void awaitArrivals(int count) throws Exception {
    if (arrivals.tryAcquire(count, waitSecondsMax, TimeUnit.SECONDS)) return;
    throw new TimeoutException(arrivals.availablePermits() + " of " + count + " messages came");
  }

  private void awaitGroup() throws Exception {
    for (int left = 100 * waitSecondsMax; !members.stream().allMatch(member -> member.isReady); Thread.sleep(10)) {
      if (--left == 0) throw new TimeoutException("the group did not form");
    }
  }

  private double networkBytes() {
    var all = new ArrayList<Metric>();
    for (var producer : producers) all.addAll(producer.metrics().values());
    for (var member : members) all.addAll(member.consumer.metrics().values());
    return all.stream()
      .filter(one -> one.metricName().name().endsWith("-byte-total") && !one.metricName().tags().containsKey("node-id"))
      .mapToDouble(one -> (Double) one.metricValue()).sum();
  }

  private void close() throws Exception {
    isClosed = true;
    for (var member : members) member.join();
    producers.forEach(Producer::close);
  }

  private class Member extends Thread implements ConsumerRebalanceListener {
    final Consumer<byte[], byte[]> consumer;
    volatile boolean isReady;

    Member(String group) {
      var settings = commonSettings();
      settings.putAll(Map.of("group.id", group, "heartbeat.interval.ms", 1000));
      consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
      setDaemon(true);
    }

    public void run() {
      consumer.subscribe(List.of(options.get("topic")), this);
      while (!isClosed) {
        for (var record : consumer.poll(Duration.ofMillis(200))) {
          var value = ByteBuffer.wrap(record.value());
          arrive(value.getInt(), value.getLong());
        }
      }
      consumer.close();
    }

    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
      // The group starts at the end of each partition, so it must know those offsets before anything is sent.
      partitions.forEach(consumer::position);
      isReady = !partitions.isEmpty();
    }

    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
      isReady = false;
    }
  }
}
