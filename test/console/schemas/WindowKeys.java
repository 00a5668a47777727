import java.util.HexFormat;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.kstream.SessionWindowedSerializer;
import org.apache.kafka.streams.kstream.TimeWindowedSerializer;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.kstream.internals.SessionWindow;
import org.apache.kafka.streams.state.internals.WindowKeySchema;

/** Prints a key as Kafka Streams writes it for a time window, its changelog and a session. All are in hexadecimal. */
public class WindowKeys {
    public static void main(String[] keys) {
        var hex = HexFormat.of();
        var inner = new ByteArraySerializer();
        long start = 1_767_225_600_000L;
        for (String text : keys) {
            var key = new Windowed<>(hex.parseHex(text), new SessionWindow(start, start + 60_000));
            System.out.println(hex.formatHex(new TimeWindowedSerializer<>(inner).serialize("topic", key)));
            System.out.println(hex.formatHex(WindowKeySchema.toStoreKeyBinary(Bytes.wrap(key.key()), start, 7).get()));
            System.out.println(hex.formatHex(new SessionWindowedSerializer<>(inner).serialize("topic", key)));
        }
    }
}
