// own process: it sets environment variables and the working folder
/** The commands that change something, with the values that scripts produce. The nightly tier tries all mistakes. */
import t from 'tap'
import { otherCommands, otherFlags, rows } from './changing-commands.ts'
import { commandOf, commands } from './command-tree.ts'
import { mistakeNames } from './mistakes.ts'
import { slotsOf, tryValues } from './value-trial.ts'

const linesByCommand = Map.groupBy(rows.map(({ line }) => line), commandOf)

t.test('the table has every command, and every value of those that change something', async t => {
  t.strictSame([...linesByCommand.keys(), ...otherCommands].sort(), [...commands.keys()].sort())
  const missing = [...linesByCommand].flatMap(([path, lines]) => {
    const { options, registeredArguments } = commands.get(path)!
    const covered = [...lines.flatMap(slotsOf).map(({ name }) => name), ...otherFlags]
    const flags = options.filter(({ required, hidden }) => required && !hidden).map(({ long }) => long!)
    return [...registeredArguments.map(one => one.name()), ...flags]
      .filter(name => !covered.includes(name) && !covered.includes(`${path} ${name}`)).map(name => `${path} ${name}`)
  })
  t.strictSame(missing, [])
})

await t.test('an empty value, and one further mistake in turn', async t => {
  await tryValues(t, serial => ['empty', mistakeNames[1 + serial % (mistakeNames.length - 1)]!])
})
