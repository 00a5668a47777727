/**
 * Follows a page of the manual as its reader would. The nightly tier follows it once more, with the data that the first
 * pass has left.
 *
 * - A block whose first line is a comment with a file name is saved under that name.
 * - An `sh` block must succeed.
 * - Each command of a `console` block must succeed, or fail if it ends with `# fails`. In the first pass, it must also
 *   print what the page shows. `…` stands for any part of a line, and on a line of its own for any lines.
 * - A command that ends with `&` runs until `kill %N` or the end of the pass. The page shows how its output begins.
 */
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import { freePorts } from '../../../support/ports.ts'
import { until } from '../../../support/until.ts'
import { type Block, fileNameOf, sectionsOf, transcriptOf } from '../pages.ts'
import { readersProject } from './project.ts'
import { type Run, Terminal } from './terminal.ts'

export interface GuideOptions {
  /** False for a page that starts its own brokers. */
  readonly broker?: boolean
  /** Pages that continue this one, with its files and background jobs. */
  readonly continuedBy?: readonly string[]
  /** Chooses sections by their headings, on a page that offers several ways. */
  readonly follows?: (heading: string) => boolean
  /** A script that runs once, before the page. */
  readonly before?: string
  /** By heading, what happens before a section, such as the accident that it deals with. Written as a `console` block. */
  readonly given?: Readonly<Record<string, string>>
  /** By heading, what must hold when the reader reaches the next heading. Written as a `console` block. */
  readonly outcomes?: Readonly<Record<string, string>>
  /** Text of the page, and what the test uses in its place. */
  readonly replace?: Readonly<Record<string, string>>
  /** Commands that show a state which takes a moment, such as a new cluster's. They are repeated until they show it. */
  readonly repeat?: RegExp
  /** A page that is no guide may describe something that is done only once. */
  readonly isRepeatable?: boolean
}

/** The variable would give a jobs port to secured brokers, and the same one to all brokers of a cluster. */
export const noJobsPort = 'unset RINGMQ_JOBS_PORT'
export const ownBrokers = { broker: false, isRepeatable: false }

let passes = 1

/** From now on, this process follows repeatable pages twice, and leaves out the others. */
export function followTwice (): void {
  passes = 2
}

export function needs (...programs: string[]): { skip: string | false } {
  const missing = programs.find(program => spawnSync('which', [program]).status !== 0)
  return { skip: missing !== undefined && `${missing} is not installed` }
}

const shownPorts = ['9092', '9093', '9094', '7001', '7002', '7003', '11300', '3000']
const shownPort = new RegExp(`\\b(?:${shownPorts.join('|')})\\b`, 'g')

/** A job may end with 0, or by SIGINT, SIGKILL or SIGTERM. Any other status means that it has failed. */
const awaitJob = 'await_job () { wait "$1" 2>/dev/null; [[ $? =~ ^(0|130|137|143)$ ]]; }'
const stopJobs = 'for pid in $(jobs -p | tac); do kill $pid 2>/dev/null || true; await_job $pid; done'

const patternOf = (shown: string): string =>
  shown.split(/^…\n/m).map(part => part.split('…').map(RegExp.escape).join('.*')).join('(?:.*\n)*')

/** Adds a subtest for the page. */
export async function followGuide (parent: Test, page: string, options: GuideOptions = {}): Promise<void> {
  const { broker = true, continuedBy = [], before = 'true', replace = {}, repeat, isRepeatable = true } = options
  if (passes > 1 && !isRepeatable) return
  parent.setTimeout(1_200_000)
  await parent.test(page, { timeout: 600_000 }, async t => {
    const firstPort = await freePorts(shownPorts.length)
    const local = (text: string): string =>
      Object.entries(replace).reduce((text, [shown, real]) => text.replaceAll(shown, () => real), text)
        .replace(shownPort, port => `${firstPort + shownPorts.indexOf(port)}`)
    const terminal = new Terminal(await readersProject())
    t.teardown(async () => await terminal.close())

    await terminal.run(awaitJob)
    await terminal.run(local('export RINGMQ_BROKER=127.0.0.1:9092 RINGMQ_BIND_PORT=9092 RINGMQ_JOBS_PORT=11300'))
    if (broker) await runScript(t, terminal, 'ringmq broker --data-dir ~/data & disown')
    await runScript(t, terminal, local(before))
    for (let pass = 1; pass <= passes; pass++) {
      t.comment(`pass ${pass}`)
      for (const shown of stepsOf([page, ...continuedBy], options)) {
        const block = { ...shown, code: local(shown.code) }
        const name = fileNameOf(block)
        if (name !== undefined) save(join(terminal.folder, name), block.code)
        else if (block.language === 'sh') await runScript(t, terminal, block.code)
        else if (block.language === 'console') {
          for (const { command, output } of transcriptOf(block)) {
            if (repeat?.test(command) === true) await repeatCommand(t, terminal, command, output)
            else await runCommand(t, terminal, command, output, pass === 1)
          }
        }
      }
      t.notOk((await terminal.run(stopJobs)).hasFailed, 'no background job has failed')
      await terminal.run(`cd '${terminal.folder}'`)
    }
  })
}

/** The blocks of the pages, with those that the test adds around their sections. */
function stepsOf (pages: readonly string[], { given = {}, outcomes = {}, follows }: GuideOptions): Block[] {
  const sections = pages.flatMap(sectionsOf).filter(({ heading }) => follows?.(heading) ?? true)
  const unknown = Object.keys({ ...given, ...outcomes }).find(name => !sections.some(({ heading }) => heading === name))
  if (unknown !== undefined) throw new Error(`there is no section "${unknown}"`)
  return sections.flatMap(({ heading, blocks }) => {
    const added = (text = ''): Block => ({
      language: 'console',
      code: `${text.replace(/^\s+/gm, '')}\n`,
      place: heading
    })
    return [added(given[heading]), ...blocks, added(outcomes[heading])]
  })
}

function save (path: string, content: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content)
}

async function untilPrinted ({ output }: Run, pattern: RegExp): Promise<void> {
  await until(() => pattern.test(output())).catch(() => {
    throw new Error(`${pattern} does not match:\n${output()}`)
  })
}

/** Waits as a reader does: for a killed job to end, and for a started broker to be ready. */
async function runScript (t: Test, terminal: Terminal, script: string): Promise<Run> {
  const awaiting = (kill: string, jobs: string): string =>
    `pids=$(jobs -p ${jobs}); ${kill}; for pid in $pids; do await_job $pid; done`
  const run = await terminal.run(script.replace(/^kill(?: -(?:9|KILL|INT|TERM))?((?: %[^\s;]+)+)/gm, awaiting))
  // Later commands would wait in vain for what this one should have done.
  if (run.hasFailed !== /# fails\b/.test(script)) throw new Error(`unexpected status of ${script}\n${run.output()}`)
  const brokers = script.replaceAll('\\\n', ' ').match(/\bringmq broker [^>\n]*&(?!&)/g)?.length ?? 0
  await untilPrinted(run, new RegExp(`(?: is ready on [^]*){${brokers}}`))
  t.pass(script.split('\n')[0]!.replace(/ *#.*/, ''))
  return run
}

async function runCommand (
  t: Test,
  terminal: Terminal,
  command: string,
  shown: string,
  isFirst: boolean
): Promise<void> {
  const run = await runScript(t, terminal, command)
  if (/&(?: +#.*)?$/.test(command)) {
    await untilPrinted(run, isFirst || shown === '' ? new RegExp(`^${patternOf(shown)}`) : /\n/)
  } else if (isFirst) {
    t.match(asLines(run), new RegExp(`^${patternOf(shown)}$`), 'prints what the page shows')
  }
}

async function repeatCommand (t: Test, terminal: Terminal, command: string, shown: string): Promise<void> {
  const pattern = new RegExp(`^${patternOf(shown)}$`)
  let printed = ''
  await until(async () => {
    const run = await terminal.run(command)
    printed = asLines(run)
    return !run.hasFailed && pattern.test(printed)
  }).catch(() => {
    throw new Error(`${command} still prints:\n${printed}`)
  })
  t.pass(command)
}

/** A page cannot show that the last line has no line end, as with curl. */
const asLines = (run: Run): string => run.output().replace(/[^\n]$/, '$&\n')
