// Copies the topic `numbers` to `copies` with Spark's DStream source. Its argument is a properties file with Spark's
// configuration and `spark.copier.brokers`.
import java.io.FileReader;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.spark.SparkConf;
import org.apache.spark.streaming.Durations;
import org.apache.spark.streaming.api.java.JavaStreamingContext;
import org.apache.spark.streaming.kafka010.CanCommitOffsets;
import org.apache.spark.streaming.kafka010.ConsumerStrategies;
import org.apache.spark.streaming.kafka010.HasOffsetRanges;
import org.apache.spark.streaming.kafka010.KafkaUtils;
import org.apache.spark.streaming.kafka010.LocationStrategies;

public class SparkDStreamCopier {
  public static void main(String[] args) throws Exception {
    try (var file = new FileReader(args[0])) {
      System.getProperties().load(file);
    }
    var brokers = System.getProperty("spark.copier.brokers");
    var text = new StringSerializer();
    var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", brokers), text, text);
    var consumerSettings = Map.<String, Object>of(
        "bootstrap.servers", brokers,
        "group.id", "copier",
        "session.timeout.ms", 10_000,
        "auto.offset.reset", "earliest",
        "enable.auto.commit", false,
        "key.deserializer", StringDeserializer.class,
        "value.deserializer", StringDeserializer.class);

    var context = new JavaStreamingContext(new SparkConf(), Durations.seconds(1));
    var stream = KafkaUtils.createDirectStream(
        context,
        LocationStrategies.PreferConsistent(),
        ConsumerStrategies.<String, String>Subscribe(List.of("numbers"), consumerSettings));
    stream.foreachRDD(batch -> {
      var values = batch.map(message -> message.value()).collect();
      for (var value : values) producer.send(new ProducerRecord<>("copies", value)).get();
      ((CanCommitOffsets) stream.inputDStream()).commitAsync(((HasOffsetRanges) batch.rdd()).offsetRanges());
      if (values.isEmpty() && batch.getNumPartitions() > 0) System.out.println("waiting for messages");
    });
    context.start();
    context.awaitTermination();
  }
}
