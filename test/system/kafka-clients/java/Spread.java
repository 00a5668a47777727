import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Spread BROKER TOPIC PARTITIONS: producers with default settings that write to all partitions, round after round. Each
 * line of input gives their number, the size of their values and the rounds in flight. At its end, each prints its id
 * and its rounds.
 */
public class Spread {
  static volatile int roundsInFlight;
  static volatile int valueBytes;
  static volatile boolean isStopped;

  public static void main(String[] args) {
    Scanner input = new Scanner(System.in);
    for (int started = 0; input.hasNextInt();) {
      int count = input.nextInt();
      valueBytes = input.nextInt();
      roundsInFlight = input.nextInt();
      while (started < count) {
        int id = started++;
        new Thread(() -> produce(args[0], args[1], Integer.parseInt(args[2]), id)).start();
      }
    }
    isStopped = true;
  }

  static void produce(String broker, String topic, int partitions, int id) {
    Map<String, Object> settings = Map.of("bootstrap.servers", broker);
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      List<Future<?>> sent = new ArrayList<>();
      int round = 0;
      for (; !isStopped; round++) {
        String value = id + " " + round + " " + ".".repeat(valueBytes);
        for (int i = 0; i < partitions; i++) sent.add(producer.send(new ProducerRecord<>(topic, i, null, value)));
        while (sent.size() >= roundsInFlight * partitions) sent.remove(0).get();
      }
      for (Future<?> one : sent) one.get();
      System.out.println("rounds " + id + " " + round);
    } catch (Exception error) {
      error.printStackTrace();
      System.exit(1);
    }
  }
}
