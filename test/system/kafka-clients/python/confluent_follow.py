"""A consumer of committed messages: PROGRAM BROKERS GROUP TOPICS... See ../differential/consumers.ts."""
import signal
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition

brokers, group, *topics = sys.argv[1:]
# librdkafka's statistics have each partition's leader, position and fetch state. SIGUSR1 asks for the next ones.
wishes = []
signal.signal(signal.SIGUSR1, lambda *_: wishes.append(True))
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
    "statistics.interval.ms": 2000,
    "stats_cb": lambda text: wishes and wishes.pop() and print(text, flush=True),
})
consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING) for topic in topics])
while True:
    message = consumer.poll(1)
    if message is None:
        continue
    if message.error() is None:
        print("message", message.topic(), message.offset(), flush=True)
    elif message.error().code() == KafkaError._PARTITION_EOF:
        print("end", message.topic(), message.offset(), flush=True)
    else:
        print(message.error(), file=sys.stderr, flush=True)
