/** What brokers do for each produced batch. Unlike CPU time, these counts depend little on the machine's speed. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { Values } from '../cluster/figures.ts'

/** One thread's counts by name: of its actors' messages, of the Raft messages among them, and of everything else. */
type Counts = Record<'received' | 'raft' | 'others', Array<[string, number]>>

const others = ['ring hops', 'journal writes', 'segment writes', 'segment syncs', 'other writes', 'other syncs']
const figures: ReadonlyArray<readonly [string, keyof Counts, RegExp]> = [
  ['actor messages', 'received', /./],
  ['messages for fetches', 'received', /fetch|watch/],
  ['heartbeats and responses', 'raft', /heartbeat/],
  ['ticks', 'received', /tick/],
  ['appends and acknowledgements', 'raft', /append/],
  ...others.map(name => [name, 'others', new RegExp(name)] as const)
]

export interface Counted {
  readonly batches: number
  /** Sums over the brokers. */
  readonly perBatch: Values
}

let folder: string | undefined

/** Returns the environment in which a broker counts. */
export function countingEnv (): Record<string, string> {
  if (folder === undefined) {
    // The path of a socket must be short.
    folder = mkdtempSync(join(tmpdir(), 'counts-'))
    process.once('exit', () => rmSync(folder!, { recursive: true, force: true }))
  }
  const probe = JSON.stringify(join(import.meta.dirname, 'count-probe.cjs'))
  return { COUNT_PROBE: folder, NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} -r ${probe}` }
}

async function readCounts (pids: readonly number[]): Promise<(part: keyof Counts, names: RegExp) => number> {
  const sockets = readdirSync(folder!).filter(name => pids.includes(parseInt(name)))
  const threads = await Promise.all(sockets.map(async name => await json(connect(join(folder!, name))) as Counts))
  return (part, names) =>
    threads.flatMap(counts => counts[part]).reduce((sum, [name, count]) => names.test(name) ? sum + count : sum, 0)
}

/** Returns a function that tells what the brokers have counted since this call. */
export async function watchCounts (pids: readonly number[]): Promise<() => Promise<Counted>> {
  const before = await readCounts(pids)
  return async () => {
    const after = await readCounts(pids)
    const grown: typeof after = (part, names) => after(part, names) - before(part, names)
    const batches = grown('received', /^append$/)
    if (batches === 0) throw new Error('the brokers have counted no batch')
    return { batches, perBatch: Object.fromEntries(figures.map(([name, ...of]) => [name, grown(...of) / batches])) }
  }
}
