/**
 * `npm run trial names -- [--dns down|slow] [--seconds 600]`
 *
 * Three brokers with two threads know each other by name, in namespaces with their own name servers. With `down`, the
 * servers first return errors and later nothing. With `slow`, the first one is silent, so each lookup takes 5 s.
 * Meanwhile the brokers pause in turn for 5 s, and one of them is restarted at half time.
 *
 * No send may fail and no message may be lost. The restarted broker must be in sync again once lookups succeed, however
 * slowly, and its log must name them. The trial needs Linux, `unshare` and `ip`.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { RingMQ } from '../../../src/client/index.ts'
import { Cluster } from '../../support/cluster.ts'
import { enterNamespaces, isInside } from '../../support/namespaces.ts'
import { openNetwork } from '../../support/network.ts'
import { poll, until } from '../../support/until.ts'
import { serveNames } from './name-servers.ts'

const { values: { dns, seconds } } = parseArgs({
  options: { dns: { type: 'string', default: 'down' }, seconds: { type: 'string', default: '600' } }
})
assert(dns === 'down' || dns === 'slow', '--dns is down or slow')
if (!isInside()) {
  const result = await enterNamespaces(process.argv.slice(1))
  if (typeof result === 'string') throw new Error(`no namespaces can be made: ${result}`)
  process.exit(result)
}

const topic = 'orders'
const indexes = [0, 1, 2]
const [pauseMs, roundMs, recoveryMsMax] = [5000, 15_000, 90_000]
const rounds = Math.ceil(1000 * Number(seconds) / roundMs)
const nameOf = (index: number): string => `broker-${index + 1}.mq.test`
const say = (text: string): void => console.log(`${(performance.now() / 1000).toFixed(1).padStart(6)} s  ${text}`)

const folder = mkdtempSync(join(tmpdir(), 'ringmq-names-'))
const setServers = serveNames(folder, new Map(indexes.map(index => [nameOf(index), '127.0.0.1'])))
const plain = await openNetwork('plain', indexes.length)
const places = plain.places.map((place, index) => ({
  ...place,
  toldRaftAddress: place.raftAddress.replace(place.host, nameOf(index))
}))
const flags = ['--threads', '2', '--jobs-port', '0']
const cluster = await Cluster.start({ network: { ...plain, places }, folder, flags })
const client = new RingMQ({ brokers: cluster.addresses, timeout: '30s' })
const over = new AbortController()

async function disturb (): Promise<void> {
  if (dns === 'down') setServers('fails', 'fails')
  else setServers('silent', 'responds')
  for (let round = 0; round < rounds; round++) {
    const index = round % indexes.length
    if (dns === 'down' && round === Math.floor(rounds / 3)) setServers('silent', 'silent')
    cluster.pause(index)
    await sleep(pauseMs)
    cluster.resume(index)
    await sleep(roundMs - pauseMs)
    if (round === Math.floor(rounds / 2)) await restart()
  }
  setServers('silent', 'responds')
  say('the pauses are over, and lookups take 5 s')
  await awaitSync()
  // With its saved addresses the broker is in sync before its first lookup ends, which takes 20 s on silent servers.
  await until(() => /a DNS lookup (was slow|failed)/.test(cluster.nodes[0]!.process!.output), 'the log names a lookup')
}

async function restart (): Promise<void> {
  await awaitSync()
  const page = await fetch(`http://${cluster.addresses[1]}/api/v1/topics/${topic}/messages`)
  assert.equal(page.status, 200, await page.text())
  say('the console reads all partitions')
  const { exit, tookMs } = await cluster.stop(0)
  say(`a broker has stopped in ${Math.round(tookMs)} ms`)
  assert.equal(exit.code, 0)
  await cluster.start(0)
  say('it runs again')
  if (dns === 'slow') await awaitSync()
}

async function awaitSync (): Promise<void> {
  await cluster.isHealthy(topic, recoveryMsMax)
  say('all replicas are in sync')
}

async function writeAndRead (partition: number): Promise<void> {
  const producer = client.producer()
  const sent: string[] = []
  let slowestMs = 0
  while (!over.signal.aborted) {
    const [value, startMs] = [String(sent.length), performance.now()]
    await producer.send({ topic, partition, value })
    sent.push(value)
    slowestMs = Math.max(slowestMs, performance.now() - startMs)
    await sleep(500)
  }
  const reader = client.reader({ topic })
  const read: string[] = []
  // The leadership may be on its way back to a broker that was paused.
  const end = await poll(async () => await cluster.endOf(topic, partition).catch(() => -1), offset => offset >= 0)
  for (let offset = 0; offset < end;) {
    const { messages, nextOffset } = await reader.fetch({ partition, offset })
    read.push(...messages.map(({ value }) => String(value)))
    offset = nextOffset
  }
  assert.deepEqual(read, sent)
  say(`partition ${partition} has all ${sent.length} messages; the slowest send took ${Math.round(slowestMs)} ms`)
}

try {
  await client.admin().createTopic({ name: topic, partitions: indexes.length, replicas: indexes.length })
  await awaitSync()
  await Promise.all([disturb().then(() => over.abort()), ...indexes.map(writeAndRead)])
  say(`ok: DNS was ${dns} during ${rounds} pauses and a restart`)
} catch (error) {
  console.error(cluster.withLogs(error).message)
  process.exitCode = 1
}
await cluster.close()
rmSync(folder, { recursive: true, force: true })
process.exit()
