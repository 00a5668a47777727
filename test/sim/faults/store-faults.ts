/** What the archive's store does to one broker or to all, and the other faults that only tiered seeds have. */
import type { FaultKind } from './fault-kind.ts'

/** archive/bucket.ts carries them out. */
export const storeFaultNames = [
  'store-down',
  'store-hangs',
  'store-refuses-writes',
  'store-drops-writes',
  'store-changes-writes',
  'store-changes-reads',
  'store-hides-objects'
] as const
export type StoreFault = typeof storeFaultNames[number]

const wrongClock = (name: string, sign: number): FaultKind => ({
  name,
  once: true,
  lastsMs: 5000,
  begin: (_field, { clock }, strength) => {
    // The error lies between five minutes and a month.
    const ms = sign * Math.floor(300_000 * 9000 ** strength)
    clock.jump(ms)
    return () => clock.jump(-ms)
  }
})

export const storeFaults: readonly FaultKind[] = [
  ...storeFaultNames.map((name): FaultKind => ({
    name,
    everywhere: true,
    lastsMs: 5000,
    begin: ({ brokers }, broker, strength) => {
      const lists = (strength < 0.3 ? [broker] : brokers).map(({ storeFaults }) => storeFaults)
      for (const list of lists) list.push(name)
      return () => {
        for (const list of lists) list.splice(list.indexOf(name), 1)
      }
    }
  })),
  wrongClock('clock-ahead', 1),
  wrongClock('clock-behind', -1)
]
