/**
 * `npm run trial differential`: takes the same steps in Apache Kafka and RingMQ, and fails if clients can tell the two
 * apart by more than gaps between messages.
 *
 *   --seed N                    the same steps again, but not the same timing
 *   --steps N                   of all topics together
 *   --topics N, --restarts N
 *   --commit REV, --root DIR    the brokers of an earlier commit or of another checkout
 *   --continue                  does not stop at the first difference, and lists every kind
 *
 * One seed drives three brokers of Apache Kafka and three of RingMQ through the same steps. A step is one action on one
 * topic in both systems, with the comparison that follows it. It produces a batch, ends one of up to three overlapping
 * transactions, changes the leader, moves the partition to one to three replicas, deletes records, changes the cleanup
 * policy, lets retention or compaction run, or reads the topic with kcat. About half of the steps write nothing,
 * because a new message conceals a wrong end offset. Many topics take their steps side by side. In between, one broker
 * or all three restart, and every topic is compared again; that does not count as a step. RingMQ is stopped or killed,
 * and Kafka is always stopped. Both check retention every second.
 *
 * The test names each offset by the number of messages and markers below it, and by its distance from the last of them:
 * `5+2` lies two offsets beyond the end of the fifth. Kafka's distances are all 0, so gaps between messages pass,
 * whereas an end offset that is too high does not. It compares:
 *
 * - ListOffsets at both isolation levels, the response to DeleteRecords, and whether an epoch's end implies truncation.
 * - Fetches from every position that was ever reported, at every replica: errors, offsets, records and control types.
 *   It also checks that a fetch waits at the end, and not before it.
 * - What consumers of Java, librdkafka, franz-go and kafka-go deliver throughout the run, where they find the end, what
 *   they commit, and their lag.
 *
 * RingMQ's leader must be right in its first successful response after a step. Followers, consumers and Kafka get time
 * to catch up. Apart from the documented differences, the test leaves out only what two correct systems need not agree
 * on. Compacted ranges are compared as tables, because cleaners choose their own segments. For the same reason,
 * retention always removes everything, and DeleteRecords names no offset inside a compacted range. Readers of committed
 * messages may get different abort markers, but must end at the same position, and must never deliver an aborted
 * message.
 *
 * At a difference, the trial keeps its folder with the data and the logs. `evidence-TOPIC-on-SYSTEM.txt` then has each
 * consumer's position, and each broker's view of the partition, the groups and the connections. The consumers' logs
 * have Java's requests and threads, librdkafka's statistics, and the stacks of the Go programs.
 *
 * The full run takes about ten minutes. CI takes 32 steps without a restart.
 */
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { checkOut } from '../../../support/earlier-commit.ts'
import { runDifferential } from './trial.ts'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    steps: { type: 'string', default: '2000' },
    topics: { type: 'string', default: '40' },
    restarts: { type: 'string', default: '4' },
    commit: { type: 'string' },
    root: { type: 'string' },
    continue: { type: 'boolean', default: false }
  }
})

function countOf (name: 'seed' | 'steps' | 'topics' | 'restarts', least: number): number {
  const count = Number(values[name])
  if (!Number.isInteger(count) || count < least) throw new Error(`--${name} takes a whole number from ${least} on`)
  return count
}

await runDifferential({
  seed: countOf('seed', 0),
  steps: countOf('steps', 1),
  topics: countOf('topics', 1),
  restarts: countOf('restarts', 0),
  root: values.commit === undefined ? values.root && resolve(values.root) : checkOut(values.commit),
  continues: values.continue,
  log: line => console.log(`${process.uptime().toFixed(0).padStart(5)} s  ${line}`)
})
