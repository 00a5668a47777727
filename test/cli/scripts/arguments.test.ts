/** The checks that all commands share. The commands' actions are replaced, so that none can reach anything. */
import type { Command } from 'commander'
import t from 'tap'
import { runWith } from '../../../src/cli/base-program.ts'
import { parseAcks } from '../../../src/cli/messages/produce-arguments.ts'
import { buildProgram } from '../../../src/cli/program.ts'
import { changesOf } from '../../../src/cli/setting-flags.ts'
import { commands } from './command-tree.ts'

const disarm = (command: Command): unknown =>
  command.commands.length === 0 ? command.action(() => {}) : command.commands.map(disarm)

async function parse (...args: string[]): Promise<{ code: number, stderr: string }> {
  const program = buildProgram()
  disarm(program)
  const errors = t.capture(console, 'error')
  const code = await runWith(program, args).finally(() => errors.restore())
  return { code, stderr: errors().map(({ args }) => args.join(' ')).join('\n') }
}

t.test('no flag takes the next flag for its missing value', async t => {
  const flags = new Map(
    [...commands].flatMap(([path, { options }]) => options.filter(one => one.required).map(one => [one.long!, path]))
  )
  const accepted: string[] = []
  for (const [flag, path] of flags) {
    const { code, stderr } = await parse(...path.split(' '), flag, commands.get(path)!.options.at(-1)!.long!)
    if (code !== 2 || !stderr.includes(`${flag} has no value`)) accepted.push(`${path} ${flag}`)
  }
  t.strictSame(accepted, [])
  t.match(await parse('produce', '-topic', '-message=a'), { code: 2, stderr: /-topic has no value/ })
  t.match(await parse('cluster', 'remove', '3', '--id', '--json'), { code: 0 }, 'elsewhere, --id takes a value')
  t.strictSame(await parse('produce', 'notes', '--message=--json', '--key', '--other'), { code: 0, stderr: '' })
})

t.test('a path that a benchmark would create is checked too', async t => {
  for (const flag of ['--dir', '--svg']) {
    t.match(await parse('bench', 'scaling', flag, ''), { code: 2, stderr: /is empty/ })
    t.match(await parse('bench', 'scaling', flag, '$OUT/a'), { code: 2, stderr: /contains a variable/ })
  }
})

t.test('a mistaken name is not stored, but can be removed', async t => {
  t.match(await parse('jobs', 'put', 'mail\r', 'a'), { code: 2, stderr: /^ringmq: tube: "mail\\r" ends with/ })
  t.match(await parse('jobs', 'empty', 'mail\r'), { code: 0, stderr: /^warning: tube: / })
  t.match(await parse('jobs', 'pause', ' '), { code: 2, stderr: /is empty/ })
  t.match(await parse('jobs', 'put', '$mail', 'a'), { code: 0, stderr: /^warning: tube: / })
})

t.test('a setting without a value is not reset, and acks are no properties', async t => {
  t.throws(() => changesOf({ set: ['retention.ms'] }), /has no value/)
  t.throws(() => parseAcks('constructor'), /--acks/)
})
