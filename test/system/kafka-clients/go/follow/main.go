// A consumer: follow franz-go|kafka-go BROKERS GROUP TOPICS... See ../../differential/consumers.ts.
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

const timeout = 10 * time.Second
const pause = 500 * time.Millisecond

func main() {
	follow := map[string]func([]string, string, []string){"franz-go": withFranz, "kafka-go": withKafkaGo}[os.Args[1]]
	follow(strings.Split(os.Args[2], ","), os.Args[3], os.Args[4:])
}

// Neither client announces the end of a partition. Programs find it by the high watermark that comes with a message.
func report(topic string, offset, highWatermark int64) {
	fmt.Println("message", topic, offset)
	if offset+1 == highWatermark {
		fmt.Println("end", topic, highWatermark)
	}
}

func withFranz(brokers []string, group string, topics []string) {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(brokers...),
		kgo.ConsumerGroup(group),
		kgo.ConsumeTopics(topics...),
		kgo.KeepControlRecords(),
		kgo.AutoCommitInterval(pause),
		kgo.FetchMaxWait(time.Second),
		kgo.MetadataMinAge(time.Second),
	)
	if err != nil {
		log.Fatal(err)
	}
	for {
		client.PollFetches(context.Background()).EachPartition(func(partition kgo.FetchTopicPartition) {
			if partition.Err != nil {
				log.Print(partition.Topic, ": ", partition.Err)
			}
			for _, record := range partition.Records {
				report(record.Topic, record.Offset, partition.HighWatermark)
			}
		})
	}
}

// Its readers do not join the group: a member would rejoin at each change of the coordinator, and then deliver its
// uncommitted messages again.
func withKafkaGo(brokers []string, group string, topics []string) {
	// While a partition has no leader, kafka-go dials the address ":0".
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if !slices.Contains(brokers, address) {
			return nil, fmt.Errorf("%s is not a broker", address)
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	dialer := &kafka.Dialer{DialFunc: dial, Timeout: timeout}
	client := &kafka.Client{Addr: kafka.TCP(brokers...), Transport: &kafka.Transport{Dial: dial}, Timeout: timeout}
	for _, topic := range topics {
		go func() {
			reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, Topic: topic, Dialer: dialer, ErrorLogger: log.Default()})
			for {
				message, err := reader.ReadMessage(context.Background())
				if err != nil {
					log.Print(err)
					time.Sleep(pause)
					continue
				}
				report(topic, message.Offset, message.HighWaterMark)
				for !commit(client, group, message) {
					time.Sleep(pause)
				}
			}
		}()
	}
	select {}
}

func commit(client *kafka.Client, group string, message kafka.Message) bool {
	response, err := client.OffsetCommit(context.Background(), &kafka.OffsetCommitRequest{
		GroupID:      group,
		GenerationID: -1,
		Topics:       map[string][]kafka.OffsetCommit{message.Topic: {{Offset: message.Offset + 1}}},
	})
	if err == nil {
		err = response.Topics[message.Topic][0].Error
	}
	if err != nil {
		log.Print("commit: ", err)
	}
	return err == nil
}
