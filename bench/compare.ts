/**
 * `npx node bench/compare.ts [COMMIT --rounds N --rows R,… --servers S,… --threads N --starts N --smoke]`: the CPU that
 * the rows of `compare/rows.ts` cost this checkout, divided by what they cost an earlier commit (by default the newest)
 * and, for bulk work on one broker, Apache Kafka. Brokers have their default threads unless `--threads` is given.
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
import { costOf, type Outcome, tableOf } from './compare/table.ts'
import { type Contestant, startTarget } from './compare/targets.ts'
import { checkOut } from './earlier-commit.ts'
import { benchOptions, figure, projectRoot, takeCount, wants, warmMemory } from './harness.ts'

const threads = takeCount('--threads')
const givenStarts = takeCount('--starts')
const options = benchOptions()
const [revision = 'HEAD'] = options.names
const earlier = { name: 'earlier', root: checkOut(revision) }
const others: readonly Contestant[] = [
  { name: 'this', root: projectRoot },
  { ...earlier, name: 'control' },
  { name: 'kafka' },
  { name: 'unchecked', root: projectRoot, flags: ['--log-check-records', 'false'] },
  // The topic's messages can be delayed, and are not.
  { name: 'delay', root: projectRoot, topicSettings: { 'ringmq.delay': 'true' } }
]
/** Kafka gets more turns of warm-up until its compilers take less than this share of its CPU. */
const compilingShareMax = 0.05
const extraTurnsMax = 20
/** RingMQ collects the garbage of its start at its first rest, which would discard code that the warm-up compiled. */
const firstRestMs = 7000

function contestantsOf ({ kind, isBulk }: Group): Contestant[] {
  const named = options.servers.length > 0 ? options.servers : ['this', isBulk ? 'kafka' : 'control']
  const variants = !isBulk ? ['unchecked', 'delay'] : kind === 'plain' ? ['kafka'] : []
  return [
    earlier,
    ...others.filter(({ name }) => named.includes(name) && ['this', 'control', ...variants].includes(name))
  ]
}

/** Servers take turns here too. One that idled while the others warmed up would cost a tenth more in the next round. */
async function warmUp (works: readonly Work[], turns: number): Promise<void> {
  const cold = new Set(works)
  for (let done = 1; done <= turns + extraTurnsMax; done++) {
    for (const work of cold) {
      const { ranSeconds, compilingSeconds = 0 } = await work.turn()
      if (done >= turns && compilingSeconds < compilingShareMax * ranSeconds) cold.delete(work)
    }
  }
}

/** Returns the turn that counts for each server. */
async function runRound ({ isBulk }: Group, row: Row, works: readonly Work[], round: number): Promise<Turn[]> {
  const count = isBulk || options.smoke ? 1 : 12
  const bytes = options.smoke ? 0 : 1.3 * (row.bytes ?? 0)
  const turns = works.map((): Turn[] => [])
  if (!isBulk) warmMemory(bytes * count * works.length)
  for (let turn = 0; turn < count; turn++) {
    // The order rotates. Reversing it would give the first and the last server two turns in a row, with warm caches.
    for (const place of works.keys()) {
      const index = (round + turn + place) % works.length
      if (isBulk) warmMemory(bytes)
      turns[index]!.push(await works[index]!.turn())
    }
  }
  return turns.map(own => own.sort((a, b) => costOf(a) - costOf(b))[count >> 2]!)
}

/** Adds rounds to each target's outcome until it has `rounds` of them. */
async function runRow (group: Group, row: Row, targets: Target[], outcomes: Outcome[], rounds: number): Promise<void> {
  const works: Work[] = []
  for (const target of targets) works.push(await row.open(target))
  if (!options.smoke) await warmUp(works, group.isBulk ? 4 : 20)
  const counters = await Promise.all(targets.map(async target => await row.count?.(target)))
  for (let round = outcomes[0]!.rounds.length; round < rounds; round++) {
    const turns = await runRound(group, row, works, round)
    for (const [index, turn] of turns.entries()) outcomes[index]!.rounds.push(turn)
    const costs = turns.map((turn, index) => `${outcomes[index]!.name} ${figure(costOf(turn, group.isBulk))}`)
    console.error(`${process.uptime().toFixed(0)} s, ${row.name}, round ${round + 1}: ${costs.join(', ')}`)
  }
  await Promise.all(counters.map(async (counted, index) => outcomes[index]!.counts.push(await counted?.() ?? {})))
  for (const work of works) await work.close?.()
}

async function runGroup (group: Group): Promise<void> {
  const contestants = contestantsOf(group)
  const starts = Math.min(options.rounds, givenStarts ?? (group.isBulk ? 1 : 5))
  const outcomes = group.rows.map(() => contestants.map(({ name }): Outcome => ({ name, rounds: [], counts: [] })))
  for (let start = 1; start <= starts; start++) {
    const starting = contestants.map(async contestant => await startTarget(contestant, group, threads))
    try {
      const targets = await Promise.all(starting)
      if (group.isBulk && !options.smoke) await sleep(firstRestMs)
      for (const [index, row] of group.rows.entries()) {
        await runRow(group, row, targets, outcomes[index]!, Math.round(options.rounds * start / starts))
        if (start === starts) console.log(`\n${tableOf(row.name, group.isBulk, outcomes[index]!)}`)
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
checkNames(options.rows, groups.flatMap(({ rows }) => rows))
checkNames(options.servers, others)
console.log(`earlier commit: ${revision}, threads: ${threads ?? 'default'}, rounds: ${options.rounds}`)
console.log('Figures are medians. A ratio is followed by its quartiles and its extremes.')
for (const group of groups) {
  // Bulk rows take minutes and need Java and Go, so they run only when they are named.
  const rows = group.rows.filter(({ name }) => group.isBulk ? options.rows.includes(name) : wants(options.rows, name))
  if (rows.length > 0) await runGroup({ ...group, rows })
}
process.exit(0)
