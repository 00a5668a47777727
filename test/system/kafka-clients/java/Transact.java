import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A producer with a transactional id: <code>Transact BROKERS ID TIMEOUT_MS</code>. It reads ["begin"], ["send", TOPIC, VALUES...], ["commit"] and
 * ["abort"], and answers {"answer":true} or {"refusal":TEXT}.
 */
public class Transact {
    public static void main(String[] args) throws Exception {
        ObjectMapper json = new ObjectMapper();
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "transactional.id", args[1], "transaction.timeout.ms", args[2]);
        KafkaProducer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, "UTF-8"));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            Map<String, Object> answer = Map.of("answer", true);
            try {
                obey(producer, json.readTree(line));
            } catch (Exception error) {
                answer = Map.of("refusal", error.toString());
            }
            System.out.println(json.writeValueAsString(answer));
        }
    }

    private static void obey(KafkaProducer<String, String> producer, JsonNode words) throws Exception {
        switch (words.get(0).asText()) {
            case "begin" -> producer.beginTransaction();
            case "commit" -> producer.commitTransaction();
            case "abort" -> producer.abortTransaction();
            default -> {
                List<Future<?>> sent = new ArrayList<>();
                for (int i = 2; i < words.size(); i++) sent.add(producer.send(new ProducerRecord<>(words.get(1).asText(), 0, null, words.get(i).asText())));
                for (Future<?> each : sent) each.get();
            }
        }
    }
}
