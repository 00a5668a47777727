// A producer of sarama with its default settings: defaults BROKERS TOPIC RATE. See ../../defaults/producers.ts.
package main

import (
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

func main() {
	rate, _ := strconv.Atoi(os.Args[3])
	config := sarama.NewConfig()
	// This only reports the acknowledgements, which the producer awaits anyway.
	config.Producer.Return.Successes = true
	producer, err := sarama.NewAsyncProducer(strings.Split(os.Args[1], ","), config)
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		for {
			select {
			case message := <-producer.Successes():
				fmt.Println("acknowledged", message.Value)
			case err := <-producer.Errors():
				fmt.Println("error", err)
			}
		}
	}()
	for number := 0; ; number++ {
		producer.Input() <- &sarama.ProducerMessage{Topic: os.Args[2], Value: sarama.StringEncoder(fmt.Sprint("sarama-", number))}
		time.Sleep(time.Second / time.Duration(rate))
	}
}
