/**
 * The test of pairs: programs that combine the SDK's features run in virtual time, and a model of the manual judges them.
 *
 * `npm run trial pairs -- [--count N] [--from SEED] [--seed N,…] [--without FEATURE,…] [--commit REVISION] [--trace] [--shrink N]
 * [--json] [--jobs]`
 *
 * `--commit` runs the SDK and the broker of another commit. `--shrink` says how many failing programs of each rule are
 * shortened. `--trace` prints what happened in a program, and `--json` prints one line for each broken rule.
 *
 * Most faults of the SDK lie where two features meet. `test/trials/pairs` draws short programs that combine keys, delays,
 * conditions, deduplication, transactions, every kind of consumer and failure policy, patterns, pauses, seeks,
 * restarts, and topics that grow or are deleted. The real SDK runs them against a simulated broker in virtual time.
 *
 * A model of the manual judges each program's history: which messages a topic must hold, and which calls of handlers
 * and dead letters must follow. An option that has no effect must be refused, or named in a warning. A failure prints
 * its seed, the broken rule and a shortened program. Every change runs 40 programs.
 *
 * With `--jobs`, the programs combine the rate and the hold of fairness keys with the other limits, delays, priorities,
 * retries, flows, pauses, kicks, cancellations and debounces, on the broker, in memory and in SQLite. No job may start
 * too early, and none may wait without a reason.
 *
 * A new option needs a field in `program.ts`, a draw in `draw.ts` and its rule in `model/`. Take the rule from the
 * manual, not from the code. The programs have one broker, and no crashes or network faults.
 */
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { drawProgram } from './draw.ts'
import { Execution, newHistory } from './execution.ts'
import type { Finding } from './history.ts'
import { openHost } from './host.ts'
import { JobExecution } from './jobs/execution.ts'
import { JobModel } from './jobs/model.ts'
import { drawJobProgram, type JobProgram, jobProgramLines } from './jobs/program.ts'
import { GroupModel } from './model/group-model.ts'
import { TopicModel } from './model/topic-model.ts'
import { isWellFormed, type Program, programLines } from './program.ts'
import { shrink } from './shrink.ts'

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '1' },
    seed: { type: 'string' },
    count: { type: 'string', default: '2000' },
    without: { type: 'string', default: '' },
    commit: { type: 'string' },
    shrink: { type: 'string', default: '1' },
    jobs: { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false }
  }
})
const seeds = values.seed?.split(',').map(Number) ??
  Array.from({ length: Number(values.count) }, (_, i) => Number(values.from) + i)
const count = seeds.length
const simulate = await openHost(
  values.commit === undefined
    ? join(import.meta.dirname, '../../..')
    : (await import('../../support/earlier-commit.ts')).checkOut(values.commit)
)

interface Verdict {
  readonly findings: readonly Finding[]
  readonly lines: readonly string[]
  readonly sends: number
  readonly calls: number
}

interface ProgramKind<P> {
  readonly draw: (seed: number) => P
  readonly judge: (seed: number, program: P) => Promise<Verdict>
  readonly linesOf: (program: P) => string[]
  readonly isWellFormed?: (program: P) => boolean
}

const unended = ({ message }: Error): Finding[] => [{ rule: 'ProgramEnds', text: message }]

async function judgeMessages (seed: number, program: Program): Promise<Verdict> {
  let history = newHistory(program, [])
  const groupModels = (): GroupModel[] => history.groups.map(group => new GroupModel(history, group))
  const models = () => [...history.topics.map(topic => new TopicModel(topic)), ...groupModels()]
  const findings = await simulate(seed, async host => {
    history = newHistory(program, host.warnings)
    await new Execution(host, program, history).run(() => groupModels().some(({ owed }) => owed.length > 0))
  }).then(() => models().flatMap(({ findings }) => findings), unended)
  const calls = history.groups.flatMap(({ events }) => events).filter(({ is }) => is === 'handling').length
  return { findings, lines: history.lines, sends: history.sends.length, calls }
}

async function judgeJobs (seed: number, program: JobProgram): Promise<Verdict> {
  const model = new JobModel()
  const lines: string[] = []
  const findings = await simulate(seed, async host => await new JobExecution(host, program, model, lines).run())
    .then(() => model.findings, unended)
  return { findings, lines, sends: model.jobs.length, calls: model.jobs.reduce((sum, { calls }) => sum + calls, 0) }
}

const totals = { failed: 0, sends: 0, calls: 0 }
const failures = new Map<string, number>()

async function run<P> (seed: number, { draw, judge, linesOf, isWellFormed }: ProgramKind<P>): Promise<void> {
  const drawn = draw(seed)
  const verdict = await judge(seed, drawn)
  const { findings } = verdict
  totals.sends += verdict.sends
  totals.calls += verdict.calls
  if (findings.length > 0) totals.failed++
  else if (values.trace) console.log([...linesOf(drawn), ...verdict.lines].join('\n'))
  // The first finding of a model often causes its others, but not those of another model.
  for (
    const finding of findings.slice(0, values.json ? Infinity : 1).filter((one, i) =>
      findings.findIndex(({ rule }) => rule === one.rule) === i
    )
  ) {
    const { rule } = finding
    failures.set(rule, (failures.get(rule) ?? 0) + 1)
    const shrinks = failures.get(rule)! <= Number(values.shrink)
    const fails = async (program: P): Promise<boolean> =>
      (await judge(seed, program)).findings.some(one => one.rule === rule)
    const program = shrinks ? await shrink(drawn, fails, isWellFormed) : drawn
    const last = shrinks ? await judge(seed, program) : verdict
    const { text } = last.findings.find(one => one.rule === rule)!
    if (values.json) console.log(JSON.stringify({ seed, rule, text, program }))
    else {
      const lines = [...shrinks || values.trace ? linesOf(program) : [], ...values.trace ? last.lines : []]
      console.log([`seed ${seed} breaks ${rule}: ${text}`, ...lines].join('\n    '))
    }
  }
}

const draw = (seed: number): Program => drawProgram(seed, values.without.split(','))
for (const seed of seeds) {
  if (values.jobs) await run(seed, { draw: drawJobProgram, judge: judgeJobs, linesOf: jobProgramLines })
  else await run(seed, { draw, judge: judgeMessages, linesOf: programLines, isWellFormed })
}
if (!values.json) {
  console.log(
    `${
      count - totals.failed
    } of ${count} programs pass, with ${totals.sends} sends and ${totals.calls} calls of handlers`
  )
  if (totals.failed > 0) console.log('to replay one, add --seed N --trace')
}
if (!values.json && totals.failed > 0) process.exitCode = 1
