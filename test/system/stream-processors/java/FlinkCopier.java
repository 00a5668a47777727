// Copies the topic `numbers` to `copies` exactly once in a local Flink, from its newest checkpoint if there is one.
// Its argument is a properties file with Flink's configuration, `copier.brokers` and `copier.naming`.
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Optional;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.StateRecoveryOptions;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.ParameterTool;

public class FlinkCopier {
  public static void main(String[] args) throws Exception {
    var settings = ParameterTool.fromPropertiesFile(args[0]);
    var configuration = settings.getConfiguration();
    newestCheckpoint(Path.of(URI.create(settings.get("execution.checkpointing.dir"))))
        .ifPresent(path -> configuration.set(StateRecoveryOptions.SAVEPOINT_PATH, path.toUri().toString()));

    // Without a checkpoint the source starts at the earliest offsets, so a failed restore would repeat every message.
    var source = KafkaSource.<String>builder()
        .setBootstrapServers(settings.get("copier.brokers"))
        .setTopics("numbers")
        .setGroupId("copier")
        .setValueOnlyDeserializer(new SimpleStringSchema())
        .build();
    var sink = KafkaSink.<String>builder()
        .setBootstrapServers(settings.get("copier.brokers"))
        .setRecordSerializer(KafkaRecordSerializationSchema.builder()
            .setTopic("copies")
            .setValueSerializationSchema(new SimpleStringSchema())
            .build())
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix("copier")
        .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(settings.get("copier.naming")))
        .build();

    var environment = StreamExecutionEnvironment.createLocalEnvironment(configuration);
    environment.fromSource(source, WatermarkStrategy.noWatermarks(), "numbers").uid("source").sinkTo(sink).uid("sink");
    environment.execute("copier");
  }

  /** A complete checkpoint has the file JOB/chk-NUMBER/_metadata. A restored job continues the numbers. */
  private static Optional<Path> newestCheckpoint(Path folder) throws IOException {
    try (var files = Files.walk(Files.createDirectories(folder))) {
      return files.filter(file -> file.endsWith("_metadata"))
          .map(Path::getParent)
          .max(Comparator.comparingLong(path -> Long.parseLong(path.getFileName().toString().replace("chk-", ""))));
    }
  }
}
