/** Makes answers of two brokers comparable: one line a value, under its path, without what differs from run to run. */
import { zeroUuid } from '../../../../src/protocol/schema.ts'

/** What names an element of a list: its place says nothing. */
const keys = [
  'name',
  'transactionalId',
  'index',
  'topicId',
  'groupId',
  'apiKey',
  'resourceName',
  'key',
  'memberId',
  'brokerId',
  'nodeId',
  'replicaId'
] as const
const epochs = new Set(['leaderEpoch', 'committedLeaderEpoch', 'epoch'])
const numbersOfRun = new Set(['producerId', 'port', 'finalizedFeaturesEpoch'])
const texts = new Set(['errorMessage', 'message', 'documentation'])

export interface Run {
  /** Words of this broker, such as ids, and what both brokers' stand for. */
  readonly words: ReadonlyMap<string, string>
  /** The topic that other names begin with, and the version that they may end with. */
  readonly topic: string
  readonly version: number
  /** The epoch of the topics at the start. */
  readonly epoch: number
  readonly nowMs: number
}

/**
 * Returns `topics[orders].partitions[0].errorCode` → `0` for each value, and `topics[]` → `orders payments` for each
 * list. Throttle times are left out, of texts for people only whether there is one.
 */
export function flatten (response: unknown, run: Run): Map<string, string> {
  const values = new Map<string, string>()
  const add = (path: string, value: unknown): void => {
    if (Array.isArray(value)) {
      if (value.length > 0 && value.every(element => typeof element !== 'object')) {
        values.set(path, `[${value.map(element => wordOf('', element, run)).join(' ')}]`)
      } else {
        const elements = named(value, run)
        values.set(`${path}[]`, elements.map(([name]) => name).toSorted().join(' '))
        for (const [name, element] of elements) add(`${path}[${name}]`, element)
      }
    } else if (value !== null && typeof value === 'object' && !(value instanceof Uint8Array)) {
      const entries = Object.entries(value).filter(([field]) => field !== 'throttleTimeMs')
      for (const [field, inner] of entries) add(path === '' ? field : `${path}.${field}`, inner)
    } else values.set(path, wordOf(path.slice(path.lastIndexOf('.') + 1), value, run))
  }
  add('', response)
  return values
}

function named (elements: readonly Record<string, unknown>[], run: Run): Array<[string, unknown]> {
  const seen = new Map<string, number>()
  return elements.map(element => {
    const key = keys.find(key =>
      element[key] !== undefined && element[key] !== null && element[key] !== '' && element[key] !== zeroUuid
    )
    const name = key === undefined ? 'unnamed' : wordOf('', element[key], run)
    const count = (seen.get(name) ?? 0) + 1
    seen.set(name, count)
    return [count === 1 ? name : `${name}#${count}`, element]
  })
}

function wordOf (field: string, value: unknown, { words, topic, version, epoch, nowMs }: Run): string {
  if (value instanceof Uint8Array) return `${value.length} bytes`
  if (typeof value === 'number') {
    if (value < 0) return String(value)
    if (epochs.has(field)) return `epoch+${value - epoch}`
    if (numbersOfRun.has(field) || (field === 'sessionId' && value > 0)) return '<number>'
    return Math.abs(value - nowMs) < 3_600_000 ? '<now>' : String(value)
  }
  if (typeof value !== 'string') return String(value)
  // Kafka has a text for success too.
  if (texts.has(field)) return value === '' || value === 'NONE' ? 'null' : '<text>'
  if (value.startsWith(topic)) {
    return wordOf('', `t${value.slice(topic.length).replace(new RegExp(`-${version}(?=$|-)`), '-VERSION')}`, {
      words,
      topic,
      version,
      epoch,
      nowMs
    })
  }
  return words.get(value) ??
    value.replace(/[0-9a-f]{8}-?([0-9a-f]{4}-?){3}[0-9a-f]{12}$/, id => /^(.)\1*$/.test(id) ? id : '<uuid>')
}
