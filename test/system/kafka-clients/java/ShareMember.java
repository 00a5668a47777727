import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.utils.Utils;

/** A member of a share group. It works on all records of a poll at once; see ../share/history.ts. */
class ShareMember extends Host.Member {
    private static final long RENEWAL_INTERVAL_MS = 500;
    private static final long IDLE_MS = 200;
    private static final int POLL_RECORDS = 5;

    private record Task(String id, long endsAt, String outcome) {}

    private final String mode;
    /** The running tasks. A poll returns a renewed record again, with the same delivery count. */
    private final Map<String, Task> tasks = new HashMap<>();

    ShareMember(String mode) {
        this.mode = mode;
        if (!mode.equals("implicit")) config.put("share.acknowledgement.mode", "explicit");
        if (mode.equals("limited") || mode.equals("renewing")) config.put("max.poll.records", POLL_RECORDS);
    }

    @Override
    void consume(String topic) {
        try (var consumer = new KafkaShareConsumer<String, String>(config)) {
            consumer.subscribe(List.of(topic.split(",")));
            while (!isClosing) {
                // A waiting poll spins while the coordinator is away, and 50 of them would starve the brokers.
                var records = consumer.poll(Duration.ZERO);
                if (records.isEmpty()) Utils.sleep(IDLE_MS);
                for (var record : records) tasks.computeIfAbsent(delivery(record), absent -> start(record));
                var started = List.copyOf(tasks.values());
                for (var record : records) {
                    var type = work(delivery(record));
                    if (!mode.equals("implicit")) consumer.acknowledge(record, type);
                }
                if (mode.equals("confirming") && !records.isEmpty()) confirm(consumer, started);
            }
        }
    }

    private static String delivery(ConsumerRecord<String, String> record) {
        return record.topic() + " " + record.partition() + " " + record.offset() + " " + record.deliveryCount();
    }

    private Task start(ConsumerRecord<String, String> record) {
        String[] words = record.value().split(" ");
        String id = record.key() + " " + words[0];
        int count = record.deliveryCount().orElseThrow();
        report("start " + id + " " + count);
        String outcome = count <= Integer.parseInt(words[2]) ? "release" : words[3];
        return new Task(id, System.currentTimeMillis() + Long.parseLong(words[1]), outcome);
    }

    private AcknowledgeType work(String delivery) {
        Task task = tasks.get(delivery);
        long leftMs = Math.max(0, task.endsAt - System.currentTimeMillis());
        if (mode.equals("renewing") && leftMs > RENEWAL_INTERVAL_MS) {
            Utils.sleep(RENEWAL_INTERVAL_MS);
            return AcknowledgeType.RENEW;
        }
        Utils.sleep(leftMs);
        tasks.remove(delivery);
        report(task.outcome + " " + task.id);
        return AcknowledgeType.valueOf(task.outcome.toUpperCase(Locale.ROOT));
    }

    private void confirm(KafkaShareConsumer<String, String> consumer, List<Task> ended) {
        var errors = consumer.commitSync().values();
        if (errors.isEmpty() || errors.stream().anyMatch(Optional::isPresent)) return;
        for (Task task : ended) {
            if (!task.outcome.equals("release")) report("confirmed " + task.id);
        }
    }
}
