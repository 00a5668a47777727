/**
 * Compares what brokers that were stopped have on their disks: at one offset all replicas must hold the same batch of
 * the same term, whatever any client ever read. Raft calls this log matching. Replicas compact at their own pace, so
 * in a compacted log only the terms are compared.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { cleanedName } from '../../../src/storage/log/compaction/cleaned-file.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchHeaderBytes,
  crcOf,
  leaderEpochOf,
  isControl,
  nextOffsetOf,
  recordCountOf
} from '../../../src/protocol/record/record-batch.ts'

interface StoredBatch {
  readonly baseOffset: number
  readonly end: number
  readonly term: number
  readonly identity: string
  /** That clients get. */
  readonly messages: number
}

export interface Comparison {
  /** Batches that stand in more than one replica. */
  readonly compared: number
  /** At most 20. */
  readonly problems: readonly string[]
}

const problemsMax = 20

/**
 * @param dataDirs  of stopped brokers
 * @param required  by group folder, the end up to which every replica must hold everything; others only must not differ
 */
export function compareReplicas (
  dataDirs: readonly string[],
  required: ReadonlyMap<string, number> = new Map()
): Comparison {
  const problems: string[] = []
  let compared = 0
  const folders = new Set(dataDirs.flatMap(dataDir => foldersIn(dataDir)))
  for (const folder of folders) {
    const isCompacted = dataDirs.some(dataDir => existsSync(join(dataDir, 'topics', folder, cleanedName)))
    const reference = new Map<number, { batch: StoredBatch, dataDir: string }>()
    for (const dataDir of dataDirs) {
      if (!foldersIn(dataDir).includes(folder)) continue
      let end = 0
      for (const batch of batchesIn(join(dataDir, 'topics', folder))) {
        end = batch.end
        const other = reference.get(batch.baseOffset)
        if (other === undefined) {
          reference.set(batch.baseOffset, { batch, dataDir })
          continue
        }
        compared++
        const differs = isCompacted ? other.batch.term !== batch.term : other.batch.identity !== batch.identity
        if (differs && problems.length < problemsMax) {
          problems.push(
            `${folder} differs at offset ${batch.baseOffset}: ${batch.identity} in ${dataDir}, ` +
              `${other.batch.identity} in ${other.dataDir}`
          )
        }
      }
      const due = required.get(folder)
      if (due !== undefined && end < due && problems.length < problemsMax) {
        problems.push(`${folder} ends at ${end} in ${dataDir}, and ${due} was committed`)
      }
    }
  }
  return { compared, problems }
}

/**
 * Counts the messages for clients in the logs of one broker, which may be running. @param topicPrefix  of the topic's
 * id
 */
export function storedMessages (dataDir: string, topicPrefix: string): number {
  const folders = foldersIn(dataDir).filter(folder => folder.startsWith(topicPrefix))
  return folders.reduce(
    (sum, folder) => sum + batchesIn(join(dataDir, 'topics', folder)).reduce((sum, { messages }) => sum + messages, 0),
    0
  )
}

function foldersIn (dataDir: string): string[] {
  try {
    return readdirSync(join(dataDir, 'topics')).filter(name => /^[0-9a-f]{32}-\d+$/.test(name))
  } catch {
    return []
  }
}

function* batchesIn (folder: string): Generator<StoredBatch> {
  for (const batch of storedBatches(folder)) {
    const end = nextOffsetOf(batch, 0)
    const term = leaderEpochOf(batch, 0)
    yield {
      baseOffset: baseOffsetOf(batch, 0),
      end,
      term,
      identity: `term ${term} crc ${crcOf(batch, 0).toString(16)} to ${end - 1}`,
      messages: isControl(batch, 0) ? 0 : recordCountOf(batch, 0)
    }
  }
}

/** Yields the batches of one replica in order, up to the space that is only reserved. */
export function* storedBatches (folder: string): Generator<Uint8Array> {
  for (const file of readdirSync(folder).filter(name => name.endsWith('.log')).sort()) {
    const bytes = readFileSync(join(folder, file))
    for (let at = 0; at + batchHeaderBytes <= bytes.length;) {
      const size = batchBytesOf(bytes, at)
      if (size < batchHeaderBytes || at + size > bytes.length) break
      yield bytes.subarray(at, at + size)
      at += size
    }
  }
}
