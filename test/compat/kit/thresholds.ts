/**
 * Changes thresholds of a broker that no setting reaches, so that a small folder or a short test shows what otherwise
 * takes megabytes or minutes. The broker's process loads this module first, and it edits the source as that is loaded.
 */
import { registerHooks } from 'node:module'

export type Threshold = readonly [file: string, usual: string, changed: string]

export const quickRetention: Threshold = ['/src/actors/partition/maintenance.ts', 'checkMs: 30_000', 'checkMs: 1000']

/** On a busy machine, brokers would otherwise take each other for dead. Up to 0727fdaa, no setting changes this. */
export const longSilence: Threshold = ['/liveness.ts', 'silentMsMax = 500', 'silentMsMax = 10_000']

const variable = 'TEST_THRESHOLDS'

/** Returns the environment of a broker with these thresholds. */
export const withThresholds = (thresholds: readonly Threshold[]): Record<string, string> =>
  ({ [variable]: JSON.stringify(thresholds), NODE_OPTIONS: `--import ${import.meta.url}` })

if (process.env[variable] !== undefined) {
  const thresholds = JSON.parse(process.env[variable]) as Threshold[]
  // Thresholds in bundles let the broker run its build, which starts several times faster.
  if (thresholds.some(([file]) => file.endsWith('.ts'))) await import('../../support/from-sources.ts')
  registerHooks({
    load (url, context, nextLoad) {
      let loaded = nextLoad(url, context)
      for (const [, usual, changed] of thresholds.filter(([file]) => url.endsWith(file))) {
        const source = String(loaded.source)
        if (!source.includes(usual)) throw new Error(`${url} does not contain ${usual}`)
        loaded = { ...loaded, source: source.replace(usual, changed) }
      }
      return loaded
    }
  })
}
