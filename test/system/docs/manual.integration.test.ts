/** The README stays short, and the paths, scripts, commands and settings that the manual names exist. */
import { globSync, readFileSync } from 'node:fs'
import { type Command, CommanderError } from 'commander'
import t from 'tap'
import { programs } from '../../../scripts/programs.ts'
import { loadClient } from '../../../src/config/client-config.ts'
import { isClientFile } from '../../../src/config/config-file.ts'
import { loadConfig } from '../../../src/config/config.ts'
import { buildProgram } from '../../../src/cli/program.ts'
import { blocksOf, fileNameOf, isForJest, pages, platformGuides, root, textOf, transcriptOf } from './pages.ts'

process.chdir(root)

const readmeLinesMax = 120
const releasedCommits = ['05fa0a4', '50de253', '0727fda', 'be45884', '2ec2ec7', 'b8a61d4', '9729772', 'b3e04ad']

/** Every match in the manual, as its page and its first group. */
const named = (pattern: RegExp): Array<[page: string, name: string]> =>
  pages.flatMap(page => Array.from(textOf(page).matchAll(pattern), ([, name]): [string, string] => [page, name!]))

t.test('the README is short', async t => {
  const lines = textOf('README.md').trimEnd().split('\n').length
  t.ok(lines <= readmeLinesMax, `README.md has ${lines} lines, at most ${readmeLinesMax}`)
})

t.test('it names only released commits', async t => {
  // Seven or forty hex digits with a letter and a digit among them. The ids in sample output have other lengths.
  const hashes = named(/(?<![\w-])(?=[a-f]*\d)(?=\d*[a-f])([\da-f]{7}|[\da-f]{40})(?![\w-])/g)
  const afterWord = named(/\bcommits?\s+`?([\da-f]{7,40})(?![\w-])/gi)
  t.strictSame([...hashes, ...afterWord].filter(([, hash]) => !releasedCommits.includes(hash.slice(0, 7))), [])
})

const guides = pages.filter(page => /^docs\/(guides|security)\//.test(page))

t.test('guides describe only this version', async t => {
  const history =
    /(feature\s+level|\b0\.[12]\.0\b|version\s+0\.\d|(?:earlier|older)\s+(?:version|release|SDK|broker))/gi
  const found = [...named(history), ...named(new RegExp(`(${releasedCommits.join('|')})`, 'g'))]
  t.strictSame(found.filter(([page]) => guides.includes(page)), [])
})

t.test('a test follows each guide, and reaches each of its programs', async t => {
  const followers = globSync(['test/system/docs/guides/*.ts', 'test/trials/from-kafka/guide.ts'], {
    exclude: ['**/*.nightly.*']
  })
  const tests = followers.map(path => readFileSync(path, 'utf8')).join('')
  const targets = globSync('test/system/platforms/**/*.ts').map(path => readFileSync(path, 'utf8')).join('')
  for (const page of platformGuides) {
    t.ok(targets.includes(`'${page}'`) && blocksOf(page, 'js', 'ts').every(fileNameOf), page)
  }
  for (const page of guides.filter(page => !platformGuides.includes(page))) {
    const blocks = blocksOf(page, 'js', 'ts', 'sh', 'console')
    if (blocks.length > 0) t.ok(tests.includes(`'${page}'`), page)
    for (const program of blocksOf(page, 'js', 'ts')) {
      if (page === 'docs/guides/embedding.md' && isForJest(program)) continue
      const name = fileNameOf(program)
      t.ok(name && blocks.some(other => fileNameOf(other) !== name && other.code.includes(name)), program.place)
    }
  }
})

t.test('its paths exist', async t => {
  const paths = named(/(?<![\w/.-])(?:\.\.?\/)*((?:src|test|bench|examples|scripts)\/[\w./*-]*[\w*])/g)
    .filter(([, path]) => !path.startsWith('bench/out')) // the benchmarks create it
  t.ok(paths.length > 10)
  // A word in capitals, as in `test/NAME.test.ts`, stands for any name.
  t.strictSame(paths.filter(([, path]) => globSync(path.replace(/\b[A-Z]+\b/g, '*')).length === 0), [])
})

t.test('its npm scripts exist', async t => {
  const { scripts } = JSON.parse(readFileSync('package.json', 'utf8')) as { scripts: object }
  const names = named(/\bnpm\s+run\s+(?:-s\s+)?([a-z][\w:-]*\w)/g)
  t.ok(names.length > 0)
  t.strictSame(names.filter(([, name]) => !(name in scripts)), [])
})

t.test('its trials, benchmarks and generators exist, and so do their files', async t => {
  for (const [script, choices] of Object.entries(programs)) {
    const names = named(new RegExp(String.raw`\bnpm\s+run\s+(?:-s\s+)?${script} (?:-- )?([a-z][\w-]*)`, 'g'))
    t.ok(names.length > 0)
    t.strictSame(names.filter(([, name]) => !(name in choices)), [])
    const broken = Object.values(choices).filter(choice =>
      'steps' in choice
        ? choice.steps.some(step => !(step in choices))
        : globSync(/\S+\.ts/.exec(choice.command)![0]).length === 0
    )
    t.strictSame(broken, [])
  }
})

/** A word of the shell, with its quotes. */
const word = /(?:'[^']*'|"[^"]*"|[^\s|&;()<>'"#])+/g
/** The start of a command, what may precede its name, the name, and the arguments up to a redirection or operator. */
const call = new RegExp(
  String.raw`(?:^|[|&;(]) *(?:(?:\w+=\S*|sudo|npx|time|do|then|if|while) )*` +
    String.raw`(?:ringmq|npm run (?:-s )?ringmq --|npm (start) --)((?: +(?!\d>)${word.source})+)`,
  'gm'
)

/** The arguments of each call of `ringmq` in a shell script, also of those through npm. */
function callsIn (script: string): string[][] {
  return Array.from(script.replaceAll('\\\n', ' ').matchAll(call), ([, start, args]) => [
    ...start === undefined ? [] : ['broker'],
    ...args!.match(word)!.map(text => text.replace(/^(['"])(.*)\1$/s, '$2'))
  ])
}

/** What the command line's parser says against these arguments. It runs no command. */
function usageError (args: readonly string[]): string | undefined {
  const silence = (command: Command): void => {
    command.exitOverride().configureOutput({ writeOut: () => {}, writeErr: () => {} })
    if (command.commands.length === 0) command.action(() => {})
    command.commands.forEach(silence)
  }
  const program = buildProgram()
  silence(program)
  try {
    // A shell variable stands for a value that every flag takes.
    program.parse(args.map(text => text.startsWith('$') ? '1' : text), { from: 'user' })
  } catch (error) {
    if (!(error instanceof CommanderError && error.exitCode === 0)) return String(error)
  }
  return undefined
}

t.test('calls are found in scripts, and wrong ones are rejected', async t => {
  t.strictSame(
    callsIn(
      `a | ringmq jobs put x 'a | b' \\\n  --json > f # ringmq no\nj=$(npx ringmq a)\nnpm start -- -b &\nchown ringmq c`
    ),
    [['jobs', 'put', 'x', 'a | b', '--json'], ['a'], ['broker', '-b']]
  )
  t.match(usageError(['jobs', 'pat']), /unknown command/)
  t.match(usageError(['broker', '--prot', '1']), /unknown option/)
})

t.test('its commands are accepted by the command line', async t => {
  const calls = pages.flatMap(page => blocksOf(page, 'sh', 'console')).flatMap(block => {
    const script = block.language === 'sh' ? block.code : transcriptOf(block).map(({ command }) => command).join('\n')
    return callsIn(script).map(args => ({ args, place: block.place }))
  })
  t.ok(calls.length > 40)
  for (const { args, place } of calls) t.equal(usageError(args), undefined, `${place}: ringmq ${args.join(' ')}`)
})

t.test('its configuration files are valid', async t => {
  // Files of Compose, Kubernetes, Prometheus and Yarn are YAML too.
  const files = pages.flatMap(page => blocksOf(page, 'yaml'))
    .filter(({ code }) => !/^(?:services|apiVersion|groups|scrape_configs|packageExtensions):/m.test(code))
  t.ok(files.length > 0)
  for (const { code, place } of files) {
    const file = { name: place, text: code }
    // Such a block adds to the file of a secured broker.
    const flags = /^security:\n(?![^]*mode:)/.test(code) ? { securityMode: 'on', securityDir: 'security/broker' } : {}
    t.doesNotThrow(() => isClientFile(file) ? loadClient({}, file, {}) : loadConfig({ file, flags }), place)
  }
})
