/** The trials of Kafka's ecosystem. Each gets a new cluster, and returns a line that says what it checked. */
import type { Results } from '../clients/results.ts'
import { connect } from './connect.ts'
import { mirror } from './mirror.ts'
import { faust, quix } from './python.ts'
import { Rig, type Size } from './rig.ts'
import { streams } from './streams.ts'

export const trials: Readonly<Record<string, (rig: Rig) => Promise<string>>> = { streams, connect, mirror, quix, faust }

export async function runTrials (names: readonly string[], size: Size, results: Results): Promise<void> {
  for (const name of names) {
    await results.run(name, async () =>
      await Rig.run(size, async rig => {
        console.log(`${name}: ${await trials[name]!(rig)}`)
        // A program may try more than it needs, and go on without it.
        for (const denial of await rig.security?.denials() ?? []) console.log(`${name}: denied ${denial}`)
      }))
  }
}
