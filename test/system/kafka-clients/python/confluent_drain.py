"""Prints the messages per second of a share consumer: PROGRAM SETTINGS TOPIC COUNT. See ../share/one-key.ts."""
import json
import sys
import time

from confluent_kafka import KafkaException, ShareConsumer

settings, topic, count = json.loads(sys.argv[1]), sys.argv[2], int(sys.argv[3])
times = []
with ShareConsumer(settings) as consumer:
    consumer.subscribe([topic])
    while len(times) < count:
        for message in consumer.poll(1):
            if message.error():
                raise KafkaException(message.error())
            times.append(time.monotonic())
# The first messages arrive while the consumer still connects to the other leaders.
later = times[len(times) // 4:]
print((len(later) - 1) / (later[-1] - later[0]))
