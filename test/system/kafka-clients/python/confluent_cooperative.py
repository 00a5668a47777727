"""Cooperative rebalancing with confluent-kafka (librdkafka): PROGRAM BROKER TOPIC

Three members share twelve partitions. When a fourth joins, only the partitions that it gets are taken from the others; all others stay with their
members, which go on reading them.
"""
import sys
import threading
import time

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic

PARTITIONS = 12
WITHIN_S = 60


class Member(threading.Thread):
    def __init__(self, broker, topic):
        super().__init__(daemon=True)
        self.own = set()
        self.lost = set()
        self.read = set()
        self.leaves = threading.Event()
        self.consumer = Consumer({"bootstrap.servers": broker, "group.id": topic, "auto.offset.reset": "earliest", "heartbeat.interval.ms": 200,
                                  "session.timeout.ms": 10000, "partition.assignment.strategy": "cooperative-sticky"})
        self.consumer.subscribe([topic], on_assign=self.take, on_revoke=self.give)

    def take(self, consumer, places):
        self.own |= {place.partition for place in places}
        consumer.incremental_assign(places)

    def give(self, consumer, places):
        gone = {place.partition for place in places}
        self.own -= gone
        self.lost |= gone
        consumer.incremental_unassign(places)

    def run(self):
        while not self.leaves.is_set():
            record = self.consumer.poll(0.1)
            if record is not None and record.error() is None:
                self.read.add((record.partition(), record.value()))
        self.consumer.close()


def until(what, is_there):
    end = time.monotonic() + WITHIN_S
    while not is_there():
        if time.monotonic() > end:
            sys.exit(f"not within {WITHIN_S} s: {what}")
        time.sleep(0.05)


def send(broker, topic, value):
    producer = Producer({"bootstrap.servers": broker})
    for partition in range(PARTITIONS):
        producer.produce(topic, value, partition=partition)
    if producer.flush(WITHIN_S) > 0:
        sys.exit("not all records were acknowledged")


def main(broker, topic):
    topic += "-cooperative"
    admin = AdminClient({"bootstrap.servers": broker})
    admin.create_topics([NewTopic(topic, PARTITIONS)])[topic].result(WITHIN_S)
    members = [Member(broker, topic) for _ in range(3)]
    for member in members:
        member.start()
    until("three members share the partitions", lambda: sorted(len(member.own) for member in members) == [4, 4, 4])
    before = [set(member.own) for member in members]
    for member in members:
        member.lost.clear()

    newcomer = Member(broker, topic)
    newcomer.start()
    until("the newcomer has its share", lambda: len(newcomer.own) == 3 and sum(len(member.own) for member in members) == 9)
    send(broker, topic, b"after")
    everyone = [*members, newcomer]
    until("each partition is read by its owner", lambda: all((partition, b"after") in member.read for member in everyone for partition in list(member.own)))
    for member, had in zip(members, before):
        if member.lost != had - member.own:
            sys.exit(f"partitions were taken from a member that keeps them: it had {had}, has {member.own}, and lost {member.lost}")
    if set().union(*(member.lost for member in members)) != newcomer.own:
        sys.exit("more partitions moved than the newcomer has")
    for member in everyone:
        member.leaves.set()
    for member in everyone:
        member.join(WITHIN_S)


main(*sys.argv[1:])
