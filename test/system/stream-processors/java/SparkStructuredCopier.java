// Copies the topic `numbers` to `copies` with Spark's structured streaming. Its argument is a properties file with
// Spark's configuration, `spark.copier.brokers`, and the client's properties behind the prefix `kafka.`.
import java.io.FileReader;
import java.util.HashMap;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

public class SparkStructuredCopier {
  public static void main(String[] args) throws Exception {
    try (var file = new FileReader(args[0])) {
      System.getProperties().load(file);
    }
    var client = new HashMap<String, String>();
    client.put("kafka.bootstrap.servers", System.getProperty("spark.copier.brokers"));
    for (var name : System.getProperties().stringPropertyNames()) {
      if (name.startsWith("kafka.")) client.put(name, System.getProperty(name));
    }
    var query = SparkSession.builder().getOrCreate()
        .readStream()
        .format("kafka")
        .options(client)
        .option("subscribe", "numbers")
        .option("startingOffsets", "earliest")
        .load()
        .select("value")
        .writeStream()
        .format("kafka")
        .options(client)
        .option("topic", "copies")
        .option("checkpointLocation", "checkpoint")
        .trigger(Trigger.ProcessingTime(500))
        .start();
    query.processAllAvailable();
    System.out.println("waiting for messages");
    query.awaitTermination();
  }
}
