/** Damages the files of a broker that may be running, and finds out whether they are intact. */
import { closeSync, globSync, openSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { intactStart } from '../../src/storage/objects/batches.ts'

/** Returns the segment files of a topic's first partition, the oldest first. */
export const segmentPaths = (dataDir: string, topicId: string): string[] =>
  globSync(join(dataDir, 'topics', `${topicId.replaceAll('-', '')}-0`, '*.log')).sort()

function tryRead (path: string): Buffer {
  try {
    return readFileSync(path)
  } catch {
    // Compaction or retention has just removed it.
    return Buffer.alloc(0)
  }
}

export function flipBit (path: string, position: number, byte: number): void {
  const file = openSync(path, 'r+')
  writeSync(file, Uint8Array.of(byte ^ 8), 0, 1, position)
  closeSync(file)
}

/** Flips a bit where the log first has this text. @throws if it has none */
export function flipText (dataDir: string, topicId: string, text: string): void {
  for (const path of segmentPaths(dataDir, topicId)) {
    const bytes = tryRead(path)
    const position = bytes.indexOf(text)
    if (position >= 0) return flipBit(path, position, bytes[position]!)
  }
  throw new Error(`${dataDir} does not have ${text}`)
}

/** Returns the closed segments that hold anything but intact batches. */
export const damagedPaths = (dataDir: string, topicId: string): string[] =>
  segmentPaths(dataDir, topicId).slice(0, -1).filter(path => {
    const bytes = tryRead(path)
    return bytes.length > 0 && intactStart(bytes).bytes < bytes.length
  })
