"""A consumer of committed messages: PROGRAM BROKERS GROUP TOPICS... See ../differential/consumers.ts."""
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition

brokers, group, *topics = sys.argv[1:]
consumer = Consumer({
    "bootstrap.servers": brokers,
    "group.id": group,
    "isolation.level": "read_committed",
    "auto.offset.reset": "earliest",
    "auto.commit.interval.ms": 500,
    "fetch.wait.max.ms": 1000,
    "enable.partition.eof": True,
    "reconnect.backoff.max.ms": 1000,
    "topic.metadata.refresh.interval.ms": 5000,
})
consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING) for topic in topics])
while True:
    message = consumer.poll()
    if message.error() is None:
        print("message", message.topic(), message.offset(), flush=True)
    elif message.error().code() == KafkaError._PARTITION_EOF:
        print("end", message.topic(), message.offset(), flush=True)
    else:
        print(message.error(), file=sys.stderr, flush=True)
