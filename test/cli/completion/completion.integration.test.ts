/** Runs the completion scripts in the shells that are installed. */
import { execFile, spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { builtCommand } from '../../support/start-command.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { createTopic } from '../../broker/requests.ts'
import { runHere } from '../in-process.ts'

const main = builtCommand()
const broker = await openBroker(t)
const client = await openClient(t, broker)
for (const name of ['orders', 'order.lines', 'mails']) await createTopic(client, name)

/** The program under its name, and its scripts. */
const folder = t.testdir()
const bin = join(folder, 'bin')
mkdirSync(bin)
writeFileSync(join(bin, 'ringmq'), `#!/bin/sh\nexec '${process.execPath}' '${main}' "$@"\n`)
chmodSync(join(bin, 'ringmq'), 0o755)
const env = {
  ...process.env,
  NODE_OPTIONS: '',
  PATH: `${bin}${delimiter}${process.env.PATH}`,
  HOME: folder,
  XDG_CONFIG_HOME: folder,
  RINGMQ_BROKER: broker.address,
  TERM: 'dumb'
}
// The profile's broker is another one, so that its topics show that completion passes the profile on.
const staging = await openBroker(t, { threads: 1 })
await createTopic(await openClient(t, staging), 'staged')
mkdirSync(join(folder, 'ringmq'))
writeFileSync(join(folder, 'ringmq', 'profiles.yaml'), `staging: { broker_addrs: '${staging.address}' }`, {
  mode: 0o600
})
const hasShell = (name: string): boolean => spawnSync(name, ['--version']).status === 0

/** The completions for each line. */
const lines: ReadonlyArray<[line: string, words: readonly string[]]> = [
  ['ringmq top', ['top', 'topic']],
  ['ringmq topic de', ['delete', 'delete-records', 'describe']],
  ['ringmq --broker localhost topic ali', []],
  ['ringmq group reset-offsets --to-', [
    '--to-current',
    '--to-datetime',
    '--to-earliest',
    '--to-latest',
    '--to-offset'
  ]],
  ['ringmq produce --comp', ['--compression']],
  ['ringmq completion ', ['bash', 'fish', 'zsh']],
  ['ringmq consume --topic ord', ['order.lines', 'orders']],
  ['ringmq topic describe ma', ['mails']],
  ['ringmq whoami --profile st', ['staging']],
  ['ringmq consume --profile staging --topic ', ['staged']]
]

async function script (shell: string): Promise<string> {
  const path = join(folder, `completion.${shell}`)
  const { code, stdout } = await runHere(t, ['completion', shell])
  t.equal(code, 0)
  writeFileSync(path, stdout)
  return path
}

async function run (shell: string, args: readonly string[]): Promise<string[]> {
  const { stdout } = await promisify(execFile)(shell, args, { env, cwd: folder })
  return stdout.split('\n').map(line => line.split('\t')[0]!.trim()).filter(word => word !== '').sort()
}

t.test('bash', async t => {
  const path = await script('bash')
  for (const [line, words] of [...lines, ['ringmq consume --topic=ord', ['order.lines', 'orders']] as const]) {
    // As readline calls it: = is a word of its own.
    const typed = line.split(/(=)| /).filter(word => word !== undefined)
    const call = `source '${path}'; COMP_LINE='${line}'; COMP_WORDS=(${
      typed.map(word => `'${word}'`).join(' ')
    }); COMP_CWORD=${typed.length - 1}; _ringmq; printf '%s\\n' "\${COMPREPLY[@]}"`
    t.same(await run('bash', ['--norc', '-c', call]), words, line)
  }
  t.match(await run('bash', ['--norc', '-c', `source '${path}'; complete -p ringmq`]), [
    'complete -o default -F _ringmq ringmq'
  ])
})

t.test('fish', { skip: !hasShell('fish') && 'there is no fish' }, async t => {
  const path = await script('fish')
  for (const [line, words] of lines) {
    t.same(await run('fish', ['--no-config', '-c', `source '${path}'; complete -C '${line}'`]), words, line)
  }
})

t.test('zsh', { skip: !hasShell('zsh') && 'there is no zsh' }, async t => {
  const path = await script('zsh')
  const typed = join(folder, 'typed')
  // Zsh completes only what somebody types: a second one does, and Ctrl-X tells what became of the line.
  const setUp = `PROMPT=; autoload -Uz compinit; compinit -D -u; source '${path}'
tell () { print -r -- "$BUFFER" >> '${typed}'; BUFFER= }; zle -N tell; bindkey '^X' tell; print ready >> '${typed}'`
  const lines = [
    ['ringmq topi', 'ringmq topic '],
    ['ringmq topic add', 'ringmq topic add-partitions '],
    ['ringmq produce --comp', 'ringmq produce --compression '],
    ['ringmq completion fi', 'ringmq completion fish '],
    ['ringmq consume ma', 'ringmq consume mails '],
    ['ringmq whoami --profile st', 'ringmq whoami --profile staging '],
    ['ringmq consume --profile staging --topic s', 'ringmq consume --profile staging --topic staged ']
  ]
  const type = `zmodload zsh/zpty; zpty typist 'zsh -f -i'
await () { until [[ -e '${typed}' && $(wc -l < '${typed}') -ge $1 ]]; do sleep 0.05; done }
${setUp.split('\n').map(line => `zpty -w typist ${quoted(line)}`).join('\n')}
await 1
${lines.map(([line], i) => `zpty -w -n typist $'${line}\t\x18'; await ${i + 2}`).join('\n')}
zpty -d typist`
  await promisify(execFile)('zsh', ['-f', '-c', type], { env, cwd: folder, timeout: 120_000 })
  t.same(
    readFileSync(typed, 'utf8').trimEnd().split('\n').slice(1).map(line => line.trimEnd()),
    lines.map(([, line]) => line!.trimEnd())
  )
})

const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`
