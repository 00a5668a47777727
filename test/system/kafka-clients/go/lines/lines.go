// Package lines is what the programs in this folder share: their command line and the JSON lines they speak.
//
//	PROGRAM produce BROKERS TOPIC CODEC             JSON lines on stdin, to partition 0
//	PROGRAM consume BROKERS TOPIC COUNT ISOLATION   JSON lines on stdout, from the start of partition 0
//	PROGRAM produce-file BROKERS TOPIC PATH         one record a line
//	PROGRAM consume-file BROKERS TOPIC PATH COUNT
//	PROGRAM member BROKERS TOPIC GROUP              events as JSON lines, until stdin ends
//	PROGRAM transact BROKERS ID TIMEOUT_MS          a producer with this transactional id; its commands as JSON lines: see obey
//	PROGRAM chain BROKERS INPUT OUTPUT GROUP ID     copies a topic in transactions, until it is killed
//
// BROKERS are one or more of HOST:PORT, with commas between. The variable CLIENT_LOGIN may hold a login.
package lines

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Header has a name, and a value or nil.
type Header struct {
	Name  string
	Value []byte
}

// Record is one without an offset.
type Record struct {
	Key, Value []byte
	Headers    []Header
}

// Client is what a library has to do.
type Client interface {
	// Produce sends what next returns until that is nil, to partition 0, and waits until all is acknowledged.
	Produce(ctx context.Context, brokers []string, topic, codec string, next func() (*Record, error)) error
	// Consume passes on the first records of partition 0, and none of transactions that are not committed if committedOnly is set.
	Consume(ctx context.Context, brokers []string, topic string, count int, committedOnly bool, each func(*Record) error) error
	// Member reads a topic as a member of a group until the context is over.
	Member(ctx context.Context, brokers []string, topic, group string, events *Events) error
	// Transact opens a producer for transactions.
	Transact(ctx context.Context, brokers []string, id string, timeout time.Duration) (Transactor, error)
	// Chain copies what a group has not read yet, in transactions with its offsets; now and then it aborts one.
	Chain(ctx context.Context, brokers []string, link Link) error
}

// Link is where a chain works.
type Link struct{ Input, Output, Group, ID string }

// ChainRecords is how many of them make a transaction.
const ChainRecords = 20

// ChainTimeout is how long a transaction may stay open whose program was killed.
const ChainTimeout = 10 * time.Second

// Aborts says whether the next transaction is to be aborted.
func Aborts() bool { return rand.IntN(5) == 0 }

// Transactor is a producer with a transactional id.
type Transactor interface {
	Begin() error
	// Send waits until all is acknowledged.
	Send(topic string, values []string) error
	End(commit bool) error
}

// Main runs the command line.
func Main(client Client) {
	if err := run(client, os.Args[1], strings.Split(os.Args[2], ","), os.Args[3], os.Args[4:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(client Client, command string, brokers []string, topic string, rest []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	switch command {
	case "produce":
		return client.Produce(ctx, brokers, topic, rest[0], samplesIn(os.Stdin))
	case "consume":
		return consume(ctx, client, brokers, topic, rest[0], rest[1] == "read_committed", os.Stdout, writeSample)
	case "produce-file":
		file, err := os.Open(rest[0])
		if err != nil {
			return err
		}
		return client.Produce(ctx, brokers, topic, "none", linesIn(file))
	case "consume-file":
		file, err := os.Create(rest[0])
		if err != nil {
			return err
		}
		return consume(ctx, client, brokers, topic, rest[1], false, file, writeLine)
	case "member":
		ctx, stop := context.WithCancel(context.Background())
		go func() {
			_, _ = io.Copy(io.Discard, os.Stdin)
			stop()
		}()
		return client.Member(ctx, brokers, topic, rest[0], &Events{assigned: map[int32]bool{}})
	case "transact":
		timeoutMs, err := strconv.Atoi(rest[0])
		if err != nil {
			return err
		}
		transactor, err := client.Transact(ctx, brokers, topic, time.Duration(timeoutMs)*time.Millisecond)
		if err != nil {
			return err
		}
		return obey(transactor, os.Stdin, os.Stdout)
	case "chain":
		return client.Chain(ctx, brokers, Link{topic, rest[0], rest[1], rest[2]})
	}
	return fmt.Errorf("%s: no such command", command)
}

// obey reads ["begin"], ["send", TOPIC, VALUES...], ["commit"] and ["abort"], and answers {"answer":true} or {"refusal":TEXT}.
func obey(transactor Transactor, from io.Reader, to io.Writer) error {
	commands, answers := json.NewDecoder(from), json.NewEncoder(to)
	for {
		var words []string
		if err := commands.Decode(&words); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		var err error
		switch words[0] {
		case "begin":
			err = transactor.Begin()
		case "send":
			err = transactor.Send(words[1], words[2:])
		default:
			err = transactor.End(words[0] == "commit")
		}
		answer := map[string]any{"answer": true}
		if err != nil {
			answer = map[string]any{"refusal": err.Error()}
		}
		if err := answers.Encode(answer); err != nil {
			return err
		}
	}
}

func consume(ctx context.Context, client Client, brokers []string, topic, countText string, committedOnly bool, to io.Writer, write func(io.Writer, *Record) error) error {
	count, err := strconv.Atoi(countText)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(to)
	if err := client.Consume(ctx, brokers, topic, count, committedOnly, func(record *Record) error { return write(out, record) }); err != nil {
		return err
	}
	return out.Flush()
}

// Events are what happens to a member.
type Events struct {
	mutex    sync.Mutex
	assigned map[int32]bool
}

// Assigned tells of partitions that the member got.
func (events *Events) Assigned(partitions []int32) { events.change(partitions, true) }

// Revoked tells of partitions that it has no longer.
func (events *Events) Revoked(partitions []int32) { events.change(partitions, false) }

func (events *Events) change(partitions []int32, isMine bool) {
	events.mutex.Lock()
	defer events.mutex.Unlock()
	for _, partition := range partitions {
		if isMine {
			events.assigned[partition] = true
		} else {
			delete(events.assigned, partition)
		}
	}
	list := []int32{}
	for partition := range events.assigned {
		list = append(list, partition)
	}
	slices.Sort(list)
	text, _ := json.Marshal(list)
	fmt.Printf("{\"assigned\":%s}\n", text)
}

// Received tells of a record.
func (events *Events) Received(partition int32, offset int64) {
	fmt.Printf("{\"partition\":%d,\"offset\":%d}\n", partition, offset)
}

// Committed tells of an acknowledged commit: the offset of the next record to read.
func (events *Events) Committed(partition int32, offset int64) {
	fmt.Printf("{\"partition\":%d,\"committed\":%d}\n", partition, offset)
}

type sample struct {
	Key     *string      `json:"key"`
	Value   *string      `json:"value"`
	Headers [][2]*string `json:"headers"`
}

func samplesIn(from io.Reader) func() (*Record, error) {
	decoder := json.NewDecoder(from)
	return func() (*Record, error) {
		var next sample
		if err := decoder.Decode(&next); err == io.EOF {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		record := &Record{Key: toBytes(next.Key), Value: toBytes(next.Value)}
		for _, header := range next.Headers {
			record.Headers = append(record.Headers, Header{*header[0], toBytes(header[1])})
		}
		return record, nil
	}
}

func linesIn(from io.Reader) func() (*Record, error) {
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, 1<<20)
	return func() (*Record, error) {
		if !lines.Scan() {
			return nil, lines.Err()
		}
		return &Record{Value: append([]byte{}, lines.Bytes()...)}, nil
	}
}

func writeLine(to io.Writer, record *Record) error {
	_, err := to.Write(append(record.Value, '\n'))
	return err
}

func writeSample(to io.Writer, record *Record) error {
	out := sample{Key: toText(record.Key), Value: toText(record.Value), Headers: [][2]*string{}}
	for _, header := range record.Headers {
		out.Headers = append(out.Headers, [2]*string{&header.Name, toText(header.Value)})
	}
	return json.NewEncoder(to).Encode(out)
}

func toBytes(text *string) []byte {
	if text == nil {
		return nil
	}
	return []byte(*text)
}

func toText(bytes []byte) *string {
	if bytes == nil {
		return nil
	}
	text := string(bytes)
	return &text
}
