"""aiokafka on behalf of the client tests; see lines.py."""
import asyncio
import threading

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener, TopicPartition
from aiokafka.abc import AbstractTokenProvider
from aiokafka.errors import KafkaError
from aiokafka.helpers import create_ssl_context

import lines


class Token(AbstractTokenProvider):
    async def token(self):
        return lines.LOGIN["token"]


def security():
    if (login := lines.LOGIN) is None:
        return {}
    context = create_ssl_context(cafile=login["caFile"], certfile=login.get("certFile"), keyfile=login.get("keyFile"))
    return {"ssl_context": context, **lines.sasl_settings(Token())}


async def produce(broker, topic, codec, idempotent):
    producer = AIOKafkaProducer(bootstrap_servers=broker, acks="all", compression_type=None if codec == "none" else codec,
                                enable_idempotence=idempotent, linger_ms=20, max_batch_size=300000, max_request_size=300000, **security())
    async with producer:
        pending = [await producer.send(topic, value, key, 0, headers=headers) for key, value, headers in lines.samples()]
        await asyncio.gather(*pending)


async def consume(broker, topic, count, isolation):
    consumer = AIOKafkaConsumer(bootstrap_servers=broker, auto_offset_reset="earliest", isolation_level=isolation)
    async with consumer:
        consumer.assign([TopicPartition(topic, 0)])
        await consumer.seek_to_beginning()
        for _ in range(count):
            record = await asyncio.wait_for(consumer.getone(), 60)
            lines.print_sample(record.key, record.value, record.headers)


async def commit(consumer, place, offset):
    """The consumer does not say what it commits by itself."""
    try:
        await consumer.commit({place: offset})
        lines.print_committed(place.partition, offset)
    except KafkaError:
        pass  # the next commit takes its place


async def member(broker, topic, group):
    stop = lines.stop_at_end_of_input()

    class Listener(ConsumerRebalanceListener):
        async def on_partitions_revoked(self, revoked):
            pass

        async def on_partitions_assigned(self, assigned):
            lines.print_assigned(each.partition for each in assigned)

    consumer = AIOKafkaConsumer(bootstrap_servers=broker, group_id=group, auto_offset_reset="earliest", session_timeout_ms=10000,
                                heartbeat_interval_ms=500, auto_commit_interval_ms=100, fetch_max_wait_ms=200, **security())
    consumer.subscribe([topic], listener=Listener())
    async with consumer:
        while not stop.is_set():
            for place, records in (await consumer.getmany(timeout_ms=100)).items():
                for record in records:
                    lines.print_received(record.partition, record.offset)
                if records:
                    await commit(consumer, place, records[-1].offset + 1)


class Transactions:
    """The producer lives in a thread of its own, as it does things between the commands."""

    def __init__(self, broker, id, timeout_ms):
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

        async def start():
            self.producer = AIOKafkaProducer(bootstrap_servers=broker, transactional_id=id, transaction_timeout_ms=timeout_ms)
            await self.producer.start()

        self.wait(start())

    def wait(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result()

    def begin(self):
        self.wait(self.producer.begin_transaction())

    def send(self, topic, *values):
        async def send():
            await asyncio.gather(*[await self.producer.send(topic, value.encode(), partition=0) for value in values])

        self.wait(send())

    def commit(self):
        self.wait(self.producer.commit_transaction())

    def abort(self):
        self.wait(self.producer.abort_transaction())


async def chain(broker, source, target, group, id):
    """Without a membership: its commits could not name it."""
    producer = AIOKafkaProducer(bootstrap_servers=broker, transactional_id=id, transaction_timeout_ms=lines.CHAIN_TIMEOUT_MS)
    await producer.start()
    consumer = AIOKafkaConsumer(bootstrap_servers=broker, group_id=group, enable_auto_commit=False, auto_offset_reset="earliest",
                                isolation_level="read_committed")
    await consumer.start()
    consumer.assign([TopicPartition(source, partition) for partition in range(2)])
    while True:
        polled = await consumer.getmany(timeout_ms=200, max_records=lines.CHAIN_RECORDS)
        for aborts in lines.attempts() if polled else []:
            await producer.begin_transaction()
            for place, records in polled.items():
                for record in records:
                    await producer.send(target, record.value, partition=place.partition)
            if aborts:
                await producer.abort_transaction()
            else:
                await producer.send_offsets_to_transaction({place: records[-1].offset + 1 for place, records in polled.items()}, group)
                await producer.commit_transaction()


def blocking(coroutine):
    return lambda *arguments: asyncio.run(coroutine(*arguments))


lines.main(blocking(produce), blocking(consume), blocking(member), Transactions, blocking(chain))
