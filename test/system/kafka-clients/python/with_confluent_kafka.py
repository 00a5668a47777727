"""confluent-kafka (librdkafka) on behalf of the client tests; see lines.py."""
import json
import os

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

import lines

SECURITY = json.loads(os.environ.get("LIBRDKAFKA_SETTINGS", "{}"))


def stop_at_failed_login(error):
    """librdkafka reports a rejected login only to this callback, and goes on trying."""
    if error.code() == KafkaError._AUTHENTICATION:
        lines.fail(error)


def produce(broker, topic, codec, idempotent):
    producer = Producer({"bootstrap.servers": broker, "compression.type": codec, "enable.idempotence": idempotent,
                         "batch.num.messages": 100, "linger.ms": 20, "error_cb": stop_at_failed_login, **SECURITY})

    def delivered(error, _):
        if error is not None:
            raise KafkaException(error)

    for key, value, headers in lines.samples():
        producer.produce(topic, value, key, 0, headers=headers, on_delivery=delivered)
    if producer.flush(60) > 0:
        raise RuntimeError("not all records were acknowledged")


def consume(broker, topic, count, isolation):
    consumer = Consumer({"bootstrap.servers": broker, "group.id": "unused", "enable.auto.commit": False, "isolation.level": isolation})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    for _ in range(count):
        record = checked(consumer.poll(60))
        lines.print_sample(record.key(), record.value(), record.headers())
    consumer.close()


def member(broker, topic, group):
    stop = lines.stop_at_end_of_input()

    def committed(error, places):
        for place in places if error is None else []:
            if place.error is None and place.offset >= 0:
                lines.print_committed(place.partition, place.offset)

    reset = os.environ.get("CLIENT_RESET", "earliest").replace("none", "error")
    consumer = Consumer({"bootstrap.servers": broker, "group.id": group, "auto.offset.reset": reset, "session.timeout.ms": 10000,
                         "heartbeat.interval.ms": 500, "auto.commit.interval.ms": 100, "fetch.wait.max.ms": 200, "on_commit": committed,
                         "isolation.level": os.environ.get("CLIENT_ISOLATION", "read_committed"), **SECURITY})
    consumer.subscribe([topic], on_assign=lambda _, assigned: lines.print_assigned(each.partition for each in assigned),
                       on_revoke=lambda _, revoked: lines.print_assigned([]))
    while not stop.is_set():
        record = consumer.poll(0.1)
        if record is not None:
            checked(record)
            lines.print_received(record.partition(), record.offset())
    consumer.close()


class Transactions:
    def __init__(self, broker, id, timeout_ms):
        self.producer = Producer({"bootstrap.servers": broker, "transactional.id": id, "transaction.timeout.ms": timeout_ms})
        self.producer.init_transactions()
        self.begin, self.commit, self.abort = self.producer.begin_transaction, self.producer.commit_transaction, self.producer.abort_transaction

    def send(self, topic, *values):
        errors = []
        for value in values:
            self.producer.produce(topic, value, partition=0, on_delivery=lambda error, _: errors.append(error))
        self.producer.flush()
        for error in errors:
            if error is not None:
                raise KafkaException(error)


def chain(broker, source, target, group, id):
    producer = Transactions(broker, id, lines.CHAIN_TIMEOUT_MS).producer
    consumer = Consumer({"bootstrap.servers": broker, "group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest",
                         "isolation.level": "read_committed", "session.timeout.ms": 10000, "heartbeat.interval.ms": 500})
    consumer.subscribe([source])
    while True:
        records = [checked(record) for record in consumer.consume(lines.CHAIN_RECORDS, 0.2)]
        ends = {record.partition(): record.offset() + 1 for record in records}
        member = consumer.consumer_group_metadata()
        for aborts in lines.attempts() if records else []:
            producer.begin_transaction()
            for record in records:
                producer.produce(target, record.value(), partition=record.partition())
            if aborts:
                producer.abort_transaction()
            else:
                producer.send_offsets_to_transaction([TopicPartition(source, partition, end) for partition, end in ends.items()], member)
                producer.commit_transaction()


def checked(record):
    if record is None:
        raise RuntimeError("no record within a minute")
    if record.error() is not None:
        raise KafkaException(record.error())
    return record


lines.main(produce, consume, member, Transactions, chain)
