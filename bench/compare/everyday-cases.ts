/** The cases in which one broker with its default settings unpacks batches, syncs a flood, or serves a backlog. */
import { backlogCase, type EverydayLoad, mixedCase, securedCase, sendsCase } from './everyday-turns.ts'
import type { Group } from './case.ts'
import { firstRestMs } from './targets.ts'

const codecs = ['lz4', 'snappy', 'zstd', 'gzip']

const packed = (codec: string, load: EverydayLoad): EverydayLoad => ({
  ...load,
  topicSettings: { 'cleanup.policy': 'compact' },
  producerSettings: { ...load.producerSettings, 'compression.type': codec }
})

/** @param share  multiplies the length of a turn, but not the size of a backlog */
export function everydayGroup (smoke: boolean, share = 1): Group {
  const size = (count: number): number => smoke ? count / 100 : count
  const turn = (count: number): number => Math.max(1, Math.round(share * size(count)))
  const restMs = smoke ? 0 : firstRestMs
  const events = { partitions: 12, isJson: true, users: 100_000 }
  const paced = { ...events, consumers: 1, perSecond: 40_000, messages: turn(100_000) }
  const keyed = { ...paced, producerSettings: { 'linger.ms': 20, 'batch.size': 128 * 1024 } }
  const changelog = { ...events, messages: turn(400_000), producerSettings: { 'linger.ms': 100 } }
  const write = { partitions: 8, messages: turn(150_000) }
  const large = { partitions: 8, messages: size(200_000), passes: turn(3) }
  const small = { ...events, messages: size(600_000), passes: turn(3), producerSettings: { 'batch.size': 1024 } }
  const lingering = { ...events, producerSettings: { 'linger.ms': 200 } }
  const wide = { ...lingering, partitions: size(300), messages: size(1_200_000), passes: turn(2) }
  // Compilers count calls, not bytes, so small requests warm a server up much sooner.
  const requests = { ...events, producerSettings: { 'batch.size': 600, 'max.request.size': 1500 } }
  const warming = { ...requests, consumers: 1, messages: size(10_000) }
  const restarts = [['restart', 'SIGTERM'], ['kill', 'SIGKILL']] as const
  // A pass over the small backlog has few fetches, so a restarted broker needs many passes to compile its code.
  const warmUpTurns = Math.ceil(48 / small.passes)
  const cases = [
    // The paced cases come first, because a broker whose load has swung keeps its partitions on several threads.
    ...codecs.map(codec => sendsCase(`keyed-${codec}`, packed(codec, keyed))),
    ...['lz4', 'zstd'].map(codec => sendsCase(`changelog-${codec}`, packed(codec, changelog))),
    ...codecs.map(codec => sendsCase(`flood-${codec}`, { ...packed(codec, changelog), topicSettings: {} })),
    sendsCase('flood-small', changelog),
    sendsCase('write', write),
    securedCase('tls-write', write, { ...requests, messages: size(100_000) }, restMs),
    backlogCase('read-wide', wide),
    // These cases come last, because a restart undoes the warm-up.
    ...restarts.flatMap(([name, signal]) => [
      backlogCase(name, { ...large, restart: { signal, restMs } }),
      { ...backlogCase(`${name}-small`, { ...small, restart: { signal, restMs } }), warmUpTurns }
    ]),
    ...([['restart', 'SIGTERM', large], ['kill', 'SIGKILL', large], ['read-wide', 'SIGTERM', wide]] as const)
      .map(([name, signal, backlog]) =>
        backlogCase(`${name}-first`, { ...backlog, restart: { signal, restMs: restMs / 4 }, isFirstRead: true })
      )
  ]
  const warmUp = mixedCase('warm-up', [warming, ...codecs.map(codec => packed(codec, warming))])
  return { kind: 'plain', flush: 'always', isBulk: true, hasTls: true, warmUp, cases }
}
