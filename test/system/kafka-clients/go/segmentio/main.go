// Copies the topic `numbers` to `copies` with segmentio/kafka-go until SIGTERM, for test/system/stream-processors: segmentio BROKERS
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/segmentio/kafka-go"
)

func main() {
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	brokers := strings.Split(os.Args[1], ",")
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers:          brokers,
		Topic:            "numbers",
		GroupID:          "copier",
		MaxWait:          2 * time.Second,
		SessionTimeout:   10 * time.Second,
		JoinGroupBackoff: 500 * time.Millisecond,
		Logger:           log.Default(),
	})
	defer reader.Close()
	writer := &kafka.Writer{
		Addr:         kafka.TCP(brokers...),
		Topic:        "copies",
		RequiredAcks: kafka.RequireAll,
		BatchSize:    1,
		MaxAttempts:  100,
		ErrorLogger:  log.Default(),
	}
	defer writer.Close()

	for running.Err() == nil {
		message, err := reader.FetchMessage(running)
		if err != nil {
			log.Print("fetch: ", err)
			continue
		}
		if err := writer.WriteMessages(running, kafka.Message{Value: message.Value}); err != nil {
			log.Fatal("write: ", err)
		}
		// If the coordinator has moved, the reader joins the group again and repeats the message.
		if err := reader.CommitMessages(running, message); err != nil {
			log.Print("commit: ", err)
		}
	}
}
