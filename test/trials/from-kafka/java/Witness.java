// Uses and inspects Kafka and RingMQ with Kafka's own client, so that no code of RingMQ judges a move. Each line of its
// input is a command in JSON, whose result it writes to a file. Any failure ends the process.
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.File;
import java.io.InputStreamReader;
import java.util.Map;

public class Witness {
  record Command(String verb, Map<String, Object> client, String resultFile) {}

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    var json = new ObjectMapper();
    var input = new BufferedReader(new InputStreamReader(System.in));
    Traffic traffic = null;
    for (String line; (line = input.readLine()) != null; ) {
      var command = json.readValue(line, Command.class);
      Object result = null;
      switch (command.verb) {
        case "start" -> traffic = new Traffic(command.client);
        case "progress" -> traffic.awaitProgress();
        case "stop" -> traffic.stop();
        case "share" -> Traffic.share(command.client);
        case "survey" -> result = Survey.of(command.client);
        default -> throw new IllegalArgumentException(command.verb);
      }
      json.writeValue(new File(command.resultFile), result);
      System.err.println("wrote " + command.resultFile);
    }
  }
}
