// Talks to brokers with sarama on behalf of the client tests; see ../lines. It does not say which commits were acknowledged.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/IBM/sarama"
	"ringmq.test/clients/lines"
)

type client struct{}

var codecs = map[string]sarama.CompressionCodec{
	"none": sarama.CompressionNone, "gzip": sarama.CompressionGZIP, "snappy": sarama.CompressionSnappy,
	"lz4": sarama.CompressionLZ4, "zstd": sarama.CompressionZSTD,
}

const batchRecords = 1000

func main() { lines.Main(client{}) }

func newConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	addLogin(config)
	return config
}

func (client) Produce(_ context.Context, brokers []string, topic, codec string, next func() (*lines.Record, error)) error {
	config := newConfig()
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Idempotent = true
	config.Net.MaxOpenRequests = 1
	config.Producer.Compression = codecs[codec]
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		return err
	}
	defer producer.Close()
	for {
		var messages []*sarama.ProducerMessage
		for len(messages) < batchRecords {
			record, err := next()
			if err != nil {
				return err
			}
			if record == nil {
				break
			}
			message := &sarama.ProducerMessage{Topic: topic, Key: encoder(record.Key), Value: encoder(record.Value)}
			for _, header := range record.Headers {
				message.Headers = append(message.Headers, sarama.RecordHeader{Key: []byte(header.Name), Value: header.Value})
			}
			messages = append(messages, message)
		}
		if len(messages) == 0 {
			return nil
		}
		if err := producer.SendMessages(messages); err != nil {
			// The list's own text has only the number of errors.
			if each, isList := errors.AsType[sarama.ProducerErrors](err); isList {
				return each[0]
			}
			return err
		}
	}
}

// An encoder without bytes would be an empty value.
func encoder(data []byte) sarama.Encoder {
	if data == nil {
		return nil
	}
	return sarama.ByteEncoder(data)
}

func (client) Consume(ctx context.Context, brokers []string, topic string, count int, committedOnly bool, each func(*lines.Record) error) error {
	config := newConfig()
	if committedOnly {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	consumer, err := sarama.NewConsumer(brokers, config)
	if err != nil {
		return err
	}
	defer consumer.Close()
	partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
	if err != nil {
		return err
	}
	defer partition.Close()
	for range count {
		select {
		case message := <-partition.Messages():
			record := &lines.Record{Key: message.Key, Value: message.Value}
			for _, header := range message.Headers {
				record.Headers = append(record.Headers, lines.Header{Name: string(header.Key), Value: header.Value})
			}
			if err := each(record); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (client) Member(ctx context.Context, brokers []string, topic, group string, events *lines.Events) error {
	config := newConfig()
	config.Consumer.Group.Session.Timeout = 10 * time.Second
	config.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	config.Consumer.Offsets.AutoCommit.Interval = 100 * time.Millisecond
	config.Consumer.MaxWaitTime = 200 * time.Millisecond
	member, err := sarama.NewConsumerGroup(brokers, group, config)
	if err != nil {
		return err
	}
	defer member.Close()
	// Each session ends with a rebalance or an error; users begin the next one in a loop.
	for ctx.Err() == nil {
		if err := member.Consume(ctx, []string{topic}, handler{topic, events}); errors.Is(err, sarama.ErrClosedConsumerGroup) {
			return err
		}
	}
	return nil
}

type handler struct {
	topic  string
	events *lines.Events
}

func (handler handler) Setup(session sarama.ConsumerGroupSession) error {
	handler.events.Assigned(session.Claims()[handler.topic])
	return nil
}

func (handler handler) Cleanup(session sarama.ConsumerGroupSession) error {
	handler.events.Revoked(session.Claims()[handler.topic])
	return nil
}

func (handler handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		handler.events.Received(message.Partition, message.Offset)
		session.MarkMessage(message, "")
	}
	return nil
}

type transactor struct{ sarama.SyncProducer }

func (client) Transact(_ context.Context, brokers []string, id string, timeout time.Duration) (lines.Transactor, error) {
	return newTransactor(brokers, id, timeout)
}

func newTransactor(brokers []string, id string, timeout time.Duration) (transactor, error) {
	config := newConfig()
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Idempotent = true
	config.Producer.Transaction.ID = id
	config.Producer.Transaction.Timeout = timeout
	config.Net.MaxOpenRequests = 1
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	producer, err := sarama.NewSyncProducer(brokers, config)
	return transactor{producer}, err
}

func (t transactor) Begin() error { return t.BeginTxn() }

func (t transactor) Send(topic string, values []string) error {
	var messages []*sarama.ProducerMessage
	for _, value := range values {
		messages = append(messages, &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)})
	}
	return t.SendMessages(messages)
}

func (t transactor) End(commit bool) error {
	if commit {
		return t.CommitTxn()
	}
	return t.AbortTxn()
}

type copier struct {
	transactor
	link  lines.Link
	mutex sync.Mutex
}

func (client) Chain(ctx context.Context, brokers []string, link lines.Link) error {
	producer, err := newTransactor(brokers, link.ID, lines.ChainTimeout)
	if err != nil {
		return err
	}
	config := newConfig()
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.Offsets.AutoCommit.Enable = false
	config.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	group, err := sarama.NewConsumerGroup(brokers, link.Group, config)
	if err != nil {
		return err
	}
	defer group.Close()
	for {
		if err := group.Consume(ctx, []string{link.Input}, &copier{transactor: producer, link: link}); err != nil {
			return err
		}
	}
}

func (*copier) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*copier) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c *copier) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		var messages []*sarama.ProducerMessage
		next := int64(0)
		for late := time.After(100 * time.Millisecond); len(messages) < lines.ChainRecords; {
			select {
			case message, isOpen := <-claim.Messages():
				if !isOpen {
					return nil
				}
				next = message.Offset + 1
				messages = append(messages, &sarama.ProducerMessage{Topic: c.link.Output, Partition: message.Partition, Value: sarama.ByteEncoder(message.Value)})
				continue
			case <-late:
			case <-session.Context().Done():
				return nil
			}
			break
		}
		// What has failed is done by the next program: it begins at the committed offsets.
		if err := c.copy(session, claim, messages, next); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}

// The claims of all partitions share a producer.
func (c *copier) copy(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim, messages []*sarama.ProducerMessage, next int64) error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if len(messages) == 0 {
		return nil
	}
	for aborts := lines.Aborts(); ; aborts = false {
		if err := c.BeginTxn(); err != nil {
			return err
		}
		if err := c.SendMessages(messages); err != nil {
			return err
		}
		if aborts {
			if err := c.AbortTxn(); err != nil {
				return err
			}
			continue
		}
		offsets := map[string][]*sarama.PartitionOffsetMetadata{claim.Topic(): {{Partition: claim.Partition(), Offset: next}}}
		if err := c.AddOffsetsToTxnWithGroupMetadata(offsets, sarama.NewConsumerGroupMetadataFromSession(session, c.link.Group, nil)); err != nil {
			return err
		}
		return c.CommitTxn()
	}
}
