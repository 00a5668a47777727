/**
 * `npm run bench compaction [-- --rows cost,latency,many-keys --servers ringmq,kafka --rounds N --smoke]`: fills a
 * topic, changes its policy to `compact`, watches the broker until the topic is clean, and verifies what is left.
 *
 * | case | work |
 * |---|---|
 * | `cost` | five million records of 1 KiB with 500,000 keys, on a broker that does nothing else |
 * | `latency` | the same, while two other topics, one without syncs, get 100 writes a second |
 * | `many-keys` | ten times the keys that RingMQ's smallest key map holds, in twice as many short records |
 *
 * `latency` also writes to an idle broker at the same moments. This control shows what the machine adds.
 */
import { loadavg } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { KeyMap } from '../../src/storage/log/compaction/key-map.ts'
import { benchOptions, figure, settleDisk, wants } from '../harness.ts'
import { Client } from '../../test/support/wire/client.ts'
import { Fetcher } from '../loads/fetch.ts'
import { type Cpu, cpuSince, readBytesOfProcess } from '../../test/support/process-stats.ts'
import { dataFolder, startRingmq } from '../../test/support/programs/subjects.ts'
import { brokers, type CompactingBroker } from './brokers.ts'
import { keyBytes, KeyedTopic, type Shape } from './keyed-topic.ts'
import { Probe } from './probe.ts'

interface BenchCase {
  readonly shape: () => Shape
  readonly mapBytes?: number
  readonly hasProbe?: boolean
}

interface Compacted {
  readonly startMs: number
  readonly endMs: number
  readonly cpu: Cpu
  /** The largest rise of the resident memory. */
  readonly grownBytes: number
  /** The number of times that the clean end advanced. */
  readonly rounds: number
}

const options = benchOptions()
const share = options.smoke ? 0.002 : 1
/** The time for a changed setting to take effect, and for a broker to finish what it does in the background. */
const settleMs = options.smoke ? 1000 : 3000
const quietWindowMs = options.smoke ? 200 : 20_000
const compactionMsMax = 3_600_000
const pollMs = 50
const smallMapBytes = 32 << 20

const usual = (): Shape => ({ records: 5_000_000 * share, keys: 500_000 * share, valueBytes: 1024 })
const cases: Record<string, BenchCase> = {
  cost: { shape: usual },
  latency: { shape: usual, hasProbe: true },
  'many-keys': {
    shape () {
      const keys = Math.ceil(10 * capacityOf(smallMapBytes) * share)
      return { records: 2 * keys, keys, valueBytes: 8 }
    },
    mapBytes: smallMapBytes
  }
}

function capacityOf (bytesMax: number): number {
  const map = new KeyMap({ bytesMax, keysMax: Infinity, seed: 0 })
  const key = new DataView(new ArrayBuffer(keyBytes))
  while (map.put(key, 0, keyBytes, map.size)) key.setInt32(0, map.size)
  return map.size
}

/** The CPU time covers everything from the change of the policy until the replaced segments are removed. */
async function compact (broker: CompactingBroker, topic: KeyedTopic): Promise<Compacted> {
  const { server } = broker
  const cpuBefore = server.cpu
  const readBefore = readBytesOfProcess(server.pid)
  const changedMs = performance.now()
  let startMs = changedMs
  let lowestBytes = server.memory.rssBytes
  let grownBytes = 0
  const cleanEnds = new Set<number>()
  await topic.compact()
  for (let cleanEnd = 0; cleanEnd < topic.end;) {
    if (performance.now() - changedMs > compactionMsMax) throw new Error(`compaction is stuck at offset ${cleanEnd}`)
    // Both brokers look for work only now and then, so the clock starts when they read more than an idle one does.
    if (readBytesOfProcess(server.pid) - readBefore < (32 << 20) * share) startMs = performance.now()
    await sleep(pollMs)
    const { rssBytes } = server.memory
    lowestBytes = Math.min(lowestBytes, rssBytes)
    grownBytes = Math.max(grownBytes, rssBytes - lowestBytes)
    cleanEnd = await broker.cleanEnd()
    if (cleanEnd > 0) cleanEnds.add(cleanEnd)
  }
  const endMs = performance.now()
  await sleep(settleMs)
  return { startMs, endMs, cpu: cpuSince(cpuBefore, server.cpu), grownBytes, rounds: cleanEnds.size }
}

/** Compacts between two quiet windows, and prints the latencies of all three. */
async function compactWithProbes (broker: CompactingBroker, topic: KeyedTopic): Promise<Compacted> {
  const control = await startRingmq({ flush: 'always', dataDir: dataFolder('control') })
  const targets = [
    { name: 'another topic', port: broker.port, settings: {} },
    { name: 'another topic without syncs', port: broker.port, settings: broker.unsynced },
    { name: 'an idle broker', port: control.port, settings: {} }
  ]
  const probes = await Promise.all(
    targets.map(({ port, settings }, index) => Probe.start(port, `other-${index}`, settings, 5000 * share))
  )
  // A virtual disk may still be writing the topic, although it has confirmed the sync.
  await sleep(quietWindowMs)
  const beforeMs = performance.now()
  await sleep(quietWindowMs)
  const compacted = await compact(broker, topic)
  const afterMs = performance.now()
  await sleep(quietWindowMs)
  await Promise.all(probes.map(probe => probe.stop()))
  await control.stop()
  for (const [index, { name }] of targets.entries()) {
    const windows = [
      probes[index]!.between(beforeMs, beforeMs + quietWindowMs),
      probes[index]!.between(compacted.startMs, compacted.endMs),
      probes[index]!.between(afterMs, Infinity)
    ]
    const cells = windows.map(({ p50, p99 }) => `${figure(p50)} / ${figure(p99)}`)
    console.log(`  ${name}, p50 / p99 ms before, during and after: ${cells.join(', ')}`)
  }
  return compacted
}

async function run (
  name: string,
  { shape: shapeOf, mapBytes, hasProbe = false }: BenchCase,
  server: string
): Promise<void> {
  const shape = shapeOf()
  console.log(`${name}, ${server}: ${figure(shape.records)} records with ${figure(shape.keys)} keys`)
  await using broker = await brokers[server]!(mapBytes)
  const client = await Client.connect(broker.port)
  const topic = new KeyedTopic(client, shape)
  await topic.fill(broker.unsynced)
  await topic.closeSegment(() => sleep(settleMs))
  if (!options.smoke) {
    settleDisk()
    await sleep(settleMs)
  }
  const { startMs, endMs, cpu, grownBytes, rounds } = await (hasProbe ? compactWithProbes : compact)(broker, topic)
  const load = loadavg()[0]
  client.close()
  const fetcher = await Fetcher.connect(broker.port)
  await topic.verify(fetcher).finally(() => fetcher.close())
  console.log(
    `  ${figure(cpu.user + cpu.system)} CPU s (${figure(cpu.user)} user), ${figure((endMs - startMs) / 1000)} s, ` +
      `RSS +${figure(grownBytes / 2 ** 20)} MiB, rounds ${rounds}, load average ${figure(load)}; the table is right`
  )
}

for (let round = 0; round < options.rounds; round++) {
  for (const [name, benchCase] of Object.entries(cases)) {
    for (const server of Object.keys(brokers)) {
      if (wants(options.rows, name) && wants(options.servers, server)) await run(name, benchCase, server)
    }
  }
}
