/** Bugs in the moves of partitions between threads. */
import { LogFiles } from '../../../src/storage/log/log-files.ts'
import { noMember } from '../../../src/replication/raft/configuration.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import { Asks } from '../../../src/runtime/actors/asks.ts'
import { filesOf } from '../models/journaled-log.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override } from './mutation.ts'

function dropJournalTail (): () => void {
  const moving = new WeakSet<LogFiles>()
  return undoAll(
    override(Replica.prototype, 'exportState', truth =>
      function (this: Replica) {
        moving.add(filesOf(this.log))
        return truth.call(this)
      }),
    override(LogFiles.prototype, 'close', truth =>
      async function (this: LogFiles, ...parameters) {
        if (moving.has(this) && this.dirtyMarker !== undefined) this.writing.file!.sync = done => done(undefined, 0)
        await truth.apply(this, parameters)
      })
  )
}

export const threads: readonly Mutation[] = [
  {
    name: 'move-drops-journal-tail',
    bug: "a log that moves leaves its thread's journal without syncing the batches that only the journal holds",
    scenario: 'move-and-power-loss',
    inject: dropJournalTail
  },
  {
    name: 'move-drops-vote',
    bug: 'a replica that has moved goes on in its term as if it had not voted in it',
    scenario: 'move-and-election',
    inject: () => override(Replica.prototype, 'exportState', truth =>
      function (this: Replica) {
        const handover = truth.call(this)
        return handover && { ...handover, vote: noMember }
      })
  },
  {
    name: 'move-drops-watch',
    bug: 'the fetches that wait at a partition are not told that it has moved',
    scenario: 'calm-moves',
    inject: () => override(Asks.prototype, 'endTarget', () => () => {})
  },
  {
    name: 'move-drops-role',
    bug: 'a replica that has moved starts again as after a crash',
    scenario: 'calm-moves',
    inject: () => override(Replica.prototype, 'exportState', () => () => undefined)
  }
]
