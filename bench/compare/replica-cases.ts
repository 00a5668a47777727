/** The cases of the comparison that run on three brokers. */
import { pacedCase } from './paced-turns.ts'
import { distantCase, megabytesCase, messagesCase, type ReplicaLoad } from './replica-turns.ts'
import type { Group } from './case.ts'

export function replicaGroups (smoke: boolean): Group[] {
  const size = (count: number): number => smoke ? Math.max(2, Math.round(count / 100)) : count
  const keyed = { partitions: size(100), hasKeys: true, consumers: 2, producerSettings: { 'linger.ms': 5 } }
  const prompt = { ...keyed, perSecond: 1000, firstMessages: size(20_000), messages: size(3000) }
  const ordinary = { ...prompt, producerSettings: { 'linger.ms': 25 } }
  const events = { isJson: true, groups: 3 }
  const zstd = { 'compression.type': 'zstd' }
  const production = {
    ...ordinary,
    ...events,
    perSecond: 10_000,
    firstMessages: size(100_000),
    messages: size(30_000),
    producerSettings: { ...ordinary.producerSettings, ...zstd }
  }
  const wide = { ...ordinary, partitions: size(400), perSecond: 300, firstMessages: size(6000), messages: size(900) }
  const bulk = { partitions: 6, messages: size(100_000), tailMs: 0 }
  const large = { ...bulk, messages: size(200_000), producerSettings: { 'batch.size': 256 * 1024 } }
  const oneBusy = (partitions: number): ReplicaLoad => ({
    sharedTopic: `one-of-${partitions}`,
    partitions: size(partitions),
    messages: size(1000),
    valueBytes: 100,
    consumers: 1,
    isSerial: true,
    producerSettings: { 'linger.ms': 0 }
  })
  // A producer has at most five requests in flight, so it takes several to fill the link.
  const distant = { partitions: 1, producers: 4, valueBytes: 50_000, producerSettings: { 'batch.size': 1_000_000 } }
  // Compilers count calls, not bytes, so small requests warm a server up much sooner.
  const small = {
    ...keyed,
    partitions: 12,
    messages: 10_000,
    valueBytes: 300,
    producerSettings: { 'batch.size': 400, 'max.request.size': 1500, 'buffer.memory': 40_000 }
  }
  const smallEvents = { ...small, ...events, producerSettings: { ...small.producerSettings, ...zstd } }
  const cases = [
    messagesCase('ordinary', ordinary),
    messagesCase('linger-5', prompt),
    messagesCase('wide', wide),
    messagesCase('flood', { ...keyed, messages: size(200_000), tailMs: size(1000) }),
    megabytesCase('replicas', { ...bulk, flush: 'os' }),
    megabytesCase('replicas-synced', bulk),
    megabytesCase('large-batches', { ...large, flush: 'os' }),
    // These cases come last, because their topics stay.
    pacedCase('replicas-paced', size(3000)),
    ...[10, 1000].flatMap(partitions => [
      messagesCase(`java-1-of-${partitions}`, oneBusy(partitions)),
      messagesCase(`sdk-1-of-${partitions}`, { ...oneBusy(partitions), usesSdk: true })
    ])
  ]
  const tlsCases = [messagesCase('production', production), messagesCase('ordinary-tls', ordinary)]
  const cluster = { kind: 'cluster', flush: 'always', isBulk: true } as const
  return [
    { ...cluster, warmUp: messagesCase('warm-up', small), cases },
    { ...cluster, warmUp: messagesCase('warm-up', smallEvents), hasTls: true, cases: tlsCases },
    // At 60 ms, a small machine may run out of CPU before the link is full.
    ...[60, 200].map(roundTripMs => ({
      ...cluster,
      roundTripMs,
      cases: [distantCase(roundTripMs, { ...distant, messages: size(3000) })]
    }))
  ]
}
