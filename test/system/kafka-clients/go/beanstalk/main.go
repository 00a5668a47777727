// One connection of go-beanstalk, for test/system/kafka-clients/jobs/connection.ts: it reads commands of beanstalkd's protocol as JSON lines, and writes
// their answers.
//
//	beanstalk HOST PORT   ends with its connection
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/beanstalkd/go-beanstalk"
)

var words = map[error]string{
	beanstalk.ErrNotFound:  "NOT_FOUND",
	beanstalk.ErrTimeout:   "TIMED_OUT",
	beanstalk.ErrDeadline:  "DEADLINE_SOON",
	beanstalk.ErrJobTooBig: "JOB_TOO_BIG",
	beanstalk.ErrInternal:  "INTERNAL_ERROR",
	beanstalk.ErrDraining:  "DRAINING",
}

func main() {
	client, err := beanstalk.Dial("tcp", net.JoinHostPort(os.Args[1], os.Args[2]))
	if err != nil {
		fail(err)
	}
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var args arguments
		if err := json.Unmarshal(lines.Bytes(), &args); err != nil {
			fail(err)
		}
		answer, err := run(client, args.text(0), args[1:])
		out := map[string]any{"answer": answer}
		if err != nil {
			word, isKnown := words[errors.Unwrap(err)]
			if !isKnown {
				fail(err)
			}
			out = map[string]any{"refusal": word}
		}
		if err := json.NewEncoder(os.Stdout).Encode(out); err != nil {
			fail(err)
		}
	}
}

// run leaves `use`, `watch` and `ignore` to the client, which sends them before the next command that needs them.
func run(client *beanstalk.Conn, command string, args arguments) (any, error) {
	switch command {
	case "put":
		var body []byte
		args.read(3, &body)
		return client.Put(body, uint32(args.number(0)), args.seconds(1), args.seconds(2))
	case "reserve":
		return pair(client.Reserve(time.Hour))
	case "reserve-with-timeout":
		return pair(client.Reserve(args.seconds(0)))
	case "reserve-job":
		body, err := client.ReserveJob(args.number(0))
		return pair(args.number(0), body, err)
	case "delete":
		return nil, client.Delete(args.number(0))
	case "release":
		return nil, client.Release(args.number(0), uint32(args.number(1)), args.seconds(2))
	case "bury":
		return nil, client.Bury(args.number(0), uint32(args.number(1)))
	case "touch":
		return nil, client.Touch(args.number(0))
	case "kick":
		return client.Kick(int(args.number(0)))
	case "kick-job":
		return nil, client.KickJob(args.number(0))
	case "peek":
		body, err := client.Peek(args.number(0))
		return pair(args.number(0), body, err)
	case "peek-ready":
		return pair(client.PeekReady())
	case "peek-delayed":
		return pair(client.PeekDelayed())
	case "peek-buried":
		return pair(client.PeekBuried())
	case "use":
		client.Tube.Name = args.text(0)
		return nil, nil
	case "watch":
		client.TubeSet.Name[args.text(0)] = true
		return len(client.TubeSet.Name), nil
	case "ignore":
		delete(client.TubeSet.Name, args.text(0))
		return len(client.TubeSet.Name), nil
	case "list-tubes":
		return client.ListTubes()
	case "pause-tube":
		return nil, beanstalk.NewTube(client, args.text(0)).Pause(args.seconds(1))
	case "stats":
		return client.Stats()
	case "stats-tube":
		return beanstalk.NewTube(client, args.text(0)).Stats()
	case "stats-job":
		return client.StatsJob(args.number(0))
	}
	return nil, fmt.Errorf("%s: no such command", command)
}

func pair(id uint64, body []byte, err error) (any, error) {
	return []any{id, body}, err
}

type arguments []json.RawMessage

func (args arguments) read(index int, to any) {
	if err := json.Unmarshal(args[index], to); err != nil {
		fail(err)
	}
}

func (args arguments) text(index int) (text string) {
	args.read(index, &text)
	return text
}

func (args arguments) number(index int) (number uint64) {
	args.read(index, &number)
	return number
}

func (args arguments) seconds(index int) time.Duration {
	return time.Duration(args.number(index)) * time.Second
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}
