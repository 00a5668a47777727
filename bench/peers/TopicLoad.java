import java.io.*;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.concurrent.locks.LockSupport;
import java.util.zip.CRC32C;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/**
 * The producers and the consumer groups of one topic, which stay connected between calls from WarmTools. The arguments
 * are "open NAME KEY=VALUE...", "send NAME MESSAGES", "read NAME PASSES", "await NAME" or "close NAME". topic-load.ts
 * describes the keys. "send" and "read" start a run. "await" prints its figures, or nothing if it does not end soon.
 */
public class TopicLoad {
  private static final Map<String, TopicLoad> loads = new HashMap<>();
  private static final int waitSecondsMax = 120;
  private static final byte[][] events = jsonEvents(1 << 14);

  private final Map<String, String> options = new HashMap<>();
  private final List<Producer<byte[], byte[]>> producers = new ArrayList<>();
  private final List<Member> members = new ArrayList<>();
  private final SplittableRandom random = new SplittableRandom(1);
  private final Semaphore arrivals = new Semaphore(0);
  private final BlockingQueue<String> results = new LinkedBlockingQueue<>();
  /** For each message of the run, the nanoseconds from when it was due, so that a stalled sender hides nothing. */
  private volatile AtomicLongArray latencies;
  private volatile boolean isClosed;
  private final AtomicInteger arrivedEvents = new AtomicInteger();
  /** The sums of the checksums of all values, since the clients were opened. */
  private final LongAdder sentSum = new LongAdder(), receivedSum = new LongAdder();
  private final boolean isJson;
  private long sentCount;
  private Consumer<byte[], byte[]> reader;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    var load = loads.get(args[1]);
    switch (args[0]) {
      case "open" -> loads.put(args[1], new TopicLoad(args[1], Arrays.copyOfRange(args, 2, args.length)));
      case "send" -> load.start(() -> load.send(Integer.parseInt(args[2])));
      case "read" -> load.start(() -> load.read(Integer.parseInt(args[2])));
      case "await" -> load.printResult();
      case "close" -> loads.remove(args[1]).close();
      default -> throw new IllegalArgumentException(args[0]);
    }
  }

  private static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }

  private static byte[][] jsonEvents(int count) {
    var random = new Random(1);
    String[] types = {"page_view", "add_to_cart", "checkout", "search", "login"};
    String[] countries = {"DE", "US", "BR", "IN", "JP"};
    var all = new byte[count][];
    for (int i = 0; i < count; i++) {
      var text = "{'id':'" + Long.toHexString(random.nextLong()) + "','type':'" + types[random.nextInt(5)]
        + "','user':" + random.nextInt(1_000_000) + ",'time':" + (1_790_000_000_000L + 7 * i)
        + ",'country':'" + countries[random.nextInt(5)] + "','path':'/products/" + random.nextInt(5000) + "'";
      if (random.nextBoolean()) {
        text += ",'price':" + random.nextInt(9999) / 100.0 + ",'currency':'EUR','campaign':'winter-sale'";
      }
      all[i] = (text + "}").replace('\'', '"').getBytes();
    }
    return all;
  }

  private static long checksum(byte[] value) {
    var crc = new CRC32C();
    crc.update(value);
    return crc.getValue();
  }

  private TopicLoad(String name, String[] pairs) throws IOException {
    for (var pair : pairs) options.put(pair.split("=")[0], pair.split("=")[1]);
    isJson = Boolean.parseBoolean(options.get("isJson"));
    var settings = commonSettings();
    settings.put("acks", "all");
    for (var key : ProducerConfig.configNames()) if (options.containsKey(key)) settings.put(key, options.get(key));
    while (producers.size() < number("producers")) {
      producers.add(new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer()));
    }
    for (int group = 0; group < number("groups"); group++) {
      for (int i = 0; i < number("consumers"); i++) members.add(new Member(name + "-" + group));
    }
    members.forEach(Thread::start);
  }

  private int number(String key) {
    return Integer.parseInt(options.get(key));
  }

  private Properties commonSettings() throws IOException {
    var settings = new Properties();
    if (options.containsKey("propertiesFile")) {
      try (var file = new FileReader(options.get("propertiesFile"))) {
        settings.load(file);
      }
    }
    settings.putAll(Map.of("bootstrap.servers", options.get("brokers"), "enable.metrics.push", false));
    return settings;
  }

  private void start(Callable<String> run) {
    new Thread(() -> {
      try {
        results.add(run.call());
      } catch (Exception error) {
        fail(error);
      }
    }).start();
  }

  private void printResult() throws Exception {
    System.out.print(Objects.toString(results.poll(100, TimeUnit.MILLISECONDS), ""));
  }

  private String send(int messages) throws Exception {
    awaitGroup();
    int perSecond = number("perSecond"), users = number("users");
    int copies = members.isEmpty() ? 1 : number("groups");
    // At a high rate, a pause before each message would take much CPU from the brokers.
    long pauseNanosMin = perSecond > 1000 ? 1_000_000 : 0;
    boolean hasKeys = Boolean.parseBoolean(options.get("hasKeys"));
    boolean isSerial = Boolean.parseBoolean(options.get("isSerial"));
    var bytes = new byte[number("valueBytes")];
    random.nextBytes(bytes);
    latencies = new AtomicLongArray(messages * copies);
    arrivedEvents.set(0);
    double bytesBefore = networkBytes();
    long start = System.nanoTime(), startMs = System.currentTimeMillis();
    for (int i = 0; i < messages; i++, sentCount++) {
      int index = i;
      long due = perSecond == 0 ? System.nanoTime() : start + index * 1_000_000_000L / perSecond;
      for (long left; (left = due - System.nanoTime()) > 0;) LockSupport.parkNanos(Math.max(left, pauseNanosMin));
      var value = isJson
        ? events[(int) (sentCount % events.length)]
        : ByteBuffer.wrap(bytes).putInt(index).putLong(due).array();
      sentSum.add(checksum(value));
      var key = users > 0
        ? ("user-" + random.nextInt(users)).getBytes()
        : hasKeys ? ByteBuffer.allocate(8).putLong(random.nextLong()).array() : null;
      long dueMs = startMs + (due - start) / 1_000_000;
      var record = new ProducerRecord<>(options.get("topic"), isSerial ? 0 : null, dueMs, key, value);
      producers.get(index % producers.size()).send(record, (stored, error) -> {
        if (error != null) fail(error);
        if (members.isEmpty()) arrive(index, due);
      });
      if (isSerial) awaitArrivals(copies);
    }
    producers.forEach(Producer::flush);
    if (!isSerial) awaitArrivals(messages * copies);
    double seconds = (System.nanoTime() - start) / 1e9;
    if (!members.isEmpty() && receivedSum.sum() != copies * sentSum.sum()) {
      throw new IllegalStateException("other values came than were sent");
    }
    var sorted = new long[latencies.length()];
    Arrays.setAll(sorted, latencies::get);
    Arrays.sort(sorted);
    return String.format(Locale.ROOT, "{\"seconds\":%f,\"p50\":%f,\"p99\":%f,\"networkBytes\":%f}%n",
      seconds, sorted[sorted.length / 2] / 1e6, sorted[(int) (sorted.length * 0.99)] / 1e6,
      networkBytes() - bytesBefore);
  }

  private String read(int passes) throws Exception {
    if (reader == null) {
      var settings = commonSettings();
      // A pass must wait for the previous one's last fetch, which finds nothing.
      settings.putAll(Map.of("fetch.max.wait.ms", 20, "auto.offset.reset", "earliest"));
      reader = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
      var partitions = reader.partitionsFor(options.get("topic"));
      reader.assign(partitions.stream().map(one -> new TopicPartition(one.topic(), one.partition())).toList());
    }
    long start = System.nanoTime();
    for (int pass = 0; pass < passes; pass++) {
      for (var partition : reader.assignment()) reader.seek(partition, 0);
      long count = 0, sum = 0, endMs = System.currentTimeMillis() + 1000 * waitSecondsMax;
      while (count < sentCount && System.currentTimeMillis() < endMs) {
        for (var record : reader.poll(Duration.ofSeconds(1))) {
          count++;
          sum += checksum(record.value());
        }
      }
      if (count != sentCount) throw new IllegalStateException(count + " of " + sentCount + " messages were read");
      if (sum != sentSum.sum()) throw new IllegalStateException("other values were read than were sent");
    }
    return "{\"seconds\":" + (System.nanoTime() - start) / 1e9 + "}\n";
  }

  private void receive(ConsumerRecord<byte[], byte[]> record) {
    receivedSum.add(checksum(record.value()));
    if (isJson) {
      // An event carries neither its index nor its due time, because those would change how well it compresses.
      long ageMs = System.currentTimeMillis() - record.timestamp();
      arrive(arrivedEvents.getAndIncrement(), System.nanoTime() - 1_000_000 * ageMs);
    } else {
      var value = ByteBuffer.wrap(record.value());
      arrive(value.getInt(), value.getLong());
    }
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
    if (reader != null) reader.close();
    producers.forEach(Producer::close);
  }

  private class Member extends Thread implements ConsumerRebalanceListener {
    final Consumer<byte[], byte[]> consumer;
    volatile boolean isReady;

    Member(String group) throws IOException {
      var settings = commonSettings();
      settings.putAll(Map.of("group.id", group, "heartbeat.interval.ms", 1000));
      consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
      setDaemon(true);
    }

    public void run() {
      consumer.subscribe(List.of(options.get("topic")), this);
      while (!isClosed) consumer.poll(Duration.ofMillis(200)).forEach(TopicLoad.this::receive);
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
