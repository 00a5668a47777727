/** The long-running commands under a choice of disturbances. The nightly tier tries all of them on each. */
import t from 'tap'
import { commandOf, commands } from './command-tree.ts'
import { disturb, openStage } from './disturbances.ts'
import { briefCommands, standaloneCommands, waitingCommands, workingCommands } from './lasting-commands.ts'

t.test('the table has every command', async t => {
  const lasting = new Set([...waitingCommands.map(({ line }) => line), ...workingCommands].map(commandOf))
  t.strictSame([...lasting, ...briefCommands, ...standaloneCommands].sort(), [...commands.keys()].sort())
  const waits = (name: string) => commands.get(name)!.options.some(one => /^--(wait|follow|interval)/.test(one.long!))
  t.strictSame(briefCommands.filter(waits), [])
})

const chosen = {
  'a router that forgets: drop': /^(produce NAME$|jobs put NAME$|jobs reserve|jobs wait|.*--group)/,
  'SIGHUP without a terminal, and then SIGTERM': /--file|--group/,
  'a closed stdout': /^consume .* earliest/,
  'a long outage that begins during a request': /--delay/
}

await t.test('disturbances', async t => {
  const stage = await openStage(t)
  for (const [name, pattern] of Object.entries(chosen)) {
    for (const command of waitingCommands.filter(({ line }) => pattern.test(line))) {
      await disturb(t, stage, command, name)
    }
  }
})
