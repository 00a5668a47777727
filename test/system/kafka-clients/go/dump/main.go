// Prints the records of a partition with franz-go: dump BROKERS TOPIC ISOLATION FROM_MS COUNT. Time 0 means the start.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	fromMs, _ := strconv.ParseInt(os.Args[4], 10, 64)
	left, _ := strconv.Atoi(os.Args[5])
	start, isolation := kgo.NewOffset().AtStart(), kgo.ReadUncommitted()
	if fromMs > 0 {
		start = kgo.NewOffset().AfterMilli(fromMs)
	}
	if os.Args[3] == "read_committed" {
		isolation = kgo.ReadCommitted()
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.FetchIsolationLevel(isolation),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{os.Args[2]: {0: start}}))
	if err != nil {
		log.Fatal(err)
	}
	out := bufio.NewWriterSize(os.Stdout, 1<<16)
	defer out.Flush()
	for left > 0 {
		fetches := client.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			log.Fatal(err)
		}
		for records := fetches.RecordIter(); !records.Done() && left > 0; left-- {
			record := records.Next()
			fmt.Fprintf(out, "%d %d %s %s\n", record.Offset, record.Timestamp.UnixMilli(), record.Key, record.Value)
		}
	}
}
