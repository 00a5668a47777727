/**
 * The test of pairs: programs that combine the SDK's features run in virtual time, and a model of the manual judges them.
 *
 * `npm run trial pairs -- [--count N] [--from SEED] [--seed N,…] [--without FEATURE,…] [--commit REVISION] [--trace] [--shrink N]
 * [--json]`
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
 * its seed, the broken rule and a shortened program. Every change runs 40 programs, and the nightly tier checks that
 * the model finds six known faults of version 0.4.0.
 *
 * A new option needs a field in `program.ts`, a draw in `draw.ts` and its rule in `model/`. Take the rule from the
 * manual, not from the code. The programs have one broker, and no crashes or network faults.
 */
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { drawProgram } from './draw.ts'
import { Execution, newHistory } from './execution.ts'
import type { Finding, History } from './history.ts'
import { openHost } from './host.ts'
import { GroupModel } from './model/group-model.ts'
import { TopicModel } from './model/topic-model.ts'
import { type Program, programLines } from './program.ts'
import { shrink } from './shrink.ts'

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '1' },
    seed: { type: 'string' },
    count: { type: 'string', default: '2000' },
    without: { type: 'string', default: '' },
    commit: { type: 'string' },
    shrink: { type: 'string', default: '1' },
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

async function judge (seed: number, program: Program): Promise<{ history: History, findings: Finding[] }> {
  let history = newHistory(program, [])
  const groupModels = (): GroupModel[] => history.groups.map(group => new GroupModel(history, group))
  try {
    await simulate(seed, async host => {
      history = newHistory(program, host.warnings)
      await new Execution(host, program, history).run(() => groupModels().some(({ owed }) => owed.length > 0))
    })
  } catch (error) {
    return { history, findings: [{ rule: 'ProgramEnds', text: (error as Error).message }] }
  }
  const models = [...history.topics.map(topic => new TopicModel(topic)), ...groupModels()]
  return { history, findings: models.flatMap(({ findings }) => findings) }
}

const totals = { failed: 0, sends: 0, calls: 0 }
const failures = new Map<string, number>()
for (const seed of seeds) {
  const drawn = drawProgram(seed, values.without.split(','))
  const { history, findings } = await judge(seed, drawn)
  totals.sends += history.sends.length
  totals.calls += history.groups.flatMap(({ events }) => events).filter(({ is }) => is === 'handling').length
  if (findings.length > 0) totals.failed++
  else if (values.trace) console.log([...programLines(drawn), ...history.lines].join('\n'))
  // The first finding of a model often causes its others, but not those of another model.
  for (
    const finding of findings.slice(0, values.json ? Infinity : 1).filter((one, i) =>
      findings.findIndex(({ rule }) => rule === one.rule) === i
    )
  ) {
    const { rule } = finding
    failures.set(rule, (failures.get(rule) ?? 0) + 1)
    const shrinks = failures.get(rule)! <= Number(values.shrink)
    const fails = async (program: Program): Promise<boolean> =>
      (await judge(seed, program)).findings.some(one => one.rule === rule)
    const program = shrinks ? await shrink(drawn, fails) : drawn
    const last = shrinks ? await judge(seed, program) : { history, findings }
    const { text } = last.findings.find(one => one.rule === rule)!
    if (values.json) console.log(JSON.stringify({ seed, rule, text, program }))
    else {
      const lines = [...shrinks || values.trace ? programLines(program) : [], ...values.trace ? last.history.lines : []]
      console.log([`seed ${seed} breaks ${rule}: ${text}`, ...lines].join('\n    '))
    }
  }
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
