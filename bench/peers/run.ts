/**
 * `npm run bench peers [-- CASE… --rows R,… --rounds N --servers S,… --again --smoke]`: the same clients against Apache
 * Kafka, Redis, NATS, Apache Iggy, Tansu, the limit and RingMQ, all on the loopback and one disk. Servers take turns
 * within each round, so that whatever else the machine does meets all of them; each figure is the median of the rounds.
 * A CASE chooses among the cases of a row: `64x1` (connections × requests in flight), `8p` (partitions) or `8p-8x1`.
 * `--share 0.5` halves each run that writes.
 */
import { warmUp } from '../compare/warm-up.ts'
import {
  benchOptions,
  figuresOf,
  type Measurement,
  type Result,
  Results,
  settleDisk,
  takeShare,
  wants,
  warmMemory
} from '../harness.ts'
import { recordRound } from '../published/rounds.ts'
import { startupTable } from '../startup.ts'
import { watchUsage } from '../usage.ts'
import { type Contestant, Contestants, isOurs, labelOf, type ServerName, serverNames } from './contestants.ts'
import { allCases, type Case } from './rows.ts'
import { markdownTable } from './table.ts'

const share = takeShare()
const options = benchOptions()
const cases = allCases(options.smoke)
const rows = [...new Set([...cases.map(({ row }) => row), 'startup'])]
for (const row of options.rows) if (!rows.includes(row)) throw new Error(`row ${row} is none of ${rows.join(', ')}`)
for (const name of options.servers) {
  if (!serverNames.includes(name as ServerName)) throw new Error(`server ${name} is none of ${serverNames.join(', ')}`)
}
const caseNames = [...new Set(cases.flatMap(({ name }) => name ?? []))]
for (const name of options.names) {
  if (!caseNames.includes(name)) throw new Error(`case ${name} is none of ${caseNames.join(', ')}`)
}

const hasBulkRows = rows.some(row => /^(produce|fetch)-/.test(row) && wants(options.rows, row))
const results = new Results('peers', options)
const contestants = new Contestants(
  options.smoke ? { messages: 0, requests: 0 } : { messages: hasBulkRows ? 8_000_000 : 0, requests: 200_000 },
  !options.smoke
)
/** Peers that are missing or did not start. */
const absent = new Set<ServerName>()
let topics = 0

const warmUpPlan = { min: 1, max: options.smoke ? 1 : 30, secondsMax: 20 }
const rowOf = ({ row, name }: Case): string => name === undefined ? row : `${row} ${name}`

/** One run. The first of a case follows a warm-up. */
async function measure (work: Case, contestant: Contestant, number: number): Promise<Result> {
  return await results.measure(
    work.row,
    { ...work.settings, share, server: contestant.name, flush: contestant.flush },
    async () => {
      const subject = await contestants.start(contestant).catch((error: unknown) => {
        absent.add(contestant.name)
        throw error
      })
      const turn = async (size: number): Promise<Measurement & { compilingShare: number }> => {
        const used = watchUsage([subject.server.pid])
        const measured = await work.run(subject, contestant, `bench-${process.pid}-${topics++}`, size)
        const { compilingSeconds, ranSeconds } = used()
        return { ...measured, compilingShare: compilingSeconds / ranSeconds }
      }
      const warmUpSize = Math.max(0.2, share * (work.warmUpShare ?? 0))
      if (number === 0) await warmUp([{ turn: async () => await turn(warmUpSize) }], warmUpPlan, console.error)
      if (!options.smoke) {
        settleDisk()
        warmMemory(work.bytes * share * 1.3)
      }
      const measured = await turn(share)
      if (contestant.name === 'kafka') recordRound(rowOf(work), 'kafka', { compiling: measured.compilingShare })
      return measured
    },
    number
  )
}

/**
 * All rounds of one case. A peer that fails is left out of the remaining rounds. @throws when RingMQ or the limit fails
 */
async function runCase (work: Case): Promise<Map<string, Result[]>> {
  const byContestant = new Map<string, Result[]>()
  const failed = new Set<Contestant>()
  for (let round = 0; round < options.rounds; round++) {
    for (const contestant of work.contestants) {
      if (!wants(options.servers, contestant.name) || absent.has(contestant.name) || failed.has(contestant)) continue
      const label = labelOf(contestant)
      try {
        for (let run = 0; run < (contestant.name === 'ringmq' && !options.smoke ? work.runsOfOurs : 1); run++) {
          const number = round * work.runsOfOurs + run
          const line = await measure(work, contestant, number)
          recordRound(rowOf(work), contestant.name, figuresOf(line))
          byContestant.set(label, [...byContestant.get(label) ?? [], line])
          process.stderr.write(
            `${work.title}: ${label}, run ${number + 1}: ${Math.round(line.messagesPerSecond)} msg/s\n`
          )
        }
      } catch (error) {
        if (isOurs(contestant.name) || contestant.name === 'limit') throw error
        failed.add(contestant)
        process.stderr.write(
          `left out: ${absent.has(contestant.name) ? contestant.name : `${label} in "${work.title}"`}: ${
            (error as Error).message
          }\n`
        )
        await contestants.discard(contestant)
      }
    }
  }
  return byContestant
}

try {
  for (const row of rows) {
    if (!wants(options.rows, row)) continue
    const done = []
    const chosen = cases.filter(work =>
      work.row === row && (work.name === undefined || wants(options.names, work.name))
    )
    for (const work of chosen) done.push({ work, results: await runCase(work) })
    await contestants.stop('but-kafka')
    if (row === 'startup') {
      await contestants.stop('all')
      console.log(
        `\n### ${row}\n\n${await startupTable(results, {
          ...options,
          servers: ['kafka', 'ringmq'].filter(name => wants(options.servers, name))
        })}`
      )
    } else console.log(`\n### ${row}\n\n${markdownTable(done)}`)
  }
} finally {
  await contestants.stop('all')
}
process.exit(0)
