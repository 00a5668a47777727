/**
 * `npx node bench/compare.ts [COMMIT --rounds N --rows one-record,batches --servers this,control]`: the CPU that
 * produce and fetch requests, jobs and delayed messages cost this checkout, divided by what they cost an earlier commit
 * (left out: the newest). It tells a change of a few percent also on a busy machine:
 *
 * - All brokers run at the same time and take short turns under load, so each of them has the same good and bad
 *   moments.
 * - Whatever else the machine does only adds to a turn's cost. So the cheapest quarter of the turns counts.
 * - V8 compiles the same source differently from process to process, which is worth a few percent. So each round starts
 *   new processes.
 */
import { freePort } from '../test/ports.ts'
import { checkOut } from './earlier-commit.ts'
import { benchOptions, figure, median, wants } from './harness.ts'
import { runAppends } from './loads/append.ts'
import { Client } from './loads/client.ts'
import { fetchTurn } from './loads/fetch-turns.ts'
import { KafkaAppend, OffsetLedger } from './loads/kafka-append.ts'
import { delayedTurn, jobBatchesTurn, jobsTurn } from './loads/pending-turns.ts'
import { dataFolder, startRingmq, type Subject } from './subjects.ts'
import { Codec, compress, decompress } from '../src/record/compression.ts'
import { batchField, recordBatch, sealBatch } from './wire.ts'

interface Load {
  readonly name: string
  readonly recordsPerBatch: number
  readonly requests: number
  readonly compressed?: boolean
}

interface Broker extends Subject {
  readonly jobsPort: number
}
interface Row {
  readonly name: string
  /** Returns the CPU µs that a request, a job or a delayed message cost. */
  readonly turn: (broker: Broker, topicSettings?: Readonly<Record<string, string>>) => Promise<number>
}

const options = benchOptions()
const [revision = 'HEAD'] = options.names
const loads: readonly Load[] = [
  { name: 'one-record', recordsPerBatch: 1, requests: 4000 },
  { name: 'batches', recordsPerBatch: 15, requests: 1000 },
  { name: 'lz4-batches', recordsPerBatch: 15, requests: 1000, compressed: true }
]
const rows: readonly Row[] = [
  ...loads.map((load): Row => ({ name: load.name, turn: async (broker, topic) => await runTurn(broker, load, topic) })),
  ...[
    { name: 'small-fetches', recordsPerBatch: 1, batches: 200, maxBytes: 1500 },
    { name: 'large-fetches', recordsPerBatch: 15, batches: 600, maxBytes: 1 << 20 }
  ].map((turn): Row => ({ name: turn.name, turn: async broker => await fetchTurn(broker, turn) })),
  { name: 'jobs', turn: async broker => await jobsTurn(broker, broker.jobsPort) },
  { name: 'job-batches', turn: jobBatchesTurn },
  { name: 'delayed', turn: delayedTurn }
]
/**
 * Ways to run this checkout, each with the most that a request may cost there, as a multiple of the earlier commit's
 * cost.
 */
const ways = [
  { key: 'this', name: 'this checkout', flags: [], limit: 1.03 },
  { key: 'control', name: 'the earlier commit again, as a control', flags: [], isControl: true, limit: 1.03 },
  { key: 'unchecked', name: 'with log.check_records off', flags: ['--log-check-records', 'false'], limit: 1.03 },
  {
    key: 'delay',
    name: 'a topic whose messages can be delayed, and are not',
    flags: [],
    topic: { 'ringmq.delay': 'true' },
    limit: 1.5
  }
].filter(({ key }) => wants(options.servers, key))
const connections = 8
const inFlight = 5
const warmupTurns = options.smoke ? 0 : 30
const turns = options.smoke ? 1 : 60

/** Half of the values' bytes are random, so that they shrink as text does. */
const batchOf = ({ recordsPerBatch, compressed = false }: Load): Buffer<ArrayBuffer> => {
  let state = 0x5eed
  const random = (): number => compressed ? (state = state * 1_103_515_245 + 12_345 & 0x7fffffff) >>> 8 & 0xffff : state
  const batch = recordBatch({ count: recordsPerBatch, valueBytes: 1024, timestamp: Date.now(), random })
  if (!compressed) return batch
  const packed = Buffer.concat([
    batch.subarray(0, batchField.records),
    compress(Codec.lz4, batch.subarray(batchField.records))
  ])
  packed.writeInt16BE(Codec.lz4, batchField.attributes)
  sealBatch(packed)
  return packed
}

/** Returns the CPU µs that it takes to unpack the batch of a load. */
function unpackingOf (load: Load): number {
  const records = batchOf(load).subarray(batchField.records)
  const times = Array.from({ length: 2000 }, () => {
    const start = performance.now()
    decompress(Codec.lz4, records, 1 << 20)
    return performance.now() - start
  })
  return 1000 * median(times.slice(1000))
}

/** Runs one turn and returns the CPU µs that a request cost. */
async function runTurn (
  { port, server }: Subject,
  load: Load,
  topicSettings?: Readonly<Record<string, string>>
): Promise<number> {
  const { name, recordsPerBatch, requests } = load
  const client = await Client.connect(port)
  await client.createTopic(name, 1, topicSettings)
  const ledger = new OffsetLedger(await client.offsets(name, 1, -1), requests, recordsPerBatch)
  const batch = batchOf(load)
  const protocols = Array.from(
    { length: connections },
    () => new KafkaAppend(ledger, name, { port, partitions: [0] }, batch, inFlight)
  )
  const { ranSeconds } = await runAppends({
    port,
    connections,
    inFlight,
    warmupRequests: 0,
    requests,
    secondsMax: 60,
    serverPid: server.pid
  }, protocols)
  ledger.verify(await client.offsets(name, 1, -1))
  client.close()
  return ranSeconds / requests * 1e6
}

/** Returns the CPU µs that a request cost each broker. */
async function runRound (subjects: readonly Broker[], row: Row): Promise<number[]> {
  const costs = subjects.map((): number[] => [])
  for (let turn = -warmupTurns; turn < turns; turn++) {
    // The order rotates. Reversing it would give the first and the last broker two turns in a row, with warm caches.
    for (const place of subjects.keys()) {
      const index = (warmupTurns + turn + place) % subjects.length
      const cost = await row.turn(subjects[index]!, ways[index - 1]?.topic)
      if (turn >= 0) costs[index]!.push(cost)
    }
  }
  return costs.map(costs => costs.sort((a, b) => a - b)[costs.length >> 2]!)
}

async function start (folder: string, flags: readonly string[], root?: string): Promise<Broker> {
  const jobsPort = await freePort()
  const subject = await startRingmq({
    flush: 'os',
    threads: 1,
    dataDir: dataFolder(folder),
    flags: [...flags, '--jobs-port', String(jobsPort), '--log-internal-flush', 'os'],
    ...root === undefined ? {} : { root }
  })
  return { ...subject, jobsPort }
}

const root = checkOut(revision)
const wanted = rows.filter(({ name }) => wants(options.rows, name))
const rounds = new Map(wanted.map(row => [row, [] as number[][]]))
for (let round = 0; round < options.rounds; round++) {
  const subjects = [await start('base', [], root)]
  for (const [index, { flags, isControl = false }] of ways.entries()) {
    subjects.push(await start(`way-${index}`, flags, isControl ? root : undefined))
  }
  for (const row of wanted) {
    const costs = await runRound(subjects, row)
    rounds.get(row)!.push(costs)
    console.log(`round ${round + 1}, ${row.name}: ${costs.map(figure).join(', ')} µs`)
  }
  await Promise.all(subjects.map(async subject => await subject.stop()))
}

console.log(
  `| work | CPU µs each, ${revision} | ${
    ways.map(({ name, limit }) => `${name}, ÷ ${revision} (limit ${limit})`).join(' | ')
  } |`
)
console.log(`|---|---|${ways.map(() => '---|').join('')}`)
for (const [{ name }, costs] of rounds) {
  const cells = ways.map(({ limit }, index) => {
    const ratios = costs.map(round => round[index + 1]! / round[0]!)
    const ratio = median(ratios)
    const text = ratio > limit ? `**${ratio.toFixed(3)}**` : ratio.toFixed(3)
    return `${text} (${Math.min(...ratios).toFixed(3)}–${Math.max(...ratios).toFixed(3)})`
  })
  console.log(`| ${name} | ${figure(median(costs.map(([base]) => base!)))} | ${cells.join(' | ')} |`)
}
for (const load of loads) {
  if (load.compressed === true && wants(options.rows, load.name)) {
    console.log(`${load.name}: to unpack one takes ${figure(unpackingOf(load))} µs`)
  }
}
process.exit(0)
