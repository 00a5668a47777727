/** The model must find the known faults of version 0.3, and today's code must recover from the same damage. */
import t from 'tap'
import { withoutRelease } from '../../compat/0.3.0/release.ts'
import { plans } from './scene.ts'
import { Trial } from './trial.ts'

/** The release writes the same files in every run. */
const known = [
  ['a snapshot takes its partition with it', 'repair', 'payments-0/state-3c6f', 'missing'],
  ['a chunk takes its partition with it', 'salvage', 'payments-0/36-37-', 'missing'],
  ['an intact copy in an older backup is ignored', 'repair', 'orders-0/0-6-bb07', 'missing'],
  ['a lost marker reveals an aborted message', 'repair', 'orders-0/14-21-', 'aborted']
] as const

t.test('a file is missing from a store of version 0.3', { skip: withoutRelease }, async t => {
  const today = await Trial.open(plans.full, 2, { releaseWrites: true })
  const release = await Trial.open(plans.full, 2, { releaseWrites: true, releaseRecovers: true })
  const removals = Array.from(today.scene.files.keys(), path => [{ path, kind: 'removed', position: 0 } as const])
  t.same(await release.faultsOf('repair', []), [], 'the release restores the whole backup')
  for (const [fault, method, file, kind] of known) {
    const damages = removals.find(damages => today.describe(damages).includes(file))!
    t.ok((await release.faultsOf(method, damages)).some(([found]) => found === kind), `in the release, ${fault}`)
    t.same(await today.faultsOf(method, damages), [])
  }
})
