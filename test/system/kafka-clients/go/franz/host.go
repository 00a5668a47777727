package main

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const renewalInterval = 500 * time.Millisecond
const pollRecords = 5

var ackStatuses = map[string]kgo.AckStatus{"accept": kgo.AckAccept, "release": kgo.AckRelease, "reject": kgo.AckReject}

type member struct{ brokers, topic, group, name, mode string }

// host opens and closes consumers; see ../../groups/host.ts.
func host(brokers, topic, group string) {
	closers := map[string]context.CancelFunc{}
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		words := strings.Fields(commands.Text())
		if words[0] == "close" {
			closers[words[1]]()
			continue
		}
		ctx, cancel := context.WithCancel(context.Background())
		closers[words[1]] = cancel
		go member{brokers, topic, group, words[1], words[2]}.run(ctx)
	}
}

func (m member) run(ctx context.Context) {
	if m.mode == "classic" || m.mode == "consumer" {
		m.consume(ctx)
	} else {
		m.share(ctx)
	}
	m.report("closed")
}

func (m member) report(words ...any) {
	fmt.Println(append([]any{time.Now().UnixMilli(), m.name}, words...)...)
}

func (m member) connect(options ...kgo.Opt) *kgo.Client {
	logger := kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, func() string {
		return fmt.Sprint(time.Now().UnixMilli(), " ", m.name, " ")
	})
	client, err := newClient(append(options, kgo.SeedBrokers(strings.Split(m.brokers, ",")...), kgo.ClientID(m.name),
		kgo.ConsumeTopics(strings.Split(m.topic, ",")...), kgo.MetadataMinAge(time.Second), kgo.WithLogger(logger))...)
	exitOnError(nil, err)
	return client
}

func (m member) consume(ctx context.Context) {
	reporter := func(event string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
			if event == "revoked" && len(partitions) > 0 {
				// A slow revocation exposes a coordinator that does not wait for it.
				if rand.IntN(10) == 0 {
					time.Sleep(1200 * time.Millisecond)
				}
				_ = client.CommitUncommittedOffsets(ctx) // A failure only repeats records.
			}
			for _, partition := range partitions[m.topic] {
				m.report(event, partition)
			}
		}
	}
	options := []kgo.Opt{
		kgo.ConsumerGroup(m.group), kgo.BlockRebalanceOnPoll(), kgo.AutoCommitInterval(time.Second),
		kgo.HeartbeatInterval(500 * time.Millisecond), kgo.OnPartitionsAssigned(reporter("assigned")),
		kgo.OnPartitionsRevoked(reporter("revoked")), kgo.OnPartitionsLost(reporter("lost")),
	}
	if m.mode == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	client := m.connect(options...)
	defer client.Close()
	for ctx.Err() == nil {
		for _, record := range client.PollFetches(ctx).Records() {
			m.report("read", record.Partition, string(record.Value))
		}
		client.AllowRebalance()
	}
}

func (m member) share(ctx context.Context) {
	options, recordsMax := []kgo.Opt{kgo.ShareGroup(m.group)}, -1
	if m.mode == "limited" || m.mode == "renewing" {
		options, recordsMax = append(options, kgo.ShareMaxRecords(pollRecords)), pollRecords
	}
	client := m.connect(options...)
	defer client.Close()
	for ctx.Err() == nil {
		fetches := client.PollRecords(ctx, recordsMax)
		if ctx.Err() == nil {
			exitOnError(nil, fetches.Err())
		}
		for _, record := range fetches.Records() {
			m.report("start", string(record.Key), strings.Fields(string(record.Value))[0], record.DeliveryCount())
		}
		var handlers sync.WaitGroup
		fetches.EachRecord(func(record *kgo.Record) { handlers.Go(func() { m.work(record) }) })
		handlers.Wait()
	}
}

func (m member) work(record *kgo.Record) {
	var sequence, workMs, failures int32
	var outcome string
	_, err := fmt.Sscan(string(record.Value), &sequence, &workMs, &failures, &outcome)
	exitOnError(record, err)
	end := time.Now().Add(time.Duration(workMs) * time.Millisecond)
	for m.mode == "renewing" && time.Until(end) > renewalInterval {
		time.Sleep(renewalInterval)
		record.Ack(kgo.AckRenew)
	}
	time.Sleep(time.Until(end))
	if record.DeliveryCount() <= failures {
		outcome = "release"
	}
	m.report(outcome, string(record.Key), sequence)
	record.Ack(ackStatuses[outcome])
}
