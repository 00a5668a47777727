/** `load.ts NAME PID MIB` grows one load of the memory trial against a container's broker, from within its network. */
import assert from 'node:assert/strict'
import type { Test } from 'tap'
import type { Load } from '../growth/grow.ts'
import { growAll, prepare } from '../growth/rounds.ts'
import { Stage } from '../growth/stage.ts'
import { stateLoads } from '../growth/state-loads.ts'
import { trafficLoads } from '../growth/traffic-loads.ts'

const [name, pid, memoryMib] = process.argv.slice(2)
const loads: Record<string, Load> = { ...stateLoads, ...trafficLoads }
const load = loads[name!]
assert(load !== undefined && load.isSecured !== true, `${name} is no load for a broker without security`)

// Loading tap would take the emulator longer than the load does.
const t = {
  comment: console.log,
  same (found: unknown, wanted: unknown, what: string) {
    assert.deepEqual(found, wanted)
    console.log(what)
  }
} as unknown as Test

const stage = Stage.around(Number(pid), Number(memoryMib))
const growths = await prepare(stage, [load])
await growAll(t, stage, growths, { seconds: 30 })
assert(growths[0]!.accepted > 0, 'the broker accepts some of the load')
process.exit(0)
