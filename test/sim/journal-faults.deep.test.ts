/**
 * The journal walk with each kind of fault after each step, alone and followed by a second one. A run takes every 150th
 * step, from one that the seed chooses; `STRIDE=1` takes them all, in a few minutes.
 */
import t from 'tap'
import { firstSeed } from '../support/seeds.ts'
import { Draws } from './models/draws.ts'
import { type JournalFault, journalFaults, walkJournals } from './models/journal-model.ts'

const stride = Number(process.env.STRIDE ?? 150)
const steps = 600
/** The second fault meets the reaction to the first: a sync, a removed dirty marker or a replay. */
const secondWithinSteps = 80

t.test('nothing durable is lost, and nothing removed comes back', async t => {
  let seed = firstSeed
  // The walk must fill its journal several times.
  while ((await walkJournals({ seed, steps, faults: new Map() })).groups < 40) seed++
  const draws = new Draws(seed)
  let walks = 0
  for (let step = draws.below(stride); step < steps; step += stride) {
    for (const first of journalFaults) {
      for (const second of [undefined, ...journalFaults]) {
        const faults = new Map<number, JournalFault>([[step, first]])
        const secondStep = step + 1 + draws.below(1 + draws.below(secondWithinSteps))
        if (second !== undefined) faults.set(secondStep, second)
        const { problem } = await walkJournals({ seed, steps: secondStep + secondWithinSteps, faults })
        if (problem !== undefined) return t.fail(`seed ${seed}: ${problem}`)
        walks++
      }
    }
  }
  t.pass(`${walks} walks of seed ${seed}`)
})
