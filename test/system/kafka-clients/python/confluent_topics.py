"""How confluent-kafka (librdkafka) finds topics: all of them, by a pattern, and with its AdminClient.

    python confluent_topics.py BROKER TOPIC   TOPIC is there and is empty; others whose names begin with it are made and deleted
"""
import sys
import time

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

broker, topic = sys.argv[1:]
within_s = 30
admin = AdminClient({"bootstrap.servers": broker})


def send(name, value):
    producer = Producer({"bootstrap.servers": broker})
    producer.produce(name, value)
    assert producer.flush(within_s) == 0, f"{value} was not acknowledged"


def receive(consumer, wanted):
    """Reads until all these values have come."""
    missing, end = set(wanted), time.monotonic() + within_s
    while missing and time.monotonic() < end:
        record = consumer.poll(0.1)
        if record is not None and record.error() is None:
            missing.discard(record.value().decode())
    assert not missing, f"{missing} did not come"


assert topic in admin.list_topics(timeout=within_s).topics, "all topics"
assert list(admin.list_topics(topic, timeout=within_s).topics) == [topic], "one topic"

second, third = f"{topic}-second", f"{topic}-third"
for future in admin.create_topics([NewTopic(second, 2, 1, config={"retention.ms": "86400000"})]).values():
    future.result(within_s)
resource = ConfigResource(ConfigResource.Type.TOPIC, second)
assert admin.describe_configs([resource])[resource].result(within_s)["retention.ms"].value == "86400000"

send(topic, "one")
send(second, "two")
consumer = Consumer({"bootstrap.servers": broker, "group.id": f"{topic}-pattern", "auto.offset.reset": "earliest",
                     "topic.metadata.refresh.interval.ms": 500})
consumer.subscribe([f"^{topic}.*"])
receive(consumer, ["one", "two"])
admin.create_topics([NewTopic(third, 1, 1)])[third].result(within_s)
send(third, "three")
receive(consumer, ["three"])
assert f"{topic}-pattern" in [group.group_id for group in admin.list_consumer_groups().result(within_s).valid]
consumer.close()

for future in admin.delete_topics([second, third]).values():
    future.result(within_s)
assert not {second, third} & set(admin.list_topics(timeout=within_s).topics), "deleted"
