/**
 * The commands and programs of the README and the tour run in a shell, on free ports, and print what the pages show.
 */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { withSources } from '../examples/sources.ts'
import { freePorts } from '../ports.ts'
import { until } from '../until.ts'
import { type Block, blocksOf, root, transcriptOf } from './pages.ts'

t.setTimeout(600_000)

const shownPorts = ['9092', '9093', '9094', '7001', '7002', '7003', '11300']
const missingTools = ['kcat', 'curl', 'jq'].filter(tool => spawnSync('sh', ['-c', `command -v ${tool}`]).status !== 0)

/** Output as a page shows it. `…` stands for any part of a line, and on a line of its own for any lines. */
const patternOf = (shown: string): RegExp =>
  new RegExp(`^${shown.split(/^…\n/m).map(part => part.split('…').map(RegExp.escape).join('.*')).join('(?:.*\n)*')}$`)

interface Terminal {
  /** Runs a script, and waits until the brokers that it starts in the background are ready. */
  run(script: string): Promise<{ status: number, output: string }>
  /** Saves a program under the name in its first line, runs a script, or checks a transcript. */
  follow(block: Block): Promise<void>
}

/** A shell in an empty folder, in which the ports of the pages stand for free ones. */
async function openTerminal (t: Test): Promise<Terminal> {
  const firstPort = await freePorts(shownPorts.length)
  const local = (text: string): string =>
    text.replace(
      new RegExp(`\\b(?:${shownPorts.join('|')})\\b`, 'g'),
      port => `${firstPort + shownPorts.indexOf(port)}`
    )
  const folder = t.testdir()
  const shell = spawn('bash', { cwd: folder, env: { ...process.env, NODE_OPTIONS: '' } })
  const closed = once(shell, 'close')
  t.teardown(async () => {
    shell.stdin.end()
    await closed
  })
  let printed = ''
  for (const stream of [shell.stdout, shell.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      printed += text
    })
  }

  const run: Terminal['run'] = async script => {
    printed = ''
    shell.stdin.write(`{\n${local(script)}\n} </dev/null\necho "ended with $?"\n`)
    const brokers = script.match(/^ringmq broker /gm)?.length ?? 0
    const ended = /ended with (\d+)\n/
    await until(() => ended.test(printed) && printed.split(' is ready on ').length > brokers, script)
    return { status: Number(ended.exec(printed)![1]), output: printed }
  }

  const check = async (command: string, shown: string): Promise<void> => {
    if (missingTools.some(tool => command.includes(`${tool} `))) {
      t.pass(command, { skip: 'not installed' })
      return
    }
    const pattern = patternOf(local(shown))
    const attempt = async (): Promise<[number, string]> => [
      (await run(`( ${command}\n) >output.txt 2>&1`)).status,
      readFileSync(join(folder, 'output.txt'), 'utf8')
    ]
    // A reader needs longer to type this than a new cluster needs to form.
    if (command === 'ringmq cluster status') await until(async () => pattern.test((await attempt())[1]), command)
    const [status, output] = await attempt()
    t.equal(status, 0, command)
    t.match(output, pattern)
  }

  await run(`
trap 'kill -9 $(jobs -p) 2>/dev/null' EXIT
shopt -s expand_aliases
npx () { "$@"; }
export RINGMQ_BROKER=127.0.0.1:9092 RINGMQ_BIND_PORT=9092 RINGMQ_JOBS_PORT=11300`)
  // The tour's first block sets the shell up, in the checkout.
  await run(`cd '${root}'\n${blocksOf('docs/tour.md', 'sh')[0]!.code}cd '${folder}'`)

  return {
    run,
    follow: async block => {
      const { language, code, place } = block
      if (language === 'js') writeFileSync(join(folder, /^\/\/ (\S+)/.exec(code)![1]!), withSources(local(code)))
      else if (language === 'sh') t.match(await run(code), { status: 0 }, place)
      else for (const { command, output } of transcriptOf(block)) await check(command, output)
    }
  }
}

for (const page of ['README.md', 'docs/guides/compaction.md', 'docs/guides/deduplication.md']) {
  t.test(page, async t => {
    const terminal = await openTerminal(t)
    await terminal.run('ringmq broker &')
    for (const block of blocksOf(page, 'js', 'console')) await terminal.follow(block)
  })
}

t.test('docs/reference/http-api.md', async t => {
  const terminal = await openTerminal(t)
  await terminal.run('ringmq broker &')
  for (const block of blocksOf('docs/reference/http-api.md', 'sh', 'console')) await terminal.follow(block)
})

t.test('docs/tour.md', async t => {
  const terminal = await openTerminal(t)
  for (const block of blocksOf('docs/tour.md', 'sh', 'js', 'console').slice(1)) await terminal.follow(block)
})
