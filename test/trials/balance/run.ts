/**
 * `npm run trial balance [-- --client sdk,java --machine free,full,quota,affinity --steady SECONDS]`: see trial.ts.
 * The steady period is five minutes with a free core, and ten seconds without.
 */
import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { clients } from './producers.ts'
import { machines, runTrial } from './trial.ts'

const { values } = parseArgs({
  options: { client: { type: 'string' }, machine: { type: 'string' }, steady: { type: 'string' } }
})

function chosen<Name extends string> (all: Record<Name, unknown>, list: string | undefined): Name[] {
  const names = list?.split(',') ?? Object.keys(all)
  for (const name of names) assert.ok(name in all, `${name} is not one of ${Object.keys(all).join(', ')}`)
  return names as Name[]
}

for (const machine of chosen(machines, values.machine)) {
  for (const client of chosen(clients, values.client)) {
    const steadyMs = 1000 * Number(values.steady ?? (machine === 'free' ? 300 : 10))
    console.log(`ok ${client}, ${machine}: ${await runTrial({ client, machine, steadyMs })}`)
  }
}
