// Copies the topic `numbers` to `copies` with Spark's structured streaming. Its argument is a properties file with
// Spark's configuration and `spark.copier.brokers`.
import java.io.FileReader;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

public class SparkStructuredCopier {
  public static void main(String[] args) throws Exception {
    try (var file = new FileReader(args[0])) {
      System.getProperties().load(file);
    }
    var brokers = System.getProperty("spark.copier.brokers");
    var query = SparkSession.builder().getOrCreate()
        .readStream()
        .format("kafka")
        .option("kafka.bootstrap.servers", brokers)
        .option("subscribe", "numbers")
        .option("startingOffsets", "earliest")
        .load()
        .select("value")
        .writeStream()
        .format("kafka")
        .option("kafka.bootstrap.servers", brokers)
        .option("topic", "copies")
        .option("checkpointLocation", "checkpoint")
        .trigger(Trigger.ProcessingTime(500))
        .start();
    query.processAllAvailable();
    System.out.println("waiting for messages");
    query.awaitTermination();
  }
}
