/**
 * Mutants that the model checker must detect. Each is a small change to the source text, with the scenario that exposes
 * it.
 */
import type { Change } from '../../../../support/variants.ts'
import type { Budget } from './model.ts'

export interface Mutant {
  readonly changes: readonly Change[]
  /** The name of a scenario in scenarios.ts. */
  readonly scenario: string
  /** Less than the scenario allows. */
  readonly budget?: Budget
  /** A part of what the model says then. */
  readonly found: RegExp
}

const change = (file: string, find: string, replace: string): readonly Change[] => [{ file, find, replace }]

export const mutants: Readonly<Record<string, Mutant>> = {
  'a slot is busy from the append on, not from the pick': {
    changes: [
      ...change('deliveries.ts', 'this.#busy.add(slot)\n', '\n'),
      ...change(
        'deliveries.ts',
        '      at = writeRecord(',
        'if (!this.#busy.has(slot)) this.#busy.add(slot)\nat = writeRecord('
      )
    ],
    scenario: 'a cancelled message',
    found: /is locked while it is delivered/
  },
  'a new leader delivers before it has taken in its log': {
    changes: change('pending.ts', 'hasReached(this.#ledFrom)', 'hasReached(0)'),
    scenario: 'slow reads of the log',
    found: /is locked while it is delivered/
  },
  'a read of an earlier term counts': {
    changes: change(
      'deliveries.ts',
      'if (!this.#open.includes(delivery)) return',
      'if (!this.#open.includes(delivery)) return this.#append(delivery, store, wallMs, out)'
    ),
    scenario: 'elected again',
    budget: { tick: 1, lead: 2 },
    found: /count against their thread/
  },
  'joined entries count alone': {
    changes: change('store.ts', 'joined.term === term && ', ''),
    scenario: 'a mixed batch',
    found: /has other slots than its log says/
  },
  'a slot is known by its number alone': {
    changes: change('deliveries.ts', ' || table.id(slot) !== id || table.due(slot) !== due.subrank', ''),
    scenario: 'a number used again',
    found: /./
  },
  'a question is answered without asking others': {
    changes: change('read-index-queue.ts', 'oldest.round <= this.#replica.confirmedRound && ', ''),
    scenario: 'a question',
    found: /a client was told/
  },
  'a question is answered before the store has read what was committed': {
    changes: change('read-index-queue.ts', ' && oldest.readIndex <= appliedEnd', ''),
    scenario: 'slow reads of the log',
    budget: { put: 1, query: 1 },
    found: /a client was told/
  },
  'a cut log leaves its slots': {
    changes: change(
      'log-replay.ts',
      'if (end >= Math.max(store.end, store.scoutedEnd, this.#target.end) && firstOffset <= store.end) return false',
      'if (end >= 0) return false'
    ),
    scenario: 'a lost batch',
    found: /./
  },
  'a store that begins anew is not given what the last one was': {
    changes: change(
      'fresh-entries.ts',
      'this.#from = Math.min(end, this.#end)\n    store.passOver(this.#from)',
      'store.passOver(Math.min(end, this.#end))'
    ),
    scenario: 'a lost batch',
    found: /has other slots than its log says/
  },
  'who hands over answers questions': {
    changes: change('pending-messages.ts', "this.replica.role === 'leader' && (this.isReady", '(this.isReady'),
    scenario: 'a hand-over',
    found: /only a leader is confirmed/
  },
  'a body that could not be read is not asked for again': {
    changes: change(
      'deliveries.ts',
      'retryLater(slots, this.#replica, out)',
      ''
    ),
    scenario: 'a body that cannot be read',
    found: /never comes/
  },
  'a half message is decided twice': {
    changes: change(
      'queries.ts',
      'if (this.#busy.has(slot)) {',
      "if (this.#busy.has(slot) && action !== 'roll-back') {"
    ),
    scenario: 'a half message',
    found: /one entry in flight/
  },
  'a half message that is named twice is put in doubt twice': {
    changes: change('half-messages.ts', '[...late]', 'slots.filter(slot => late.has(slot))'),
    scenario: 'a half message in doubt',
    found: /one entry in flight/
  },
  'files go that pending messages need': {
    changes: change('kept-files.ts', 'Math.min(store.slots.oldestSegment, store.settledEnd)', 'store.settledEnd'),
    scenario: 'deleted records',
    found: /no body instead of/
  },
  'a message that is carried is known already': {
    changes: change(
      'store.ts',
      'if (type === ControlType.put || type === ControlType.relocated) {',
      'if (type === ControlType.put || (type === ControlType.relocated && slots.find(cursor.id) !== -1)) {'
    ),
    scenario: 'deleted records',
    found: /has other slots than its log says/
  },
  'an own id is given out before the log of earlier leaders is known': {
    changes: change('intake.ts', '(hasNames && !isReady) || ', ''),
    scenario: 'an own id',
    found: /has the own id of another message/
  },
  'what a transaction puts counts at once': {
    changes: change('store.ts', 'this.slots.setState(slot, SlotState.open)', 'this.watcher?.set(slot)'),
    scenario: 'a transaction',
    found: /stay open until it ends/
  },
  'a store snapshot begins in the middle of a transaction': {
    changes: change(
      'store.ts',
      'for (const { firstOffset } of this.#open.values()) end = Math.min(end, firstOffset)',
      ''
    ),
    scenario: 'a transaction and store snapshots',
    found: /has other slots than its log says/
  },
  'the rest of a batch leaves its transaction': {
    changes: change(
      'delayed-batch.ts',
      'this.rest = frameKept(batch, ',
      '{ batch = batch.slice(); batch[22]! &= ~0x10 }\n    if (kept.length > 0) this.rest = frameKept(batch, '
    ),
    scenario: 'a transaction',
    found: /the other one is not/
  },
  'messages of an open transaction are carried': {
    changes: change('relocation.ts', 'state === SlotState.open || ', ''),
    scenario: 'deleted records of a transaction',
    found: /is open, and there is another entry about it/
  },
  'the lead is lost and slots stay busy': {
    changes: change('pending.ts', 'this.busy.clear()\n', '\n'),
    scenario: 'elected again',
    found: /only a ready leader changes rows/
  }
}
