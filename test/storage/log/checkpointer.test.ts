import t from 'tap'
import type { Offset, Term } from '../../../src/base/ids.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'
import { LeaderEpochs } from '../../../src/storage/log/leader-epochs.ts'
import { type CheckpointState, readCheckpoint } from '../../../src/storage/log/recovery/checkpoint.ts'
import { Checkpointer } from '../../../src/storage/log/recovery/checkpointer.ts'

const end = { offset: 20, segmentBase: 10, segmentSize: 100 }
const startingAt = (logStartOffset: number) => ({ durable: end, written: end, logStartOffset }) as CheckpointState

t.test('on a full disk the log start still moves, unless the epoch file lacks a term', async t => {
  const disk = new MemoryDisk()
  await disk.makeFolder('/log')
  const epochs = new LeaderEpochs()
  for (const term of [1, 2]) epochs.assign(term as Term, term - 1 as Offset)
  await new Checkpointer(disk, '/log', 0, 0).save(startingAt(0), epochs, true)

  disk.rename = async () => {
    throw Object.assign(new Error('no space left'), { code: 'ENOSPC' })
  }
  const reopened = new Checkpointer(disk, '/log', 0, 1)
  await reopened.save(startingAt(5), epochs, true)
  epochs.advanceStart(5 as Offset)
  await reopened.save(startingAt(10), epochs, true)
  epochs.assign(3 as Term, 19 as Offset)
  await t.rejects(reopened.save(startingAt(15), epochs, true), { code: 'ENOSPC' })
  t.equal((await readCheckpoint(disk, '/log', 0))?.state.logStartOffset, 10)
})
