/**
 * Serializes everything that a site's future behaviour depends on. It traverses the real classes' fields, so a new
 * field automatically becomes part of the state. `test/support/variants.ts` makes private fields visible.
 */
import type { EntryWriter } from '../../../../../src/storage/pending/entries.ts'
import type { Outcomes } from '../../../../../src/storage/pending/outcomes.ts'
import type { PendingSlots } from '../../../../../src/storage/pending/slots.ts'
import type { Site } from './site.ts'

type Fields = Readonly<Record<string, unknown>>

/** The site itself and what it was made with, memory that is written before it is read, and what is only counted. */
const passedOver: ReadonlySet<string> = new Set([
  '_options',
  '_settings',
  '_replica',
  'replica',
  '_reads',
  '_metrics',
  'out',
  'time',
  '_time',
  '_now',
  'watcher',
  'correlation',
  '_batch',
  '_cursor',
  '_messages',
  '_watch',
  '_bytes',
  '_fileBytes',
  '_fileSlots',
  '_stale',
  '_delivered',
  '_cancelled',
  'failed',
  'appendedBytes',
  'takenBytes',
  'inFlightBytes',
  'window',
  '_log',
  '_seenFirst',
  '_seenStart',
  '_seenEnd'
])

export function stateOf (site: Site): string {
  const {
    log,
    state,
    pending,
    role,
    term,
    highWatermark,
    termStart,
    rounds,
    isHandingOver,
    nowMs,
    bag,
    wheel,
    puts,
    queries,
    soundFrom
  } = site
  const parts = [
    `${role} ${term} ${highWatermark} ${termStart} ${rounds} ${
      role === 'leader' ? site.confirmedRound : isHandingOver
    } ${nowMs} ${soundFrom} ${state.pendingFrom}`,
    ...log.batches.map(textOf),
    JSON.stringify([log.segments, log.logStartOffset, state.bodiesFrom, site.startSoundFrom]),
    log.snapshot === undefined ? '' : textOf(log.snapshot.bytes),
    JSON.stringify([wheel, puts, [...queries.values()]])
  ]
  write({ pending, bag }, parts, new Map())
  return parts.join('\n')
}

const textOf = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')

function write (value: unknown, parts: string[], seen: Map<object, number>): void {
  if (typeof value === 'function') parts.push('f')
  else if (typeof value !== 'object' || value === null) parts.push(String(value))
  else if (value instanceof Uint8Array) parts.push(textOf(value))
  else if (seen.has(value)) parts.push(`^${seen.get(value)}`)
  else {
    seen.set(value, seen.size)
    const { name } = value.constructor
    if (name === 'PendingSlots') writeSlots(value as PendingSlots, parts)
    else if (name === 'Outcomes') parts.push(JSON.stringify([...(value as Outcomes).entries()]))
    else if (name === 'EntryWriter') parts.push(String((value as EntryWriter).count))
    else if (value instanceof Map || value instanceof Set || Array.isArray(value)) {
      parts.push('[')
      for (const one of value) write(one, parts, seen)
      parts.push(']')
    } else {
      for (const [key, field] of Object.entries(value as Fields)) if (!passedOver.has(key)) write(field, parts, seen)
    }
  }
}

/** The numbers that ended slots leave are given out again in their order. */
function writeSlots (slots: PendingSlots, parts: string[]): void {
  const { _free: free, _positions: positions } = slots as unknown as {
    readonly _free: number
    readonly _positions: Uint32Array
  }
  parts.push(`${free}`)
  for (let slot = 0; slot < slots.end; slot++) {
    parts.push(
      slots.state(slot) === 0
        ? `${positions[slot]}`
        : JSON.stringify([slots.id(slot), slots.due(slot), slots.state(slot), slots.rare(slot), slots.place(slot)])
    )
  }
}
