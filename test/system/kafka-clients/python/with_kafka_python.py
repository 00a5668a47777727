"""kafka-python on behalf of the client tests; see lines.py."""
import signal

from kafka import ConsumerRebalanceListener, KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.errors import KafkaConnectionError
from kafka.net.sasl.oauth import AbstractTokenProvider

import lines

STUCK_S = 20


class Token(AbstractTokenProvider):
    def token(self):
        return lines.LOGIN["token"]


def security():
    if (login := lines.LOGIN) is None:
        return {}
    return {"ssl_cafile": login["caFile"], "ssl_certfile": login.get("certFile"), "ssl_keyfile": login.get("keyFile"),
            **lines.sasl_settings(Token())}


def produce(broker, topic, codec, idempotent):
    producer = KafkaProducer(bootstrap_servers=broker, acks="all", compression_type=None if codec == "none" else codec,
                             enable_idempotence=idempotent, linger_ms=20, batch_size=4096, **security())
    pending = [producer.send(topic, value, key, headers, 0) for key, value, headers in lines.samples()]
    for future in pending:
        future.get(30)
    producer.close()


def consume(broker, topic, count, isolation):
    consumer = KafkaConsumer(bootstrap_servers=broker, auto_offset_reset="earliest", consumer_timeout_ms=60000, isolation_level=isolation)
    consumer.assign([TopicPartition(topic, 0)])
    for _, record in zip(range(count), consumer):
        lines.print_sample(record.key, record.value, record.headers)
    consumer.close()


def member(broker, topic, group):
    stop = lines.stop_at_end_of_input()

    def committed(offsets, answer):
        if not isinstance(answer, Exception):
            for place, data in offsets.items():
                lines.print_committed(place.partition, data.offset)

    consumer = KafkaConsumer(bootstrap_servers=broker, group_id=group, auto_offset_reset="earliest", session_timeout_ms=10000,
                             heartbeat_interval_ms=500, auto_commit_interval_ms=100, default_offset_commit_callback=committed, fetch_max_wait_ms=200,
                             **security())

    class Listener(ConsumerRebalanceListener):
        def on_partitions_revoked(self, revoked):
            pass

        def on_partitions_assigned(self, assigned):
            lines.print_assigned(each.partition for each in consumer.assignment())

    consumer.subscribe([topic], listener=Listener())
    while not stop.is_set():
        try:
            polled = consumer.poll(100)
        except KafkaConnectionError:
            continue  # no broker could be reached: the next poll tries again
        for records in polled.values():
            for record in records:
                lines.print_received(record.partition, record.offset)
    consumer.close()


class Transactions:
    def __init__(self, broker, id, timeout_ms):
        self.producer = KafkaProducer(bootstrap_servers=broker, transactional_id=id, transaction_timeout_ms=timeout_ms)
        self.producer.init_transactions()
        self.begin, self.commit, self.abort = self.producer.begin_transaction, self.producer.commit_transaction, self.producer.abort_transaction

    def send(self, topic, *values):
        for future in [self.producer.send(topic, value.encode(), partition=0) for value in values]:
            future.get(60)


def chain(broker, source, target, group, id):
    # Its producer forgets a request, and waits for ever, when its coordinator refuses the connection.
    signal.alarm(STUCK_S)
    producer = Transactions(broker, id, lines.CHAIN_TIMEOUT_MS).producer
    consumer = KafkaConsumer(source, bootstrap_servers=broker, group_id=group, enable_auto_commit=False, auto_offset_reset="earliest",
                             isolation_level="read_committed", session_timeout_ms=10000, heartbeat_interval_ms=500)
    while True:
        signal.alarm(STUCK_S)
        polled = consumer.poll(200, lines.CHAIN_RECORDS)
        member = consumer.group_metadata()
        for aborts in lines.attempts() if polled else []:
            producer.begin_transaction()
            for place, records in polled.items():
                for record in records:
                    producer.send(target, record.value, partition=place.partition)
            if aborts:
                producer.abort_transaction()
            else:
                producer.send_offsets_to_transaction({place: OffsetAndMetadata(records[-1].offset + 1, "", -1) for place, records in polled.items()}, member)
                producer.commit_transaction()


lines.main(produce, consume, member, Transactions, chain)
