/** What is said of a seed when it is over. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { inspect } from 'node:util'
import { journalLine } from './journal-shape.ts'
import type { SeedResult } from './run-seed.ts'
import { shapeNameOf, type ShapeOptions } from './shapes.ts'
import type { CompactionCounts, Outcome } from './simulation.ts'
import { Violation } from './world.ts'
import type { Shape } from './swarm.ts'

const faultsMin = 5
const faultKindsMin = 3

/** One line: what it was like, and what happened. */
export function outcomeLine (outcome: Outcome, tookMs: number): string {
  const { seed, brokers, virtualMs, operations: { ok, failed, unknown }, faults, elections, generations, digest } =
    outcome
  const faultCount = [...faults.values()].reduce((sum, count) => sum + count, 0)
  return [
    `seed ${seed}`.padEnd(15),
    `${brokers} brokers`,
    `${(virtualMs / 1000).toFixed(1)} s`,
    `${ok + failed + unknown} operations (${ok} ok, ${failed} failed, ${unknown} unknown)`,
    `${faultCount} faults (${[...faults].map(([name, count]) => `${count} ${name}`).join(', ')})`,
    `${elections} elections`,
    ...generations === 0 ? [] : [`${generations} places in generations of groups`],
    ...outcome.compaction[0] === 0 ? [] : [compactionLine(outcome.compaction)],
    ...outcome.journal[0] === 0 ? [] : [journalLine(outcome.journal)],
    ...[...outcome.counts].filter(([, count]) => count > 0).map(([name, count]) => `${count} ${name}`),
    `digest ${digest}`,
    `${Math.round(tookMs)} ms`
  ].join('  ')
}

/** Returns the flag that selects the shape of a run, if it has one. */
export function shapeFlagsOf (options: ShapeOptions): string[] {
  const name = shapeNameOf(options)
  return name === undefined ? [] : [`--${name}`]
}

export function compactionLine ([rounds, swaps, purges, restarts]: CompactionCounts): string {
  return `${rounds} rounds, ${swaps} swaps, ${purges} purges, ${restarts} restarts for a new generation`
}

export function shapeLine (shape: Shape): string {
  const {
    brokers,
    apart,
    partitions,
    replicas,
    deduplicated,
    ordered,
    flush,
    producers,
    consumers,
    groups,
    clientLatencyMs,
    diskMs,
    weather
  } = shape
  return `faults for ${shape.faultsMs / 1000} s, pings every ${shape.pingMs} ms, ` +
    `${apart ? `${brokers} brokers apart` : `cluster of ${brokers}`}, ${partitions} partitions x ${replicas}` +
    `${deduplicated ? ', deduplicated' : ''}${ordered ? ', ordered' : ''}, flush ${flush}, ` +
    `${producers.length} producers, ${consumers} consumers, ${
      groups === undefined ? 'no groups' : `${groups.groups} groups of ${groups.members}`
    }, ${delaysOf(shape)}${transactionsOf(shape)}${
      shape.compaction === undefined
        ? ''
        : `compaction ${inspect(shape.compaction, { breakLength: Infinity, compact: true })}, `
    }${shape.workflows === undefined ? '' : `workflows ${JSON.stringify(shape.workflows)}, `}${
      shape.sparse === undefined ? '' : `sparse ${inspect(shape.sparse, { breakLength: Infinity, compact: true })}, `
    }${shape.backups === undefined ? '' : `backups ${JSON.stringify(shape.backups)}, `}${
      shape.groupProtocols === undefined ? '' : `${JSON.stringify(shape.groupProtocols)}, `
    }${shape.endless === undefined ? '' : `endless ${JSON.stringify(shape.endless)}, `}${
      shape.threads === undefined ? '' : `threads ${JSON.stringify(shape.threads)}, `
    }${
      shape.archive === undefined ? '' : `archive ${JSON.stringify(shape.archive)}, `
    }client ${clientLatencyMs} ms, disk ${diskMs} ms, links ${weather.latencyMs} ms`
}

function delaysOf ({ delays }: Shape): string {
  if (delays === undefined) return ''
  const { partitions, bodiesMs, retention } = delays
  return `delays in ${partitions} partitions with bodies read in ${bodiesMs} ms${
    retention === undefined ? '' : ` and ${retention.name}=${retention.value}`
  }, `
}

function transactionsOf ({ transactions }: Shape): string {
  if (transactions === undefined) return ''
  const { partitions, ids, timeoutMs } = transactions
  return `transactions of ${ids} ids in ${partitions} partitions within ${timeoutMs} ms, `
}

/** Everything that is needed to see it again. */
export function failureLines (seed: number, error: unknown, more = ''): string[] {
  const [name, tick, text] = error instanceof Violation
    ? [error.invariant, String(error.tick), error.message]
    : ['NoUncaughtError', '-', error instanceof Error ? error.stack ?? error.message : String(error)]
  return [
    `seed=${seed} commit=${commit()} tick=${tick} invariant=${name}`,
    ...text.split('\n').map(line => `    ${line}`),
    `    replay: npm run sim -- --seed ${seed}${more} --trace`
  ]
}

let known: string | undefined

/** The commit that is checked out, with a + when files differ from it. */
export function commit (): string {
  if (known !== undefined) return known
  try {
    const git = (...args: string[]): string =>
      execFileSync('git', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim()
    known = git('rev-parse', '--short=10', 'HEAD') +
      (git('status', '--porcelain', '--untracked-files=no') === '' ? '' : '+')
  } catch {
    known = 'unknown'
  }
  return known
}

/** What a seed must have been through to be worth its name; a violation comes first. */
export function problemOf ({ seed, shape, outcome, error, tookMs }: SeedResult): string | undefined {
  if (outcome === undefined) return failureLines(seed, error).join('\n')
  const { virtualMs, operations: { ok, failed, unknown }, faults } = outcome
  const faultCount = [...faults.values()].reduce((sum, count) => sum + count, 0)
  const isLongEnough = virtualMs >= shape.faultsMs + shape.healMs && ok + failed + unknown >= shape.operationsMin
  const worth = isLongEnough && faultCount >= faultsMin && faults.size >= faultKindsMin
  return worth ? undefined : `a seed too small: ${outcomeLine(outcome, tookMs)}`
}

/**
 * What a promise about many seeds is made of. Clients, protocol and gateways change more often, and their own tests
 * cover them.
 */
const replicatedCode = [
  'actors',
  'backup',
  'net/peers',
  'protocol/record',
  'replication',
  'runtime',
  'storage/disk',
  'storage/log',
  'storage/pending',
  'storage/tiering'
]

/**
 * Names the present state of the replicated code: as long as it stays, the seeds of several runs and commits add up.
 */
export function replicatedState (): string {
  const trees = execFileSync('git', ['rev-parse', ...replicatedCode.map(folder => `HEAD:src/${folder}`)], {
    cwd: import.meta.dirname
  })
  return createHash('sha256').update(trees).digest('hex').slice(0, 10) + (commit().endsWith('+') ? '+' : '')
}
