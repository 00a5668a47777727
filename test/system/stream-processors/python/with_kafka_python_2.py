"""Copies the topic `numbers` to `copies` with kafka-python 2.0.2 until SIGTERM: with_kafka_python_2.py BROKERS"""
import logging
import signal
import sys
import threading

import six

# The copy of six inside this version relies on an import hook that Python 3.12 removed.
sys.modules["kafka.vendor.six.moves"] = six.moves

from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import CommitFailedError

logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
stopped = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopped.set())

# The client gives up if it cannot detect the brokers' version in time, by default within 2 s.
common = {"bootstrap_servers": sys.argv[1], "api_version_auto_timeout_ms": 60_000}
producer = KafkaProducer(acks="all", retries=1000, **common)
consumer = KafkaConsumer("numbers", group_id="copier", auto_offset_reset="earliest", enable_auto_commit=False, **common)

while not stopped.is_set():
    batches = consumer.poll(timeout_ms=500)
    for messages in batches.values():
        for message in messages:
            producer.send("copies", message.value or b"").get()
    if batches:
        try:
            consumer.commit()
        except CommitFailedError:
            logging.exception("the group has rebalanced, so these messages will be read again")
    elif consumer.assignment():
        logging.info("waiting for messages")
consumer.close()
