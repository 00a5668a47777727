/**
 * `npm run bench compare -- [COMMIT… --rounds N --rows R,… --servers S,… --threads N,… --starts N --smoke]`: the CPU
 * that the cases of `compare/cases.ts` and the files that it imports cost this checkout, divided by what they cost an
 * earlier commit (by default the newest) and, for bulk work and clusters, Apache Kafka. Further commits run beside
 * them. Brokers have their default threads, or run once for each number in `--threads`. A case can name its servers and
 * their threads, as `flood/this/kafka` and `flood/1` do. At most three clusters run at once.
 *
 *   --node VERSION  also runs this checkout on that Node.js. The server of 22.15.0 is named `node22`
 *   --warm-up N  limits the turns in which Kafka warms up for clusters and everyday cases, which takes it minutes
 *   --warm-up-seconds S  limits the time of each warm-up
 *   --row-warm-up-seconds S  sets another limit for the warm-up that each case has of its own
 *   --share X    multiplies the length of the turns in `compare/everyday-cases.ts`
 *   --idle S     the seconds for which the brokers of a burst case idle first; 600 by default. They start at once, and
 *                their cases come last
 *   --hold FILE  starts and warms the first servers, but measures nothing while this file exists
 *
 * - All servers run at the same time and take turns under load, so each has the same good and bad moments. A ratio
 *   divides two figures of the same round.
 * - Whatever else the machine does only adds to a turn's cost. So of a round's short turns, the lower quartile counts.
 * - V8 compiles the same source differently from process to process, which is worth a few percent. So the rounds are
 *   divided among `--starts` sets of processes: five, or one for bulk work, which takes long to warm up. The server
 *   `control` is the earlier commit again, and shows the noise that remains.
 * - A case that fails prints its error instead of its table. The other cases still run, and the exit code is 1.
 */
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { startIdlers } from './compare/idlers.ts'
import type { Group, BenchCase, Target, Turn, Work } from './compare/case.ts'
import { allGroups } from './compare/cases.ts'
import { costOf, labelOf, type Outcome, rateOf, tableOf } from './compare/table.ts'
import { type Contestant, firstRestMs, startTarget } from './compare/targets.ts'
import { type WarmUp, warmUp } from './compare/warm-up.ts'
import { checkOut } from '../test/support/earlier-commit.ts'
import { projectRoot } from '../test/support/folders.ts'
import {
  allEnded,
  benchOptions,
  figure,
  settleDisk,
  takeCount,
  takeOption,
  takeShare,
  wants,
  warmMemory
} from './harness.ts'
import { stopWarmTools } from './peers/warm-tools.ts'
import { recordRound } from './published/rounds.ts'

const threadCounts = takeOption('--threads')?.split(',').map(Number) ?? [undefined]
const givenStarts = takeCount('--starts')
const warmUpTurnsMax = takeCount('--warm-up') ?? 30
const warmUpSeconds = takeCount('--warm-up-seconds')
const caseWarmUpSeconds = takeCount('--row-warm-up-seconds') ?? warmUpSeconds
const share = takeShare()
const idleSeconds = takeCount('--idle')
const holdFile = takeOption('--hold')
const nodeVersion = takeOption('--node')
const options = benchOptions()
const idleMs = 1000 * (idleSeconds ?? (options.smoke ? 0 : 600))
const [revision = 'HEAD', ...laterRevisions] = options.names
const earlier = { name: 'earlier', root: checkOut(revision) }
const commits: Contestant[] = [earlier, ...laterRevisions.map(name => ({ name, root: checkOut(name) }))]
if (nodeVersion !== undefined) {
  const { installNode } = await import('../test/system/platforms/tools.ts')
  commits.push({ name: `node${parseInt(nodeVersion)}`, root: projectRoot, node: await installNode(nodeVersion) })
}
const namedCases = options.rows.map(name => name.split('/'))
const caseNames = namedCases.map(([name]) => name!)
const others: readonly Contestant[] = [
  { name: 'this', root: projectRoot },
  { ...earlier, name: 'control' },
  { name: 'spread', root: projectRoot, flags: ['--thread-placement', 'spread'] },
  { name: 'tls', root: projectRoot, hasTlsLinks: true },
  { name: 'kafka' },
  { name: 'unchecked', root: projectRoot, flags: ['--log-check-records', 'false'] },
  // The topic's batches are not searched for delay headers.
  { name: 'unsearched', root: projectRoot, topicSettings: { 'ringmq.delay': 'false' } }
]
/** Even idle clusters take CPU, and more than these would disturb the one that is measured. */
const clustersMax = 3
/** A server that crashes closes its connections a moment before its process is gone. */
const exitMs = 3000
const warmUps = {
  short: { min: 20, max: 20 },
  bulk: { min: 5, max: 24 },
  group: { min: Math.min(4, warmUpTurnsMax), max: warmUpTurnsMax, isConcurrent: true },
  // A new kind of load makes the JVM compile much of its code again.
  clusterCase: { min: 1, max: warmUpTurnsMax, isConcurrent: true, keepsAll: true }
} satisfies Record<string, WarmUp>

const isCount = (word: string): boolean => /^\d+$/.test(word)

function contestantsOf (group: Group, benchCase: BenchCase): Contestant[] {
  const { kind, isBulk, roundTripMs } = group
  const words = namedCases.flatMap(([name, ...words]) => name === benchCase.name ? words : [])
  const [ownCounts, ownServers] = [words.filter(isCount), words.filter(word => !isCount(word))]
  const named = options.servers.length > 0 ? options.servers : ['this', isBulk ? 'kafka' : 'control']
  const possible = ['this', 'control', 'spread']
  if (!isBulk) possible.push('unchecked', 'unsearched')
  else if (roundTripMs === undefined && benchCase.beforeIdling === undefined) possible.push('kafka')
  if (kind === 'cluster') possible.push('tls')
  const all = [...commits, ...others.filter(({ name }) => possible.includes(name))]
  return all
    .filter(one =>
      ownServers.length > 0
        ? ownServers.includes(one.name)
        : all.indexOf(one) < commits.length || named.includes(one.name)
    )
    .flatMap(one =>
      one.root === undefined
        ? one
        : threadCounts.filter(threads => wants(ownCounts, String(threads))).map(threads => ({ ...one, threads }))
    )
}

/** A case's servers, each with its rounds so far. */
interface Entry extends Outcome, Contestant {
  /** This replaces the case's work on a running server. */
  idlers?: Work
}

interface Plan {
  readonly group: Group
  readonly entries: ReadonlyMap<BenchCase, readonly Entry[]>
}

const report = (text: string): void => console.error(`${process.uptime().toFixed(0)} s, ${text}`)

async function warm (benchCase: BenchCase, works: readonly Work[], plan: WarmUp, secondsMax?: number): Promise<void> {
  const own = { min: benchCase.warmUpTurns ?? plan.min, secondsMax }
  if (!options.smoke && benchCase.isCold !== true) {
    await warmUp(works, { ...plan, ...own }, text => report(`${benchCase.name}, ${text}`))
  }
}

/** Long-lived clients open a case at the same time, because they wait for paced messages, groups and restarts. */
async function open (group: Group, benchCase: BenchCase, targets: readonly Target[]): Promise<Work[]> {
  const isConcurrent = group.kind === 'cluster' || group.warmUp !== undefined
  if (isConcurrent) return await allEnded(targets.map(async target => await benchCase.open(target)))
  return await Array.fromAsync(targets, async target => await benchCase.open(target))
}

async function close (works: readonly Work[]): Promise<void> {
  await allEnded(works.map(async work => await work.close?.()))
}

/** Returns the turn that counts for each server. */
async function runRound (
  { flush, isBulk }: Group,
  benchCase: BenchCase,
  works: readonly Work[],
  round: number
): Promise<Turn[]> {
  const count = isBulk || options.smoke ? 1 : 12
  const bytes = options.smoke ? 0 : 1.3 * (benchCase.bytes ?? 0)
  const turns = works.map((): Turn[] => [])
  if (!isBulk) warmMemory(bytes * count * works.length)
  for (let turn = 0; turn < count; turn++) {
    // The order rotates. Reversing it would give the first and the last server two turns in a row, with warm caches.
    for (const place of works.keys()) {
      const index = (round + turn + place) % works.length
      // A server that syncs must not wait for what the previous one left unwritten.
      if (isBulk && flush === 'always' && bytes > 0) settleDisk()
      if (isBulk) warmMemory(bytes)
      turns[index]!.push(await works[index]!.turn())
    }
  }
  return turns.map(own => own.sort((a, b) => costOf(a) - costOf(b))[count >> 2]!)
}

/** Adds rounds to each entry until it has `rounds` of them, and prints the table after the last. */
async function runCase (
  group: Group,
  benchCase: BenchCase,
  entries: readonly Entry[],
  targets: Target[],
  rounds: number
): Promise<void> {
  await Promise.all(entries.map(async ({ idlers }) => await idlers?.ready))
  const opened = await open(group, benchCase, targets)
  await warm(
    benchCase,
    opened,
    warmUps[group.kind === 'cluster' ? 'clusterCase' : group.isBulk ? 'bulk' : 'short'],
    caseWarmUpSeconds
  )
  const left = [...opened]
  const works = entries.map(({ idlers }) => idlers ?? left.shift()!)
  const countsBytes = group.isBulk && benchCase.countsMessages !== true
  for (let round = entries[0]!.rounds.length; round < rounds; round++) {
    const turns = await runRound(group, benchCase, works, round)
    for (const [index, turn] of turns.entries()) {
      entries[index]!.rounds.push(turn)
      const figures = { cpu: costOf(turn, countsBytes), rate: rateOf(turn), compiling: turn.compilingShare }
      recordRound(benchCase.name, labelOf(entries[index]!), { ...figures, ...turn.details })
    }
    const costs = turns.map((turn, index) =>
      `${labelOf(entries[index]!)} ${figure(costOf(turn, countsBytes))} at ${figure(rateOf(turn))}/s`
    )
    report(`${benchCase.name}, round ${round + 1}: ${costs.join(', ')}`)
  }
  await close(works)
  if (rounds === options.rounds) console.log(`\n${tableOf(benchCase.name, countsBytes, entries)}`)
}

const runningOf = (entries: Iterable<Entry>): Entry[] => [...entries].filter(({ idlers }) => idlers === undefined)
/** Returns the servers that the cases of a group share, by their labels. */
const serversOf = ({ entries }: Plan): Map<string, Entry> =>
  new Map(runningOf(entries.values().flatMap(own => own)).map(entry => [labelOf(entry), entry]))

async function startRested (contestant: Contestant, group: Group): Promise<Target> {
  const target = await startTarget(contestant, group)
  if (group.isBulk && contestant.root !== undefined && !options.smoke) await sleep(firstRestMs)
  return target
}

function reportFailure (cases: readonly BenchCase[], error: unknown): void {
  console.log(`\n${namesOf(cases).join(', ')} FAILED:`, error)
  process.exitCode = 1
  // This ends the clients that are left, which would go on loading the servers.
  stopWarmTools()
}

async function runGroup (plan: Plan): Promise<void> {
  const { group } = plan
  const [servers, cases] = [serversOf(plan), new Map(plan.entries)]
  const starts = Math.min(options.rounds, givenStarts ?? (group.isBulk ? 1 : 5))
  for (let start = 1; start <= starts; start++) {
    const starting = new Map(Array.from(servers, ([label, entry]) => [label, startRested(entry, group)]))
    try {
      const targets = await allEnded([...starting.values()])
      report('the servers have started')
      if (group.warmUp !== undefined && !options.smoke) {
        const works = await open(group, group.warmUp, targets)
        await warm(group.warmUp, works, warmUps.group, warmUpSeconds)
        await close(works)
      }
      if (holdFile !== undefined && existsSync(holdFile)) report(`waiting until ${holdFile} is removed`)
      while (existsSync(holdFile ?? '')) await sleep(250)
      for (const [benchCase, entries] of cases) {
        for (const [label, entry] of servers) {
          const { pids, stop } = await starting.get(label)!
          if (pids.every(pid => existsSync(`/proc/${pid}`))) continue
          console.log(`\nThe server ${label} has ended. A new one replaces it, and is NOT WARM.`)
          starting.set(label, stop().then(async () => await startRested(entry, group)))
        }
        const own = await Promise.all(runningOf(entries).map(async entry => await starting.get(labelOf(entry))!))
        await runCase(group, benchCase, entries, own, Math.round(options.rounds * start / starts)).catch(
          async error => {
            cases.delete(benchCase)
            reportFailure([benchCase], error)
            await sleep(exitMs)
          }
        )
      }
    } finally {
      await Promise.allSettled(starting.values().map(async target => await (await target).stop()))
    }
  }
}

function planOf (group: Group): Plan {
  // Bulk cases take minutes and need Java and Go, so they run only when they are named.
  const cases = group.cases.filter(({ name }) => group.isBulk ? caseNames.includes(name) : wants(caseNames, name))
  const entries = new Map(
    cases.map(benchCase => [benchCase, contestantsOf(group, benchCase).map((one): Entry => ({ ...one, rounds: [] }))])
  )
  for (const [{ name }, own] of entries) if (own.length === 0) throw new Error(`none of these servers can run ${name}`)
  const labels = [...serversOf({ group, entries }).keys()]
  if (group.kind === 'cluster' && labels.length > clustersMax) {
    throw new Error(
      `at most ${clustersMax} clusters run at once, not ${labels.join(', ')}; choose among them as in --rows ${
        cases[0]!.name
      }/this/kafka`
    )
  }
  return { group, entries }
}

function checkNames (named: readonly string[], names: readonly string[]): void {
  for (const name of named) if (!names.includes(name)) throw new Error(`${name} is none of ${names.join(', ')}`)
}

const namesOf = (all: ReadonlyArray<{ readonly name: string }>): string[] => all.map(({ name }) => name)
const groups = allGroups(options.smoke, share)
checkNames(caseNames, namesOf(groups.flatMap(({ cases }) => cases)))
checkNames(namedCases.flatMap(words => words.slice(1)), [
  ...namesOf([...commits, ...others]),
  ...threadCounts.flatMap(count => count?.toString() ?? [])
])
checkNames(options.servers, namesOf(others))
const plans = groups.map(planOf).filter(({ entries }) => entries.size > 0)
console.log(`earlier commit: ${revision}, threads: ${threadCounts.join() || 'default'}, rounds: ${options.rounds}`)
console.log('Figures are medians. A ratio is followed by its quartiles and its extremes.')
for (const { group, entries } of plans) {
  for (const [benchCase, own] of entries) {
    for (const entry of benchCase.beforeIdling === undefined ? [] : own) {
      entry.idlers = await startIdlers(entry, group, benchCase, { rounds: options.rounds, idleMs })
      report(`${benchCase.name}: the brokers idle for ${idleMs / 1000} s`)
    }
  }
}
for (const plan of plans) await runGroup(plan).catch(error => reportFailure([...plan.entries.keys()], error))
process.exit()
