"""Opens and closes consumers, each on its own thread: SETTINGS_JSON TOPIC. See ../groups/host.ts."""
import json
import os
import sys
import threading
import time
import traceback

from confluent_kafka import AcknowledgeType, Consumer, KafkaError, KafkaException, Producer, ShareConsumer, TopicPartition

settings, topic = json.loads(sys.argv[1]), sys.argv[2]


class Member(threading.Thread):
    def __init__(self, name, mode, *own):
        super().__init__(name=name, daemon=True)
        self.mode = mode
        self.settings = {**settings, 'client.id': name, **dict(pair.split('=') for pair in own)}
        self.transactional_id = self.settings.pop('transactional.id', None)
        self.is_closing = False

    def run(self):
        try:
            if self.mode in ('classic', 'consumer'):
                self.consume()
            else:
                self.share()
            self.report('closed')
        except Exception:
            traceback.print_exc()
            os._exit(1)

    def report(self, *words):
        os.write(1, f'{time.time_ns() // 1_000_000} {self.name} {" ".join(map(str, words))}\n'.encode())

    def reporter(self, event):
        def report_each(_, partitions):
            for each in partitions:
                self.report(event, each.partition)
        return report_each

    def consume(self):
        consumer = Consumer({
            **self.settings,
            **({'heartbeat.interval.ms': 500} if self.mode == 'classic' else {}),
            'group.protocol': self.mode,
            'auto.offset.reset': 'earliest',
            'enable.auto.commit': self.transactional_id is None,
            'auto.commit.interval.ms': 1000,
            'reconnect.backoff.max.ms': 1000,
        })
        consumer.subscribe(
            [topic],
            on_assign=self.reporter('assigned'), on_revoke=self.reporter('revoked'), on_lost=self.reporter('lost'))
        if self.transactional_id is not None:
            self.copy(consumer)
        while not self.is_closing:
            message = consumer.poll(0.2)
            if message is not None and not is_interrupted_join(message):
                self.report('read', message.partition(), value_of(message))
        consumer.close()

    def copy(self, consumer):
        producer = Producer({**self.settings, 'transactional.id': self.transactional_id})
        producer.init_transactions()
        while not self.is_closing:
            messages = [each for each in consumer.consume(500, 0.2) if not is_interrupted_join(each)]
            if not messages:
                continue
            producer.begin_transaction()
            try:
                for message in messages:
                    self.report('read', message.partition(), value_of(message))
                    producer.produce(f'{topic}-copies', f'{message.partition()} {value_of(message)}')
                ends = {each.partition(): each.offset() + 1 for each in messages}
                positions = [TopicPartition(topic, *end) for end in ends.items()]
                producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata())
                producer.commit_transaction()
            except KafkaException:
                traceback.print_exc()
                producer.abort_transaction()
                for start in {each.partition(): each.offset() for each in reversed(messages)}.items():
                    consumer.seek(TopicPartition(topic, *start))

    def share(self):
        with ShareConsumer({**self.settings, 'share.acknowledgement.mode': 'explicit'}) as consumer:
            consumer.subscribe([topic])
            while not self.is_closing:
                tasks = [(message, *value_of(message).split()) for message in consumer.poll(0.5)]
                for message, sequence, *_ in tasks:
                    self.report('start', message.key().decode(), sequence, message.delivery_count())
                for message, sequence, work_ms, failures, outcome in tasks:
                    time.sleep(int(work_ms) / 1000)
                    if message.delivery_count() <= int(failures):
                        outcome = 'release'
                    self.report(outcome, message.key().decode(), sequence)
                    consumer.acknowledge(message, AcknowledgeType[outcome.upper()])


def is_interrupted_join(message):
    """Apache Kafka fails the waiting joins when it upgrades a group. librdkafka reports that, and joins again."""
    return message.error() is not None and message.error().code() == KafkaError.REBALANCE_IN_PROGRESS


def value_of(message):
    if message.error():
        raise KafkaException(message.error())
    return message.value().decode()


members = {}
for command, name, *mode in map(str.split, sys.stdin):
    if command == 'open':
        members[name] = Member(name, *mode)
        members[name].start()
    else:
        members.pop(name).is_closing = True
