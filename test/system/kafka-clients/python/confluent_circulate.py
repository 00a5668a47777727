"""SETTINGS_JSON TOPIC PAUSE_MS: sends a message, reads it in a group, commits, and prints "round", until its input ends.

Retries are librdkafka's defaults, and a failed call ends the program.
"""
import json
import select
import sys
import uuid

from confluent_kafka import Consumer, KafkaException, Producer


def check(error, _message=None):
    if error is not None:
        raise KafkaException(error)


settings, topic, pause = json.loads(sys.argv[1]), sys.argv[2], int(sys.argv[3]) / 1000
producer = Producer(settings)
consumer = Consumer({**settings, 'group.id': topic, 'auto.offset.reset': 'earliest'})
consumer.subscribe([topic])
while not select.select([sys.stdin], [], [], pause)[0]:
    key = uuid.uuid4().bytes
    producer.produce(topic, b'', key, on_delivery=check)
    producer.flush()
    while True:
        message = consumer.poll()
        check(message.error())
        if message.key() == key:
            break
    for partition in consumer.commit(message, asynchronous=False):
        check(partition.error)
    print('round', flush=True)
consumer.close()
