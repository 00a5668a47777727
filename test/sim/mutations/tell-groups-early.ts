/** Whoever waits for the log of groups is told something before that is certain. */
import type { Offset } from '../../../src/base/ids.ts'
import type { GroupEntry } from '../../../src/actors/coordinator/groups/group-entry.ts'
import type { TransactionEntry } from '../../../src/actors/coordinator/transactions/transaction-entry.ts'
import { type Decided, LogEntries } from '../../../src/replication/replica/log-entries.ts'
import { StateMachineHost } from '../../../src/replication/replica/state-machine.ts'
import { override, type Mutation } from './mutation.ts'

/** @param kind  of the entry that is decided */
export function tellBeforeLog (kind: (GroupEntry | TransactionEntry)['kind']): () => void {
  return override(
    StateMachineHost.prototype,
    'decide',
    truth =>
      function (this: StateMachineHost<GroupEntry | TransactionEntry, never>, entries, decided, out) {
        if ((entries as ReadonlyArray<GroupEntry | TransactionEntry>)[0]?.kind !== kind) {
          return truth.call(this, entries, decided, out)
        }
        truth.call(this, entries, () => {}, out)
        decided(true, out)
      }
  )
}

export const tellGenerationEarly: Mutation = {
  name: 'tell-generation-early',
  bug: 'members are told of a generation before it is in the log',
  scenario: 'stale-coordinators',
  inject: () => tellBeforeLog('group')
}

export const acknowledgeCommitEarly: Mutation = {
  name: 'acknowledge-commit-early',
  bug: 'a commit of offsets is acknowledged before it is in the log',
  scenario: 'changing-coordinators',
  inject: () => tellBeforeLog('offsets')
}

interface Waiting {
  readonly endOffset: Offset
  readonly decided: readonly Decided[]
}

export const releaseByWatermark: Mutation = {
  name: 'release-by-watermark',
  bug:
    'who waits at a deposed coordinator is told of success when the high watermark of the next one passes the offset',
  scenario: 'changing-coordinators',
  inject: () => {
    const waiting = new WeakMap<object, Waiting[]>()
    const takeOut = [
      override(LogEntries.prototype, 'add', truth =>
        function (this: object, batch) {
          if (batch.decided.length > 0) {
            waiting.set(this, [...waiting.get(this) ?? [], { endOffset: batch.endOffset, decided: batch.decided }])
          }
          truth.call(this as never, batch)
        }),
      override(LogEntries.prototype, 'takeDecided', truth =>
        function (this: object) {
          truth.call(this as never)
          return []
        }),
      override(LogEntries.prototype, 'commit', truth =>
        function (this: object, highWatermark) {
          truth.call(this as never, highWatermark)
          const all = waiting.get(this) ?? []
          waiting.set(this, all.filter(({ endOffset }) => endOffset > highWatermark))
          return all.filter(({ endOffset }) => endOffset <= highWatermark).flatMap(({ decided }) => decided)
        })
    ]
    return () => {
      for (const one of takeOut) one()
    }
  }
}
