import java.io.*;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;
import org.apache.kafka.common.utils.Exit;

/** Runs Kafka's tools in one JVM. Each line of input has a class and its arguments, and a line ends each output. */
public class Tools {
  public static void main(String[] none) throws Exception {
    Exit.setExitProcedure((code, message) -> {});
    System.setErr(System.out);
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null;) {
      String[] words = line.split("\t");
      try {
        Class.forName(words[0]).getMethod("main", String[].class)
          .invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
      } catch (InvocationTargetException failure) {
        System.out.println(failure.getCause());
      }
      System.out.println("\n(end)");
    }
    System.exit(0);
  }
}
