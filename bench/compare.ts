/**
 * `npm run bench compare -- [COMMIT… --rounds N --rows R,… --servers S,… --threads N,… --starts N --smoke]`: the CPU
 * that the rows of `compare/rows.ts` and `compare/replica-rows.ts` cost this checkout, divided by what they cost an
 * earlier commit (by default the newest) and, for bulk work and clusters, Apache Kafka. Further commits run beside
 * them. Brokers have their default threads, or run once for each number in `--threads`. A row such as `flood/1` then
 * leaves out those with another number. `--warm-up N` limits the turns of a cluster's warm-up, which takes Kafka
 * minutes.
 *
 * - All servers run at the same time and take turns under load, so each has the same good and bad moments. A ratio
 *   divides two figures of the same round.
 * - Whatever else the machine does only adds to a turn's cost. So of a round's short turns, the lower quartile counts.
 * - V8 compiles the same source differently from process to process, which is worth a few percent. So the rounds are
 *   divided among `--starts` sets of processes: five, or one for bulk work, which takes long to warm up. The server
 *   `control` is the earlier commit again, and shows the noise that remains.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Group, Row, Target, Turn, Work } from './compare/row.ts'
import { allGroups } from './compare/rows.ts'
import { costOf, labelOf, type Outcome, tableOf } from './compare/table.ts'
import { type Contestant, startTarget } from './compare/targets.ts'
import { checkOut } from './earlier-commit.ts'
import { benchOptions, figure, projectRoot, settleDisk, takeCount, takeOption, wants, warmMemory } from './harness.ts'

const threadCounts = takeOption('--threads')?.split(',').map(Number) ?? [undefined]
const givenStarts = takeCount('--starts')
const clusterWarmUpTurns = takeCount('--warm-up') ?? 20
const options = benchOptions()
const [revision = 'HEAD', ...laterRevisions] = options.names
const earlier = { name: 'earlier', root: checkOut(revision) }
const commits = [earlier, ...laterRevisions.map(name => ({ name, root: checkOut(name) }))]
const rowNames = options.rows.map(row => row.split('/')[0]!)
const others: readonly Contestant[] = [
  { name: 'this', root: projectRoot },
  { ...earlier, name: 'control' },
  { name: 'tls', root: projectRoot, hasTlsLinks: true },
  { name: 'kafka' },
  { name: 'unchecked', root: projectRoot, flags: ['--log-check-records', 'false'] },
  // The topic's messages can be delayed, and are not.
  { name: 'delay', root: projectRoot, topicSettings: { 'ringmq.delay': 'true' } }
]
/** A server gets more turns of warm-up until its compilers take less than this share of its CPU. */
const compilingShareMax = 0.05
const warmUpTurns = {
  short: { min: 20, max: 40 },
  bulk: { min: 4, max: 24 },
  cluster: { min: 2, max: clusterWarmUpTurns },
  // The cluster is warm by then.
  clusterRow: { min: 1, max: 3 }
}
/** RingMQ collects the garbage of its start at its first rest, which would discard code that the warm-up compiled. */
const firstRestMs = 7000

function contestantsOf ({ kind, isBulk, roundTripMs }: Group): Contestant[] {
  const named = options.servers.length > 0 ? options.servers : ['this', isBulk ? 'kafka' : 'control']
  const possible = ['this', 'control']
  if (!isBulk) possible.push('unchecked', 'delay')
  else if (roundTripMs === undefined) possible.push('kafka')
  if (kind === 'cluster') possible.push('tls')
  return [...commits, ...others.filter(({ name }) => named.includes(name) && possible.includes(name))]
    .flatMap(one => one.root === undefined ? one : threadCounts.map(threads => ({ ...one, threads })))
}

const takesPart = ({ threads }: Pick<Contestant, 'threads'>, { name }: Row): boolean =>
  threads === undefined || wants(options.rows, name) || options.rows.includes(`${name}/${threads}`)

const report = (text: string): void => console.error(`${process.uptime().toFixed(0)} s, ${text}`)

/** Servers take turns here too. One that idled while the others warmed up would cost a tenth more in the next round. */
async function openWarm (row: Row, targets: readonly Target[], kind: keyof typeof warmUpTurns): Promise<Work[]> {
  const works: Work[] = []
  for (const target of targets) works.push(await row.open(target))
  const { min, max } = warmUpTurns[kind]
  const cold = new Set(options.smoke ? [] : works)
  for (let done = 1; done <= max; done++) {
    for (const work of cold) {
      const { ranSeconds, compilingSeconds = 0, helperSeconds = 0 } = await work.turn()
      const share = (compilingSeconds + helperSeconds) / ranSeconds
      if (share > 0) report(`${row.name}, unmeasured turn ${done}: ${figure(100 * share)}% of CPU for compilers`)
      if (done >= min && share < compilingShareMax) cold.delete(work)
    }
  }
  return works
}

/** Returns the turn that counts for each server. */
async function runRound ({ kind, isBulk }: Group, row: Row, works: readonly Work[], round: number): Promise<Turn[]> {
  const count = isBulk || options.smoke ? 1 : 12
  const bytes = options.smoke ? 0 : 1.3 * (row.bytes ?? 0)
  const turns = works.map((): Turn[] => [])
  if (!isBulk) warmMemory(bytes * count * works.length)
  for (let turn = 0; turn < count; turn++) {
    // The order rotates. Reversing it would give the first and the last server two turns in a row, with warm caches.
    for (const place of works.keys()) {
      const index = (round + turn + place) % works.length
      // A server that syncs must not wait for what the previous one left unwritten.
      if (kind === 'cluster' && bytes > 0) settleDisk()
      if (isBulk) warmMemory(bytes)
      turns[index]!.push(await works[index]!.turn())
    }
  }
  return turns.map(own => own.sort((a, b) => costOf(a) - costOf(b))[count >> 2]!)
}

/** Adds rounds to each target's outcome until it has `rounds` of them, and prints the table after the last. */
async function runRow (group: Group, row: Row, targets: Target[], outcomes: Outcome[], rounds: number): Promise<void> {
  const works = await openWarm(row, targets, group.kind === 'cluster' ? 'clusterRow' : group.isBulk ? 'bulk' : 'short')
  const countsBytes = group.isBulk && row.countsMessages !== true
  for (let round = outcomes[0]!.rounds.length; round < rounds; round++) {
    const turns = await runRound(group, row, works, round)
    for (const [index, turn] of turns.entries()) outcomes[index]!.rounds.push(turn)
    const costs = turns.map((turn, index) => `${labelOf(outcomes[index]!)} ${figure(costOf(turn, countsBytes))}`)
    report(`${row.name}, round ${round + 1}: ${costs.join(', ')}`)
  }
  for (const work of works) await work.close?.()
  if (rounds === options.rounds) console.log(`\n${tableOf(row.name, countsBytes, outcomes)}`)
}

async function runGroup (group: Group): Promise<void> {
  const contestants = contestantsOf(group).filter(one => group.rows.some(row => takesPart(one, row)))
  const starts = Math.min(options.rounds, givenStarts ?? (group.isBulk ? 1 : 5))
  const outcomes = group.rows.map(row =>
    contestants.filter(one => takesPart(one, row)).map(({ name, threads }): Outcome => ({ name, threads, rounds: [] }))
  )
  for (let start = 1; start <= starts; start++) {
    const starting = contestants.map(async contestant => await startTarget(contestant, group))
    try {
      const targets = await Promise.all(starting)
      report('the servers have started')
      if (group.isBulk && !options.smoke) await sleep(firstRestMs)
      if (group.warmUp !== undefined && !options.smoke) {
        for (const work of await openWarm(group.warmUp, targets, 'cluster')) await work.close?.()
      }
      for (const [index, row] of group.rows.entries()) {
        const own = targets.filter((_, at) => takesPart(contestants[at]!, row))
        await runRow(group, row, own, outcomes[index]!, Math.round(options.rounds * start / starts))
      }
    } finally {
      await Promise.allSettled(starting.map(async target => await (await target).stop()))
    }
  }
}

function checkNames (named: readonly string[], known: ReadonlyArray<{ readonly name: string }>): void {
  const names = known.map(({ name }) => name)
  for (const name of named) if (!names.includes(name)) throw new Error(`${name} is none of ${names.join(', ')}`)
}

const groups = allGroups(options.smoke)
checkNames(rowNames, groups.flatMap(({ rows }) => rows))
checkNames(options.rows.flatMap(row => row.split('/').slice(1)), threadCounts.map(count => ({ name: String(count) })))
checkNames(options.servers, others)
console.log(`earlier commit: ${revision}, threads: ${threadCounts.join() || 'default'}, rounds: ${options.rounds}`)
console.log('Figures are medians. A ratio is followed by its quartiles and its extremes.')
for (const group of groups) {
  // Bulk rows take minutes and need Java and Go, so they run only when they are named.
  const rows = group.rows.filter(({ name }) => group.isBulk ? rowNames.includes(name) : wants(rowNames, name))
  if (rows.length > 0) await runGroup({ ...group, rows })
}
process.exit(0)
