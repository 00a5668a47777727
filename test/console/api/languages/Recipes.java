import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublisher;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.regex.Pattern;
import java.util.zip.GZIPOutputStream;

/** The manual's HTTP recipes with HttpClient, which offers an upgrade to h2c. Prints one line for each result. */
public class Recipes {
  static final HttpClient client = HttpClient.newHttpClient();
  static String api;

  static HttpRequest.Builder to(String path) {
    return HttpRequest.newBuilder(URI.create(api + path)).timeout(Duration.ofSeconds(60));
  }

  static String call(HttpRequest.Builder request) throws Exception {
    var response = client.send(request.build(), BodyHandlers.ofString());
    if (response.statusCode() >= 400) {
      System.out.println(response.statusCode() + " " + all(response.body(), "\"detail\":\"([^:]*)").get(0));
    }
    return response.body();
  }

  /** The standard library reads no JSON. */
  static List<String> all(String json, String pattern) {
    return Pattern.compile(pattern).matcher(json).results().map(match -> match.group(1)).toList();
  }

  static String number(String json, String name) {
    return all(json, "\"" + name + "\":(\\d+)").get(0);
  }

  static BodyPublisher text(String body) {
    return BodyPublishers.ofString(body);
  }

  public static void main(String[] args) throws Exception {
    api = args[0];
    System.out.println(number(call(to("/topics").POST(text("{\"name\":\"java\",\"partitions\":null}"))), "partitions"));
    var key = URLEncoder.encode("M\u00fcller", UTF_8);
    call(to("/topics/java/messages?header=a:1&header=b:2&key=" + key).POST(text("{\"price\":20}")));
    call(to("/topics/java/messages?delay=" + Duration.ofMinutes(30)).POST(text("check payment")));
    var found = call(to("/topics/java/messages?json=price=20&since=" + Instant.now().minusSeconds(3600)));
    System.out.println(all(found, "\"key\":\\{\"text\":\"([^\"]*)").get(0) + " " + all(found, "(\"name\")").size());

    var batch = call(to("/groups/java/read").POST(text("{\"topic\":\"java\",\"wait\":\"PT5S\"}")));
    call(to("/groups/java/offsets").header("Content-Type", "application/json; charset=UTF-8").PUT(text(batch)));
    System.out.println(number(call(to("/groups/java")), "committed"));

    for (var expects : List.of(true, false)) {
      // A stream makes a chunked body.
      var body = BodyPublishers.ofInputStream(() -> new ByteArrayInputStream("anna@example.com".getBytes(UTF_8)));
      call(to("/tubes/java/jobs").header("Idempotency-Key", "a").expectContinue(expects).POST(body));
    }
    var jobs = call(to("/tubes/java/reserve?wait=30s&limit=9").POST(BodyPublishers.noBody()));
    var bodies = all(jobs, "\"body\":\\{\"text\":\"([^\"]*)");
    System.out.println(bodies.size() + " " + bodies.get(0));
    call(to("/jobs/" + number(jobs, "id") + "/finish?token=" + number(jobs, "token")).POST(BodyPublishers.noBody()));

    var zipped = new ByteArrayOutputStream();
    new GZIPOutputStream(zipped).close();
    call(to("/tubes/java/jobs").header("Content-Encoding", "gzip").POST(BodyPublishers.ofByteArray(zipped.toByteArray())));
    call(to("/tubes/java/jobs").header("Content-Type", "multipart/form-data; boundary=b").POST(text("--b--")));
    call(to("/tubes/java/jobs?delay=60").POST(text("x")));
  }
}
