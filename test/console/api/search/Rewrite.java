// Writes the JSON of its standard input again, with the library that its argument names.
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.gson.Gson;
import java.nio.charset.StandardCharsets;

public class Rewrite {
  public static void main(String[] args) throws Exception {
    ObjectMapper jackson = new ObjectMapper();
    Object value = jackson.readValue(System.in, Object.class);
    boolean isGson = args[0].equals("gson");
    System.out.write(isGson ? new Gson().toJson(value).getBytes(StandardCharsets.UTF_8) : jackson.writeValueAsBytes(value));
    System.out.flush();
  }
}
