"""Opens and closes consumers, each on its own thread: SETTINGS_JSON TOPIC. See ../groups/host.ts."""
import json
import os
import sys
import threading
import time
import traceback

from confluent_kafka import AcknowledgeType, Consumer, KafkaException, ShareConsumer

settings, topic = json.loads(sys.argv[1]), sys.argv[2]


class Member(threading.Thread):
    def __init__(self, name, mode):
        super().__init__(name=name, daemon=True)
        self.mode = mode
        self.settings = {**settings, 'client.id': name}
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
            'auto.commit.interval.ms': 1000,
            'reconnect.backoff.max.ms': 1000,
        })
        consumer.subscribe(
            [topic],
            on_assign=self.reporter('assigned'), on_revoke=self.reporter('revoked'), on_lost=self.reporter('lost'))
        while not self.is_closing:
            message = consumer.poll(0.2)
            if message is not None:
                self.report('read', message.partition(), value_of(message))
        consumer.close()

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
