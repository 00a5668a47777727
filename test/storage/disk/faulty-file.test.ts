/** The walks judge the log by what the simulated file calls unsynced. */
import t from 'tap'
import { FaultyFile } from './faulty-file.ts'

t.test('a synced write leaves an earlier write unsynced, unless that one wrote nothing', async t => {
  for (const [bytes, unsyncedFrom] of [[1, 0], [0, Infinity]] as const) {
    const file = new FaultyFile(1, true)
    file.write(new Uint8Array(bytes), 0)
    const before = file.lastChange
    file.write(new Uint8Array(100), bytes)
    file.synced(file.lastChange, before)
    t.equal(file.unsyncedFrom, unsyncedFrom)
  }
})
