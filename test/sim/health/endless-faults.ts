/** The faults that a broker outside the healthy core may keep for ever. */
import type { Battlefield } from '../faults/fault-kind.ts'
import { faultKindOf } from '../nemesis.ts'
import type { SimBroker } from '../sim-broker.ts'

/** Begins a fault. `field.peer` is a broker of the core. */
type Begin = (field: Battlefield, broker: SimBroker) => unknown
type Passing = (field: Battlefield, broker: SimBroker) => () => void

/** Longer than any run. */
const foreverMs = 1e9

const ordinary = (name: string): Passing => (field, broker) => faultKindOf(name).begin(field, broker, 1)

const cutBothWays: Passing = ({ peers, peer }, { number }) => {
  peers.cut(number, peer!)
  peers.cut(peer!, number)
  return () => {
    peers.mend(number, peer!)
    peers.mend(peer!, number)
  }
}

const slowSyncs: Passing = (_, { faults }) => {
  faults.stallMs = 5000
  return () => {
    faults.stallMs = 0
  }
}

/** Another program takes, once a second, all space that the broker has freed. */
const keepFull: Begin = (field, broker) => {
  broker.room(0)
  field.world.plan(1000, 'disk-filled', undefined, () => keepFull(field, broker))
}

/** Repeats a fault. Without a rhythm, the seed draws 0.4 to 3.3 s for the fault, and again for the breaks. */
const flapping = (begin: Passing, rhythm?: readonly [badMs: number, goodMs: number]): Begin => (field, broker) => {
  const { world, random } = field
  const drawMs = (): number => 400 + 2900 * random.next() ** 2
  const [badMs, goodMs] = rhythm ?? [drawMs(), drawMs()]
  const after = (ms: number, work: () => void) => world.plan(ms * (0.8 + 0.4 * random.next()), 'flap', undefined, work)
  const flap = (): void => {
    world.note('flap', broker.number, () => `for about ${Math.round(badMs)} of ${Math.round(badMs + goodMs)} ms`)
    const end = begin(field, broker)
    after(badMs, () => {
      end()
      after(goodMs, flap)
    })
  }
  flap()
}

export const endlessFaults = {
  'hung-disk': (_, { faults }) => (faults.hangMs = foreverMs),
  'hung-syncs': (_, { faults }) => (faults.stallMs = foreverMs),
  'slow-syncs': slowSyncs,
  'write-errors': ordinary('write-errors'),
  'full-disk': keepFull,
  // What the broker frees is its own, so that it may have enough space for a while.
  'filled-disk': ordinary('full-disk'),
  crash: ordinary('crash'),
  pause: ordinary('pause'),
  // The restart is quick enough to fit between two checks of the controller.
  'repeated-kills': flapping(ordinary('kill'), [1, 7000]),
  'repeated-pauses': flapping(ordinary('pause')),
  isolated: ordinary('isolated'),
  mute: ordinary('mute'),
  deaf: ordinary('deaf'),
  'cut-from-peer': cutBothWays,
  'mute-to-peer': ordinary('link-cut'),
  'deaf-to-peer': ({ peers, peer }, { number }) => peers.cut(peer!, number),
  'flapping-link': flapping(cutBothWays),
  'flapping-links': flapping(ordinary('isolated')),
  // A firewall has forgotten one connection. A new one would work.
  'dead-bulk-connection': ({ peers, peer, random }, { number }) =>
    random.next() < 0.5 ? peers.silenceBulk(number, peer!) : peers.silenceBulk(peer!, number),
  // To its peers, this looks like a frozen thread beside one that still answers beats.
  'only-beats': ({ peers }, { number }) => peers.withoutBulk.add(number),
  // The breaks are long enough for a preferred leader to return.
  'relapsing-disk': flapping(slowSyncs, [5000, 25_000]),
  far: ordinary('far')
} as const satisfies Record<string, Begin>

export type EndlessFault = keyof typeof endlessFaults

/** The faults that a broker's peers see at once, and those that show only when it writes. None of them ever pauses. */
export const outages = ['crash', 'pause', 'isolated', 'mute', 'deaf'] as const
export const writeFaults = ['full-disk', 'hung-disk', 'hung-syncs', 'write-errors', 'only-beats'] as const

/** Returns the time after which the cluster must know whether it can rely on a broker with this fault. */
export function noticedMsOf (fault: EndlessFault): number {
  const isAmong = (faults: readonly EndlessFault[]): boolean => faults.includes(fault)
  return fault === 'far' ? 0 : isAmong(outages) ? 2000 : isAmong(writeFaults) ? 10_000 : Infinity
}
