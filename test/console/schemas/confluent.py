"""
Writes and reads orders with confluent-kafka's serializers. Each format has a topic of its name, and a schema that
refers to another.

    confluent.py write|read BROKER REGISTRY

`read` prints one line for each message of the topics `FORMAT-back`.
"""
import json
import sys
from datetime import datetime, timezone
from decimal import Decimal

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.common.protobuf import decimal_to_protobuf, protobuf_to_decimal
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

action, broker, url = sys.argv[1:]
registry = SchemaRegistryClient({'url': url})

AVRO_CUSTOMER = {'type': 'record', 'name': 'shop.Customer', 'fields': [{'name': 'name', 'type': 'string'}]}
AVRO_ORDER = {'type': 'record', 'name': 'shop.Order', 'fields': [
    {'name': 'id', 'type': 'long'},
    {'name': 'price', 'type': {'type': 'bytes', 'logicalType': 'decimal', 'precision': 22, 'scale': 2}},
    {'name': 'at', 'type': {'type': 'long', 'logicalType': 'timestamp-micros'}},
    {'name': 'customer', 'type': ['null', 'shop.Customer']}]}
JSON_CUSTOMER = {'title': 'Customer', 'type': 'object', 'properties': {'name': {'type': 'string'}}}
JSON_ORDER = {'title': 'Order', 'type': 'object', 'properties': {
    'id': {'type': 'integer'}, 'price': {'type': 'string'}, 'customer': {'$ref': 'customer.json'}}}
# Descriptors in text form need no protoc. Order is the second message, so that its index is not the default.
PROTO_FILES = ['''
    name: "customer.proto" package: "shop" syntax: "proto3"
    message_type { name: "Customer" field { name: "name" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING } }
''', '''
    name: "order.proto" package: "shop" syntax: "proto3"
    dependency: ["customer.proto", "confluent/types/decimal.proto", "google/protobuf/timestamp.proto"]
    message_type { name: "Refund" field { name: "reason" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING } }
    message_type {
      name: "Order"
      field { name: "id" number: 1 label: LABEL_OPTIONAL type: TYPE_INT64 }
      field { name: "price" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".confluent.type.Decimal" }
      field { name: "at" number: 3 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
      field { name: "customer" number: 4 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Customer" }
    }
''']
pool = descriptor_pool.Default()
for text in PROTO_FILES:
    pool.Add(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()))
Order = message_factory.GetMessageClass(pool.FindMessageTypeByName('shop.Order'))


def referring(kind, order, name, customer):
    registry.register_schema(name, Schema(json.dumps(customer), kind))
    return Schema(json.dumps(order), kind, [SchemaReference(name, name, 1)])


def write():
    avro = AvroSerializer(registry, referring('AVRO', AVRO_ORDER, 'shop.Customer', AVRO_CUSTOMER))
    plain = JSONSerializer(referring('JSON', JSON_ORDER, 'customer.json', JSON_CUSTOMER), registry)
    protobuf = ProtobufSerializer(Order, registry)
    key = AvroSerializer(registry, '"string"')
    producer = Producer({'bootstrap.servers': broker})
    at = datetime(2026, 12, 31, 18, 0, 0, 123456, timezone.utc)
    # As doubles, the two orders would have the same id and the same price.
    for id, price, name in [(2**63 - 1, '12345678901234567890.10', 'Zoë'), (2**63 - 2, '12345678901234567890.11', 'Bob')]:
        order = {'id': id, 'price': Decimal(price), 'at': at, 'customer': {'name': name}}
        for topic, serialize, value in [
            ('avro', avro, order),
            ('json', plain, {**order, 'price': price, 'at': at.isoformat().replace('+00:00', 'Z')}),
            ('protobuf', protobuf, Order(**{**order, 'price': decimal_to_protobuf(Decimal(price), 2)})),
        ]:
            producer.produce(
                topic,
                serialize(value, SerializationContext(topic, MessageField.VALUE)),
                key(name, SerializationContext(topic, MessageField.KEY)))
    assert producer.flush(60) == 0


def read():
    consumer = Consumer({
        'bootstrap.servers': broker, 'group.id': 'judge', 'enable.partition.eof': True, 'enable.auto.commit': False,
        'fetch.wait.max.ms': 10})
    avro = AvroDeserializer(registry)
    for topic, deserialize in [
        ('avro', avro),
        ('json', JSONDeserializer(None, schema_registry_client=registry)),
        ('protobuf', ProtobufDeserializer(Order)),
    ]:
        consumer.assign([TopicPartition(f'{topic}-back', 0, 0)])
        while (message := consumer.poll(60)).error() is None:
            order = deserialize(message.value(), SerializationContext(topic, MessageField.VALUE, message.headers()))
            if topic == 'protobuf':
                order = {'id': order.id, 'price': protobuf_to_decimal(order.price), 'at': order.at.ToJsonString(),
                         'customer': {'name': order.customer.name}}
            key = avro(message.key(), SerializationContext(topic, MessageField.KEY, message.headers()))
            at = datetime.fromisoformat(str(order['at']))
            print(topic, key, order['id'], order['price'], at, order['customer']['name'])
        assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
    consumer.close()


{'write': write, 'read': read}[action]()
