// Talks to brokers with franz-go on behalf of the client tests; see ../lines. Its producer is idempotent, as franz-go's is unless told otherwise.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"ringmq.test/clients/lines"
)

type franz struct{}

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// resets has the values of the variable CLIENT_RESET.
var resets = map[string]kgo.Offset{"": kgo.NewOffset().AtStart(), "latest": kgo.NewOffset().AtEnd(), "none": kgo.NoResetOffset()}

func isolation(committedOnly bool) kgo.Opt {
	if committedOnly {
		return kgo.FetchIsolationLevel(kgo.ReadCommitted())
	}
	return kgo.FetchIsolationLevel(kgo.ReadUncommitted())
}

func main() {
	if os.Args[1] == "host" {
		host(os.Args[2], os.Args[3], os.Args[4])
	} else {
		lines.Main(franz{})
	}
}

func (franz) Produce(ctx context.Context, brokers []string, topic, codec string, next func() (*lines.Record, error)) error {
	client, err := newClient(kgo.SeedBrokers(brokers...), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codecs[codec]))
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		record, err := next()
		if err != nil {
			return err
		}
		if record == nil {
			return client.Flush(ctx)
		}
		sent := &kgo.Record{Key: record.Key, Value: record.Value}
		for _, header := range record.Headers {
			sent.Headers = append(sent.Headers, kgo.RecordHeader{Key: header.Name, Value: header.Value})
		}
		client.Produce(ctx, sent, exitOnError)
	}
}

func (franz) Consume(ctx context.Context, brokers []string, topic string, count int, committedOnly bool, each func(*lines.Record) error) error {
	start := map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}
	client, err := newClient(kgo.SeedBrokers(brokers...), kgo.ConsumePartitions(start), isolation(committedOnly))
	if err != nil {
		return err
	}
	defer client.Close()
	for seen := 0; seen < count; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("after %d of %d records: %w", seen, count, err)
		}
		for records := fetches.RecordIter(); !records.Done() && seen < count; seen++ {
			next := records.Next()
			record := &lines.Record{Key: next.Key, Value: next.Value}
			for _, header := range next.Headers {
				record.Headers = append(record.Headers, lines.Header{Name: header.Key, Value: header.Value})
			}
			if err := each(record); err != nil {
				return err
			}
		}
	}
	return nil
}

func (franz) Member(ctx context.Context, brokers []string, topic, group string, events *lines.Events) error {
	committed := func(_ *kgo.Client, request *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
		if err != nil {
			return
		}
		for i, answered := range response.Topics {
			for j, partition := range answered.Partitions {
				if kerr.ErrorForCode(partition.ErrorCode) == nil {
					events.Committed(partition.Partition, request.Topics[i].Partitions[j].Offset)
				}
			}
		}
	}
	client, err := newClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(resets[os.Getenv("CLIENT_RESET")]), isolation(os.Getenv("CLIENT_ISOLATION") == "read_committed"),
		kgo.AutoCommitInterval(100*time.Millisecond), kgo.AutoCommitCallback(committed),
		kgo.SessionTimeout(10*time.Second), kgo.HeartbeatInterval(500*time.Millisecond), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			events.Assigned(partitions[topic])
		}),
		kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
			_ = client.CommitUncommittedOffsets(ctx)
			events.Revoked(partitions[topic])
		}),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			events.Revoked(partitions[topic])
		}))
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(record *kgo.Record) { events.Received(record.Partition, record.Offset) })
	}
	return nil
}

func exitOnError(_ *kgo.Record, err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

type transactor struct {
	ctx    context.Context
	client *kgo.Client
}

func (franz) Transact(ctx context.Context, brokers []string, id string, timeout time.Duration) (lines.Transactor, error) {
	client, err := newClient(kgo.SeedBrokers(brokers...), kgo.TransactionalID(id), kgo.TransactionTimeout(timeout), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	return transactor{ctx, client}, err
}

func (t transactor) Begin() error {
	if err := t.client.BeginTransaction(); err != nil {
		return err
	}
	_, _, err := t.client.ProducerID(t.ctx)
	return err
}

func (t transactor) Send(topic string, values []string) error {
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(value)})
	}
	return t.client.ProduceSync(t.ctx, records...).FirstErr()
}

func (t transactor) End(commit bool) error {
	return t.client.EndTransaction(t.ctx, kgo.TransactionEndTry(commit))
}

func (franz) Chain(ctx context.Context, brokers []string, link lines.Link) error {
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(brokers...), kgo.TransactionalID(link.ID), kgo.TransactionTimeout(lines.ChainTimeout),
		kgo.ConsumerGroup(link.Group), kgo.ConsumeTopics(link.Input), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RequireStableFetchOffsets(), kgo.SessionTimeout(10*time.Second), kgo.HeartbeatInterval(500*time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer session.Close()
	for {
		records := session.PollRecords(ctx, lines.ChainRecords).Records()
		if len(records) == 0 {
			continue
		}
		if err := session.Begin(); err != nil {
			return err
		}
		for _, record := range records {
			session.Produce(ctx, &kgo.Record{Topic: link.Output, Partition: record.Partition, Value: record.Value}, nil)
		}
		if _, err := session.End(ctx, kgo.TransactionEndTry(!lines.Aborts())); err != nil {
			return err
		}
	}
}
