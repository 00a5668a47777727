/** Runs a program of programs.ts for `npm run trial`, `bench`, `docs` or `record`. Without a name, it lists them. */
import { spawnSync } from 'node:child_process'
import { globSync } from 'node:fs'
import { delimiter, resolve } from 'node:path'
import { type Program, programs } from './programs.ts'

const [script, name, ...args] = process.argv.slice(2)
const choices = new Map(Object.entries(programs[script!]!))
const nodeArgs = ({ command }: Program): string[] => [...process.execArgv, ...command.split(' '), ...args]

function usage (): string {
  const width = Math.max(...choices.keys().map(name => name.length))
  const lines = Array.from(choices, ([name, { about }]) => `  ${name.padEnd(width)}  ${about}`)
  return `Usage: npm run ${script} NAME [-- FLAGS]\n\n${lines.join('\n')}\n\n` +
    "scripts/programs.ts names each program's file, whose first comment describes its flags."
}

// `.ci/run programs` installs these where the machine's own are missing or too old.
const tools = globSync('.peers/tools/{go,javac,mvn,python3}/bin').map(folder => resolve(folder))
process.env.PATH = [...tools, process.env.PATH].join(delimiter)

const chosen = choices.get(name ?? '')
if (name === undefined || name === '--help') console.log(usage())
else if (chosen === undefined) {
  console.error(`Unknown name "${name}".\n${usage()}`)
  process.exitCode = 2
} else if ('command' in chosen) {
  // The program replaces this process, so that a signal reaches it and it can stop the servers that it started.
  process.execve!(process.execPath, [process.execPath, ...nodeArgs(chosen)], process.env)
} else {
  for (const step of chosen.steps) {
    console.log(`== ${step}`)
    const { status } = spawnSync(process.execPath, nodeArgs(choices.get(step) as Program), { stdio: 'inherit' })
    if (status !== 0) process.exitCode = 1
  }
}
