"""What the three programs in this folder share: their command line and the JSON lines they speak.

    PROGRAM produce BROKER TOPIC CODEC IDEMPOTENT   records on stdin, to partition 0
    PROGRAM consume BROKER TOPIC COUNT ISOLATION    records on stdout, from the start of partition 0
    PROGRAM member BROKER TOPIC GROUP               events on stdout, until stdin ends
    PROGRAM transact BROKER ID TIMEOUT_MS           a producer with this transactional id: ["begin"], ["send", TOPIC, VALUES...],
                                                    ["commit"] and ["abort"] on stdin, {"answer":true} or {"refusal":TEXT} on stdout
    PROGRAM chain BROKER INPUT OUTPUT GROUP ID      copies a topic in transactions with the group's offsets, until it is killed

BROKER may be several, with commas between. The variable CLIENT_LOGIN may hold a login for produce and member; see ../login.ts.
"""
import json
import logging
import os
import random
import sys
import threading

LOGIN = json.loads(os.environ.get("CLIENT_LOGIN", "null"))


def encode(text):
    return None if text is None else text.encode()


def decode(data):
    return None if data is None else bytes(data).decode()


def fail(text):
    """Ends the program at once, from any thread or callback."""
    print(text, file=sys.stderr, flush=True)
    os._exit(1)


class StopAtFailedLogin(logging.Handler):
    """kafka-python and aiokafka name a rejected login only in their logs. Later they raise "Unable to bootstrap"."""

    def emit(self, record):
        if "SaslAuthenticationFailed" in record.getMessage():
            fail(record.getMessage())


def sasl_settings(token_provider):
    """The protocol and the SASL settings, which kafka-python and aiokafka name alike."""
    if LOGIN["mechanism"] == "certificate":
        return {"security_protocol": "SSL"}
    sasl = {"security_protocol": "SASL_SSL", "sasl_mechanism": LOGIN["mechanism"]}
    if LOGIN["mechanism"] == "OAUTHBEARER":
        return {**sasl, "sasl_oauth_token_provider": token_provider}
    return {**sasl, "sasl_plain_username": LOGIN["username"], "sasl_plain_password": LOGIN["password"]}


def samples():
    """The records on stdin: (key, value, headers) in bytes."""
    for line in sys.stdin:
        record = json.loads(line)
        yield encode(record["key"]), encode(record["value"]), [(name, encode(value)) for name, value in record["headers"]]


def print_sample(key, value, headers):
    pairs = [[name, decode(data)] for name, data in headers or []]
    print(json.dumps({"key": decode(key), "value": decode(value), "headers": pairs}))


def print_assigned(partitions):
    print('{"assigned":%s}' % json.dumps(sorted(partitions)), flush=True)


def print_received(partition, offset):
    print('{"partition":%d,"offset":%d}' % (partition, offset), flush=True)


def print_committed(partition, offset):
    """An acknowledged commit: the offset of the next record to read."""
    print('{"partition":%d,"committed":%d}' % (partition, offset), flush=True)


def stop_at_end_of_input():
    """An event that is set when stdin ends."""
    stop = threading.Event()

    def wait():
        sys.stdin.read()
        stop.set()

    threading.Thread(target=wait, daemon=True).start()
    return stop


def obey(producer):
    for line in sys.stdin:
        command, *words = json.loads(line)
        try:
            getattr(producer, command)(*words)
            answer = {"answer": True}
        except Exception as error:
            answer = {"refusal": repr(error)}
        print(json.dumps(answer), flush=True)


CHAIN_RECORDS = 20
CHAIN_TIMEOUT_MS = 10000


def attempts():
    """Whether each transaction with the same records is aborted."""
    return [True, False] if random.random() < 0.2 else [False]


def main(produce, consume, member, transact, chain):
    command, broker, topic, *rest = sys.argv[1:]
    if LOGIN is not None:
        logging.getLogger().addHandler(StopAtFailedLogin())
    if command == "produce":
        produce(broker, topic, rest[0], rest[1] == "true")
    elif command == "consume":
        consume(broker, topic, int(rest[0]), rest[1])
    elif command == "member":
        member(broker, topic, rest[0])
    elif command == "transact":
        obey(transact(broker, topic, int(rest[0])))
    elif command == "chain":
        chain(broker, topic, *rest)
    else:
        sys.exit(f"{command}: no such command")
