// Steady work of franz-go with default timeouts: steady BROKERS NAME PARTITIONS RATE.
// See ../../half-failures/programs.ts.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const pause = 300 * time.Millisecond

var ctx = context.Background()
var name = os.Args[2]

func main() {
	partitions, _ := strconv.Atoi(os.Args[3])
	rate, _ := strconv.Atoi(os.Args[4])
	go consume()
	go transact()
	client, start := open(kgo.ProducerBatchCompression(kgo.NoCompression())), time.Now()
	for number := 0; ; number++ {
		if number%10 == 0 {
			time.Sleep(time.Until(start.Add(time.Duration(number) * time.Second / time.Duration(rate))))
		}
		client.Produce(ctx, record("load", number, partitions, 1000), func(_ *kgo.Record, err error) {
			report("sends", number, err)
		})
	}
}

func open(options ...kgo.Opt) *kgo.Client {
	seeds := kgo.SeedBrokers(strings.Split(os.Args[1], ",")...)
	client, err := kgo.NewClient(append(options, seeds, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func record(topic string, number, partitions, bytes int) *kgo.Record {
	key := fmt.Appendf(nil, "%s %d", name, number)
	return &kgo.Record{Topic: topic, Partition: int32(number % partitions), Key: key, Value: make([]byte, bytes)}
}

func report(kind string, number int, err error) {
	if err == nil {
		fmt.Println(kind, number)
	} else {
		fmt.Println("error", err)
	}
}

func consume() {
	client := open(kgo.ConsumerGroup(name), kgo.ConsumeTopics("load"), kgo.DisableAutoCommit())
	for committedAt := time.Now(); ; {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { fmt.Println("error", err) })
		records := fetches.Records()
		for _, record := range records {
			if number, isOwn := strings.CutPrefix(string(record.Key), name+" "); isOwn {
				fmt.Println("deliveries", number)
			}
		}
		if len(records) > 0 && time.Since(committedAt) > pause {
			report("commits", 0, client.CommitUncommittedOffsets(ctx))
			committedAt = time.Now()
		}
	}
}

func transact() {
	client := open(kgo.TransactionalID(name))
	for number := 0; ; number++ {
		err := client.BeginTransaction()
		if err == nil {
			err = client.ProduceSync(ctx, record("payments", number, 3, 0)).FirstErr()
		}
		if err == nil {
			err = client.EndTransaction(ctx, kgo.TryCommit)
		}
		report("transactions", number, err)
		if err != nil {
			client.Close()
			client = open(kgo.TransactionalID(name))
		}
		time.Sleep(pause)
	}
}
