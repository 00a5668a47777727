/**
 * Shows that transfers and rolling restarts take no offset, and prints the slowest send beside that of the last release.
 * Use a quiet machine, because a broker that does not get the CPU for a second causes an ordinary election.
 *
 * `npm run trial transfers -- [--transfers 100] [--restarts 10]`
 */
import { parseArgs } from 'node:util'
import tap from 'tap'
import { projectRoot } from '../../support/folders.ts'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import { openRelease } from '../last-release.ts'
import { playRound } from './round.ts'

const { values } = parseArgs({
  options: { transfers: { type: 'string', default: '100' }, restarts: { type: 'string', default: '10' } }
})
const counts = { transfers: Number(values.transfers), restarts: Number(values.restarts) }
const { root, level } = openRelease()
const timeout = 900_000
tap.setTimeout(3 * timeout)

await tap.test('this version', { timeout }, async t => {
  const outcomes = await playRound(t, { ...counts, roots: Array(3).fill(projectRoot), level: featureRange.max })
  t.same([outcomes.transfers.takenOffsets, outcomes.restarts.takenOffsets], [0, 0], 'no offset is taken')
})

await tap.test('the release', { timeout }, async t => {
  await playRound(t, { ...counts, roots: Array(3).fill(root), level })
})

await tap.test('beside a broker of the release', { timeout }, async t => {
  const outcomes = await playRound(t, { transfers: 18, restarts: 1, roots: [projectRoot, projectRoot, root], level })
  t.equal(outcomes.transfers.takenOffsets, 0, 'no transfer takes an offset')
  t.equal(outcomes.restarts.takenOffsets, 0, 'no restart takes an offset')
})
