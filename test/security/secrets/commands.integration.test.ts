// own process: it replaces the environment
/** A password in any flag or argument appears in no error. The places come from the commands' definitions. */
import { writeFileSync } from 'node:fs'
import type { Command } from 'commander'
import t from 'tap'
import { buildProgram } from '../../../src/cli/program.ts'
import { runHere } from '../../cli/in-process.ts'
import { freePort } from '../../support/ports.ts'
import { addressesWith, jaasWith, passwords, Search, valuesAt } from './planted.ts'

const closed = `127.0.0.1:${await freePort()}`
const values = valuesAt(closed)

function* commandsIn (command: Command, words: readonly string[] = []): Generator<[readonly string[], Command]> {
  if (command.commands.length === 0) yield [words, command]
  for (const inner of command.commands) yield* commandsIn(inner, [...words, inner.name()])
}

t.beforeEach(t => {
  const [before, dir] = [process.cwd(), t.testdir()]
  const env = {
    XDG_CONFIG_HOME: dir,
    RINGMQ_BROKER: closed,
    RINGMQ_PASSWORD: 'Xq7Zk9',
    AWS_ENDPOINT_URL: `http://${closed}`
  }
  t.intercept(process, 'env', { value: env })
  process.chdir(dir)
  t.teardown(() => process.chdir(before))
})

t.test('every flag and argument', async t => {
  const [search, seen] = [new Search(), new Set<string>()]
  let turn = 0
  for (const [words, { options, registeredArguments }] of commandsIn(buildProgram())) {
    // These two would start brokers. The test of the settings tries the flags of the first, which `config` shares.
    if (['broker', 'bench capacity', 'bench scaling'].includes(words.join(' '))) continue
    const operands = registeredArguments.map(() => '1')
    const flags = options.flatMap(({ long, mandatory }) => mandatory || long === '--timeout' ? [`${long}=1ms`] : [])
    const run = async (place: string, args: (value: string) => string[]): Promise<void> => {
      if (seen.has(place)) return
      seen.add(place)
      const { stderr } = await runHere(t, [...words, ...args(values[turn++ % (values.length - 1)]!)])
      search.add(`${words.join(' ')} ${place}`, stderr)
    }
    for (const [index, argument] of registeredArguments.entries()) {
      await run(`${words[0]} ${argument.name()}`, value => [...operands.with(index, value), ...flags])
    }
    if (words[0] === 'config') continue
    for (const { long } of options.filter(({ required, optional }) => required || optional)) {
      await run(long!, value => [...operands, ...flags, long!, value])
    }
  }
  search.end(t, 150)
})

t.test('every form in the flags that take an address, and in unknown flags and commands', async t => {
  const search = new Search()
  for (const [turn, value] of values.slice(0, -1).entries()) {
    const others = [
      ['topic', 'list', '--profile', value],
      ['topic', 'list', `--url=${value}`],
      ['config', 'show', '--config', value],
      ['backup', 'list', '--store', value],
      [value]
    ]
    for (const args of [['topic', 'list', '--broker', value], others[turn % others.length]!]) {
      search.add(args.join(' '), await runHere(t, args))
    }
  }
  for (const password of passwords) {
    search.add('--password', await runHere(t, ['whoami', `--password=${password}`]))
    const lines = [
      `bootstrap.servers=${closed}`,
      'security.protocol=SASL_PLAINTEXT',
      'sasl.mechanism=PLAIN',
      `sasl.jaas.config=${jaasWith(password.replace(/["\\]/, ''))}`,
      `schema.registry.url=${addressesWith(password, closed, ['https://'])[0]}`
    ]
    writeFileSync('client.properties', lines.join('\n'))
    const flags = ['--command-config', 'client.properties', '--timeout', '1ms']
    search.add(password, await runHere(t, ['consume', 'a', ...flags]))
  }
  search.end(t, 80)
})
