import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;

/** Runs each line of its input, a class and its arguments separated by tabs, and then prints its own argument. */
public class WarmTools {
  public static void main(String[] args) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split("\t");
      Object arguments = Arrays.copyOfRange(words, 1, words.length);
      Class.forName(words[0]).getMethod("main", String[].class).invoke(null, arguments);
      System.out.println(args[0]);
    }
  }
}
