/**
 * Brokers that are some milliseconds apart, under 1,000 messages of 1 kB a second on 30 partitions, with a transaction
 * over two partitions beside them. The client is near to all brokers.
 */
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../../src/client/index.ts'
import type { Network } from '../../test/support/network.ts'
import { freePort } from '../../test/support/ports.ts'
import { percentiles } from '../harness.ts'
import type { Values } from './figures.ts'
import { startSends } from './paced-sends.ts'
import type { ClusterSubject } from './subject.ts'

const partitions = 30

/** Puts a proxy before each broker of a plain network, which delays each direction by half the round trip. */
export async function delayed (network: Network, roundTripMs: number): Promise<Network> {
  const forward = (from: Socket, to: Socket): void => {
    // The reads of one turn share a timer and a write, which leaves more of the machine to the brokers.
    const pieces: Buffer[] = []
    const write = (due: Buffer[]): void => {
      to.cork()
      for (const bytes of due) to.write(bytes)
      to.uncork()
    }
    from.on('data', (bytes: Buffer) => {
      if (pieces.push(bytes) === 1) setImmediate(() => setTimeout(write, roundTripMs / 2, pieces.splice(0)))
    })
    from.on('error', () => {}).on('close', () => setTimeout(() => to.destroy(), roundTripMs / 2))
  }
  const closed = new AbortController()
  const places = []
  for (const place of network.places) {
    const port = await freePort()
    const server = createServer({ noDelay: true }, near => {
      const far = connect({ host: place.host, port: Number(place.raftAddress.split(':')[1]), noDelay: true })
      forward(near, far)
      forward(far, near)
    })
    await once(server.listen({ port, host: place.host, signal: closed.signal }), 'listening')
    places.push({ ...place, toldRaftAddress: `${place.host}:${port}` })
  }
  return { ...network, places, close: async () => closed.abort() }
}

async function electionsOf ({ addresses }: ClusterSubject): Promise<number> {
  const pages = await Promise.all(addresses.map(async at => await (await fetch(`http://${at}/metrics`)).text()))
  return pages.join('\n').matchAll(/^ringmq_elections_total\S* (\d+)/gm).map(line => Number(line[1]))
    .reduce((sum, count) => sum + count)
}

export async function distant (subject: ClusterSubject, seconds: number): Promise<Values> {
  const client = new RingMQ({ brokers: [...subject.addresses] })
  const value = Buffer.alloc(1000, 1)
  const messageOf = (index: number) => ({ topic: 'distant', partition: index % partitions, value })
  try {
    await client.admin().ensureTopic({ name: 'distant', partitions, replicas: 3 })
    const [producer, transactional] = [client.producer(), client.producer({ transactionalId: 'distant' })]
    const transact = async (index: number) =>
      await transactional.transaction(async tx =>
        await Promise.all([index, index + 1].map(at => tx.send(messageOf(at))))
      )
    // The first transaction creates an internal topic, whose elections are needed.
    await transact(0)
    await sleep(Math.min(seconds, 15) * 1000)
    const before = await electionsOf(subject)
    const pauses = monitorEventLoopDelay()
    pauses.enable()
    const stop = startSends(1000, async index => await producer.send(messageOf(index)))
    const transactionsMs: number[] = []
    for (const end = performance.now() + seconds * 1000; performance.now() < end; await sleep(500)) {
      const startedAt = performance.now()
      await transact(transactionsMs.length)
      transactionsMs.push(performance.now() - startedAt)
    }
    const [sends, transactions] = [await stop(), percentiles(Float64Array.from(transactionsMs))]
    pauses.disable()
    return {
      elections: await electionsOf(subject) - before,
      'longest pause of the proxies, ms': pauses.max / 1e6,
      'failed sends': sends.failed,
      'send: median ms': sends.p50,
      'send: p99 ms': sends.p99,
      'transaction: median ms': transactions.p50,
      'transaction: p99 ms': transactions.p99
    }
  } finally {
    await client.close()
  }
}
