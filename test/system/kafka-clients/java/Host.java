import java.io.BufferedReader;
import java.io.FileReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Opens and closes consumers, each on its own thread: <code>Host PROPERTIES_FILE</code>. See ../groups/host.ts. */
public class Host {
    abstract static class Member extends Thread {
        final Properties config = new Properties();
        volatile boolean isClosing;

        /** Returns after the consumer has closed. */
        abstract void consume(String topic);

        @Override
        public void run() {
            consume((String) config.remove("topic"));
            report("closed");
        }

        void report(String event) {
            System.out.print(System.currentTimeMillis() + " " + getName() + " " + event + "\n");
        }
    }

    public static void main(String[] args) throws IOException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        Properties common = new Properties();
        common.load(new FileReader(args[0]));
        common.put("key.deserializer", StringDeserializer.class);
        common.put("value.deserializer", StringDeserializer.class);
        Map<String, Member> members = new HashMap<>();
        new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split(" ")).forEach(words -> {
            if (words[0].equals("open")) members.put(words[1], open(words[1], words[2], settings(common, words)));
            else members.remove(words[1]).isClosing = true;
        });
        System.exit(0);
    }

    private static Properties settings(Properties common, String[] words) {
        Properties all = (Properties) common.clone();
        for (int i = 3; i < words.length; i++) all.put(words[i].split("=")[0], words[i].split("=")[1]);
        return all;
    }

    private static Member open(String name, String mode, Properties settings) {
        boolean copies = settings.containsKey("transactional.id");
        Member member = switch (mode) {
            case "classic", "consumer" -> copies ? new CopyingMember(mode) : new GroupMember(mode);
            default -> new ShareMember(mode);
        };
        member.config.putAll(settings);
        member.config.put("client.id", name);
        member.setName(name);
        member.start();
        return member;
    }
}
