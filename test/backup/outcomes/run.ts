/**
 * `npm run trial salvage`: see kills.ts.
 *
 *   --kills N            default 200
 *   --restore-every N    restores only every Nth salvage, and reads the others only as a replay does; default 1
 */
import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { killAndSalvage } from './kills.ts'

const { values } = parseArgs({
  options: { kills: { type: 'string', default: '200' }, 'restore-every': { type: 'string', default: '1' } }
})
const [kills, restoreEvery] = [Number(values.kills), Number(values['restore-every'])]
assert.ok(Number.isInteger(restoreEvery) && restoreEvery >= 1, '--restore-every must be at least 1')
assert.ok(Number.isInteger(kills) && kills >= 1 && kills <= 10_000, '--kills must be from 1 to 10000')

const total = { kills: 0, messages: 0, withinCommits: 0, missingMarkers: 0 }
for await (const { messages, missingMarkers } of killAndSalvage(kills, restoreEvery)) {
  total.messages += messages
  total.withinCommits += Number(missingMarkers > 0)
  total.missingMarkers += missingMarkers
  if (++total.kills % 10 !== 0 && total.kills < kills) continue
  console.log(
    `${total.kills} salvages equal a restart in ${total.messages} committed messages; ` +
      `${total.withinCommits} kills left ${total.missingMarkers} commit markers unwritten`
  )
}
