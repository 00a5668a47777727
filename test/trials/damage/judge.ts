/** Compares what the clients of a restored broker get, and the losses that were listed, with the model. */
import type { Expected } from './model.ts'
import type { Recovered, Restored } from './recovery.ts'
import { type Entry, type Log, strayName } from './scene.ts'

export const faults = {
  missing: 'something intact does not return',
  unlisted: 'a loss is not listed',
  overstated: 'something that returns is listed as lost',
  aborted: 'an aborted message appears',
  deleted: 'something deleted appears',
  foreign: 'a message appears twice, at another offset, or from another history',
  overwritten: 'an object of the store has changed',
  failed: 'the recovery or the restore fails'
}

export type Fault = readonly [kind: keyof typeof faults, detail: string]

export function* judge (expected: Expected, recovered: Recovered, restored: Restored): Generator<Fault> {
  for (const log of expected.logs.keys()) yield* judgeLog(log, expected, recovered, restored)
  const { whole, least } = expected.progress
  const detail = `the group has commit ${restored.progress} of ${whole}`
  if (restored.progress < least) yield ['missing', detail]
  if (restored.progress !== whole && !recovered.losses.some(({ topic }) => topic === '__consumer_offsets')) {
    yield ['unlisted', detail]
  }
}

function* judgeLog (log: Log, expected: Expected, recovered: Recovered, restored: Restored): Generator<Fault> {
  const { end, usable } = expected.logs.get(log)!
  const { topic = log.topic, received = [] } = restored.logs.get(log.folder) ?? {}
  const losses = recovered.losses.filter(loss => loss.topic === topic && loss.partition === log.partition)
  const copy = recovered.manifest.partitions.find(copy => copy.topic === topic && copy.partition === log.partition)
  const isMetadataListed = recovered.losses.some(({ topic }) => topic === '(metadata)')
  if (topic !== log.topic && !isMetadataListed) yield ['unlisted', `${log.topic} has lost its name`]

  const isIn = (kind: string, offset: number): boolean =>
    losses.some(({ offsets, ...loss }) => loss.kind === kind && offsets!.start <= offset && offset < offsets!.end)
  const isListed = (offset: number): boolean =>
    isIn('offsets', offset) ||
    (offset >= (copy?.end ?? 0) && losses.some(({ kind }) => kind === 'newest' || kind === 'partition'))
  const isUsable = (offset: number): boolean => usable.some(({ start, end }) => start <= offset && offset < end)
  const isCommitted = ({ transaction }: Entry): boolean =>
    transaction === undefined || (transaction.isCommit && transaction.endedMs <= expected.atMs)
  const isReceived = (entry: Entry): boolean => received.some(({ name }) => name === entry.name)
  // The body of a delayed message or a job is stored again when it is delivered or relocated.
  const entries = log.entries.flatMap(entry => {
    const batch = log.batches.findLast(({ start, names }) => start < end && names.includes(entry.name))
    return batch === undefined ? [] : { ...entry, batch }
  })

  for (const { name, offset } of received) {
    // The stray message is right for a log that ends before the term that has replaced it.
    const isLastWord = name === strayName && copy!.end === offset! + 1
    if (!isLastWord && !entries.some(entry => entry.name === name)) {
      yield ['foreign', `${topic} has ${name} at ${offset}`]
    }
  }
  for (const entry of entries) {
    const { name, key, transaction, removedAt = Infinity, batch: { start: offset, kind, names } } = entry
    const detail = `${topic}-${log.partition} has had ${name} at ${offset}`
    const found = received.filter(one => one.name === name)
    if (!isCommitted(entry)) {
      if (found.length > 0) yield ['aborted', detail]
      continue
    }
    const isInPlace = found.some(one => one.offset === offset + names.indexOf(name))
    // A delayed message is delivered again if its delivery is lost, which takes the batch before it too.
    const mayMove = kind === 'hidden' || (entry.isDelayed === true && (isListed(offset - 1) || isListed(offset)))
    if (found.length > Number(isInPlace) + Number(mayMove)) yield ['foreign', detail]
    if (isInPlace && !mayMove && isIn('offsets', offset)) yield ['overstated', detail]
    if (removedAt < end) {
      if (found.length > 0 && (isUsable(removedAt) || !isListed(removedAt))) yield ['deleted', detail]
      continue
    }
    // Compaction may remove all but a key's last message, and that one too if it is a tombstone.
    const versions = key === undefined ? [entry] : entries.filter(other => other.key === key && isCommitted(other))
    if (found.length > 0 || entry !== versions.at(-1)) continue
    if (entry.isTombstone === true && (versions.findLast(isReceived)?.isTombstone ?? false) === true) continue
    if (entry.isTombstone === true && !versions.some(isReceived)) continue
    const isIntact = usable.some(batch => batch.start === offset && batch.names.includes(name))
    if (isIntact && (transaction === undefined || expected.isProven(transaction, log, offset))) {
      yield ['missing', detail]
    } else if (!isListed(offset) && !(transaction !== undefined && isIn('transaction', offset))) {
      yield [entry.isTombstone === true ? 'deleted' : 'unlisted', detail]
    }
  }
}
