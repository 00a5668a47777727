// Everything that a client can see in a cluster at rest. witness.ts describes the fields.
import java.security.MessageDigest;
import java.time.Duration;
import java.util.*;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

public class Survey {
  record Message(long offset, String key, String value, List<String> headers, long time, String timeType) {}
  record Partition(long start, long end, int replicas, List<Message> messages) {}
  record Setting(String value, boolean isDefault) {}
  record Topic(String id, Map<String, Setting> settings, List<Partition> partitions) {}
  record Position(long offset, String metadata, long lag) {}

  public final Map<String, Topic> topics = new TreeMap<>();
  public final Map<String, Position> positions = new TreeMap<>();
  public final Set<String> acls = new TreeSet<>();
  public final Map<String, Map<String, Double>> quotas = new TreeMap<>();
  private final Map<TopicPartition, Partition> logs = new HashMap<>();

  static Survey of(Map<String, Object> client) throws Exception {
    var survey = new Survey();
    try (var admin = Admin.create(client)) {
      survey.readTopics(admin);
      survey.readGroups(admin);
      for (var acl : admin.describeAcls(AclBindingFilter.ANY).values().get()) survey.acls.add(acl.toString());
      admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get()
          .forEach((entity, values) -> survey.quotas.put(new TreeMap<>(entity.entries()).toString(), values));
    }
    survey.readMessages(client);
    return survey;
  }

  private void readTopics(Admin admin) throws Exception {
    for (var topic : admin.describeTopics(admin.listTopics().names().get()).allTopicNames().get().values()) {
      var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic.name());
      var settings = admin.describeConfigs(List.of(resource)).all().get().get(resource).entries().stream()
          .collect(Collectors.toMap(ConfigEntry::name, entry -> new Setting(entry.value(), entry.isDefault())));
      var partitions = new ArrayList<Partition>();
      for (var info : topic.partitions()) {
        var name = new TopicPartition(topic.name(), info.partition());
        long start = offset(admin, name, OffsetSpec.earliest()), end = offset(admin, name, OffsetSpec.latest());
        logs.put(name, new Partition(start, end, info.replicas().size(), new ArrayList<>()));
        partitions.add(logs.get(name));
      }
      topics.put(topic.name(), new Topic(topic.topicId().toString(), settings, partitions));
    }
  }

  private static long offset(Admin admin, TopicPartition name, OffsetSpec spec) throws Exception {
    return admin.listOffsets(Map.of(name, spec)).partitionResult(name).get().offset();
  }

  private void readGroups(Admin admin) throws Exception {
    for (var listing : admin.listGroups().all().get()) {
      var group = listing.groupId();
      if (listing.type().equals(Optional.of(GroupType.SHARE))) {
        admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec())).all().get().get(group)
            .forEach((name, info) -> addPosition(group, name, info.startOffset(), "share"));
      } else {
        admin.listConsumerGroupOffsets(group).all().get().get(group)
            .forEach((name, committed) -> addPosition(group, name, committed.offset(), committed.metadata()));
      }
    }
  }

  private void addPosition(String group, TopicPartition name, long offset, String metadata) {
    positions.put(group + " " + name, new Position(offset, metadata, logs.get(name).end - offset));
  }

  private void readMessages(Map<String, Object> client) throws Exception {
    var settings = Traffic.with(client, Map.of("isolation.level", "read_committed", "auto.offset.reset", "none"));
    try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.assign(logs.keySet());
      logs.forEach((name, log) -> consumer.seek(name, log.start));
      while (logs.keySet().stream().anyMatch(name -> consumer.position(name) < logs.get(name).end)) {
        for (var record : consumer.poll(Duration.ofMillis(200))) {
          var headers = new ArrayList<String>();
          for (var header : record.headers()) headers.addAll(Arrays.asList(header.key(), text(header.value())));
          logs.get(new TopicPartition(record.topic(), record.partition())).messages.add(new Message(record.offset(),
              text(record.key()), text(record.value()), headers, record.timestamp(), record.timestampType().name));
        }
      }
    }
  }

  private static String text(byte[] bytes) throws Exception {
    if (bytes == null) return null;
    if (bytes.length < 32) return new String(bytes, "ISO-8859-1");
    return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(bytes));
  }
}
