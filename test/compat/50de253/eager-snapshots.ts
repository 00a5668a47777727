/**
 * Makes a broker of 50de253 write at once the files that it otherwise writes only after a MiB of log or 10,000 aborted
 * transactions, so that small folders have them too. Only thresholds change. Load it with `--import` in NODE_OPTIONS.
 */
import { registerHooks } from 'node:module'

const thresholds = [
  ['/src/replica/state-machine.ts', 'Math.max(bytesMin, 4 * this.#snapshotBytes)', '1'],
  ['/src/actors/pending/log-fold.ts', 'unsavedBytesMax: 1 << 20', 'unsavedBytesMax: 1'],
  ['/src/actors/partition/aborted-filing.ts', 'rangesMax: 10_000', 'rangesMax: 1']
] as const

registerHooks({
  load (url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    const [, usual, lowered] = thresholds.find(([file]) => url.endsWith(file)) ?? []
    if (usual === undefined) return loaded
    const source = String(loaded.source)
    if (!source.includes(usual)) throw new Error(`${url} does not contain ${usual}`)
    return { ...loaded, source: source.replace(usual, lowered!) }
  }
})
