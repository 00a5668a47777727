/** Draws a machine, its partitions and the clients of each phase from a seed. */
import type { RandomSource } from '../../../src/base/prng.ts'

export interface PartitionTraits {
  /** It cannot move, for example because it is being compacted. */
  readonly isPinned: boolean
  /** It has replicas, so that it does not follow its clients. */
  readonly isReplicated?: boolean
  /** Its size is that of remembered outcomes, and not of a backlog. */
  readonly onlyRemembers?: boolean
  /** The factor by which its counted work misstates its cost. */
  readonly bias: number
}

export interface ClientTraits {
  readonly home: number
  readonly usesTls: boolean
  /** The threads' worth of work that it would cause if nothing made it wait. */
  readonly demand: number
  /** The share of its work for each of its partitions. */
  readonly shares: ReadonlyArray<readonly [partition: number, share: number]>
}

export interface Phase {
  readonly clients: readonly ClientTraits[]
  /** For how long in every 15 seconds all clients pause. */
  readonly pauseMs: number
}

export interface Scenario {
  readonly threads: number
  readonly cores: number
  /** `restarted` packs too, but begins with the partitions spread. */
  readonly placement: 'spread' | 'packed' | 'restarted'
  /** How long a thread takes to start on demand. Without it, all run from the beginning. */
  readonly startMs?: number
  /** The share of a request's cost that falls on the thread of its connection. */
  readonly socketShare: number
  /** What a request costs each of its threads in addition, if they differ. */
  readonly crossingShare?: number
  /** The longest time that a move takes, and by which a sample is late. */
  readonly moveMsMax: number
  readonly lateMsMax: number
  readonly partitions: readonly PartitionTraits[]
  readonly phases: readonly Phase[]
}

export function drawScenario ({ next }: RandomSource, isPacking: boolean): Scenario {
  const below = (end: number): number => Math.floor(next() * end)
  const oneOf = <T>(...choices: T[]): T => choices[below(choices.length)]!
  const threads = oneOf(2, 3, 4, 4, 8, 16, oneOf(64, 2 + below(63)))
  const [pinnedShare, tlsShare, biasMax] = [oneOf(0, 0, 0.3), oneOf(0, 0.5, 1), oneOf(1, 1, 2)]
  const replicatedShare = isPacking ? oneOf(0, 0.5, 1) : 0
  const partitions: PartitionTraits[] = []
  const topics = Array.from(
    { length: 1 + below(threads / 4) },
    () =>
      Array.from(
        { length: oneOf(2, 3, 8, 8, 16) },
        () =>
          partitions.push({
            isPinned: next() < pinnedShare,
            isReplicated: isPacking && next() < replicatedShare,
            bias: biasMax ** (2 * next() - 1)
          }) - 1
      )
  )

  const clientsOf = (topic: readonly number[], count: number, demand: number): ClientTraits[] => {
    const [skew, hottest, isNarrow] = [oneOf(0, 0, 1, 2), below(topic.length), count > 1 && next() < 0.3]
    const weights = topic.map((_, index) => 1 / (1 + (index + hottest) % topic.length) ** skew)
    const total = weights.reduce((sum, weight) => sum + weight)
    return Array.from({ length: count }, () => ({
      home: below(threads),
      usesTls: next() < tlsShare,
      demand: demand / count,
      shares: isNarrow ? [[oneOf(...topic), 1]] : topic.map((partition, index) => [partition, weights[index]! / total])
    }))
  }
  // One light client draws each topic to its thread. Then all topics change their load at the same moment, twice.
  const gathering = { clients: topics.flatMap(topic => clientsOf(topic, 1, 0.2)), pauseMs: 0 }
  const drawPhase = (): Phase => ({
    clients: topics.flatMap(topic => clientsOf(topic, oneOf(1, 2, 6), oneOf(0.4, 1.2, 2, 5) * (0.5 + next()))),
    pauseMs: oneOf(0, 0, 0, 5000)
  })
  return {
    threads,
    placement: isPacking ? oneOf('packed', 'restarted') : 'spread',
    cores: oneOf(1, Math.ceil(threads / 2), threads, threads + 2, threads + 2),
    socketShare: 0.1 + 0.4 * next(),
    moveMsMax: oneOf(100, 500, 4000),
    lateMsMax: oneOf(0, 300, 3000),
    partitions,
    phases: [gathering, drawPhase(), drawPhase()]
  }
}
