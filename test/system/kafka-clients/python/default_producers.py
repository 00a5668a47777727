"""A producer with its default settings: PROGRAM aiokafka|librdkafka BROKERS TOPIC RATE. See ../defaults/producers.ts."""
import asyncio
import itertools
import sys
import time

name, brokers, topic, rate = sys.argv[1:]
values = (f"{name}-{number}" for number in itertools.count())
PAUSE = 1 / int(rate)


def report(error, value):
    print(*(("error", repr(error)) if error else ("acknowledged", value)), flush=True)


async def with_aiokafka():
    from aiokafka import AIOKafkaProducer
    from aiokafka.errors import KafkaError

    async with AIOKafkaProducer(bootstrap_servers=brokers.split(",")) as producer:
        for value in values:
            try:
                sent = await producer.send(topic, value.encode())
                sent.add_done_callback(lambda sent, value=value: report(sent.exception(), value))
            except KafkaError as error:
                report(error, value)
            await asyncio.sleep(PAUSE)


def with_librdkafka():
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": brokers})
    for value in values:
        producer.produce(topic, value, on_delivery=lambda error, message: report(error, message.value().decode()))
        producer.poll(0)
        time.sleep(PAUSE)


if name == "aiokafka":
    asyncio.run(with_aiokafka())
else:
    with_librdkafka()
