/** What goes wrong between brokers. Ways are cut one by one, and mended by who cut them: overlapping faults add up. */
import type { Battlefield, FaultKind } from './fault-kind.ts'

type Way = readonly [from: number, to: number]

function cutAll ({ peers }: Battlefield, ways: readonly Way[]): () => void {
  for (const [from, to] of ways) peers.cut(from, to)
  return () => {
    for (const [from, to] of ways) peers.mend(from, to)
  }
}

function others ({ brokers }: Battlefield, number: number): number[] {
  return brokers.map(broker => broker.number).filter(other => other !== number)
}

const farRoundTripMs = 250

export const networkFaults: readonly FaultKind[] = [
  {
    name: 'isolated',
    multi: true,
    lastsMs: 10_000,
    begin: (field, { number }) =>
      cutAll(field, others(field, number).flatMap((other): Way[] => [[number, other], [other, number]]))
  },
  {
    name: 'mute',
    multi: true,
    lastsMs: 8000,
    begin: (field, { number }) => cutAll(field, others(field, number).map((other): Way => [number, other]))
  },
  {
    name: 'deaf',
    multi: true,
    lastsMs: 8000,
    begin: (field, { number }) => cutAll(field, others(field, number).map((other): Way => [other, number]))
  },
  {
    name: 'split',
    everywhere: true,
    multi: true,
    lastsMs: 10_000,
    begin: field => {
      const { brokers, random } = field
      const left = new Set(brokers.filter(() => random.next() < 0.5).map(({ number }) => number))
      const ways = brokers.flatMap(({ number }) =>
        others(field, number).filter(other => left.has(number) !== left.has(other)).map((other): Way => [number, other])
      )
      return cutAll(field, ways)
    }
  },
  {
    name: 'link-cut',
    everywhere: true,
    multi: true,
    lastsMs: 10_000,
    begin: (field, { number }) => {
      const { random, peer } = field
      if (peer !== undefined) return cutAll(field, [[number, peer]])
      const candidates = others(field, number)
      const other = candidates[Math.floor(random.next() * candidates.length)]!
      return cutAll(field, random.next() < 0.5 ? [[number, other]] : [[number, other], [other, number]])
    }
  },
  {
    name: 'bad-network',
    everywhere: true,
    multi: true,
    lastsMs: 15_000,
    begin: ({ peers: { weather }, random }) => {
      const change = {
        latencyMs: 20 * random.next(),
        loses: 0.1 * random.next(),
        doubles: 0.05 * random.next(),
        delays: 0.1 * random.next()
      }
      const names = ['latencyMs', 'loses', 'doubles', 'delays'] as const
      for (const name of names) weather[name] += change[name]
      // Not quite what it was: the sums of fractions are not exact.
      return () => {
        for (const name of names) weather[name] = Math.max(0, weather[name] - change[name])
      }
    }
  },
  {
    name: 'far',
    multi: true,
    lastsMs: 15_000,
    begin: ({ peers: { distancesMs } }, { number }) => {
      distancesMs[number]! += farRoundTripMs / 2
      return () => {
        distancesMs[number]! -= farRoundTripMs / 2
      }
    }
  },
  {
    name: 'blackout',
    everywhere: true,
    losesUnsynced: true,
    losesAllUnsynced: true,
    multi: true,
    lastsMs: 3000,
    begin: ({ brokers }) => {
      for (const broker of brokers) broker.crash()
      return () => {
        for (const broker of brokers) broker.start()
      }
    }
  }
]
