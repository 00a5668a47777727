/** The model's initial states and allowed events. Each scenario is small enough to be explored exhaustively. */
import type { Scenario } from './model.ts'

const led = ['1 leads term 1', '1 commits 1']
/** And a message waits. */
const put = [...led, '1 puts a', '1 gets pending-rows-read 0', '1 commits 2']
/** The same with a half message. */
const prepared = [...led, '1 prepares a', '1 gets pending-rows-read 0', '1 commits 2']

export const scenarios: Readonly<Record<string, Scenario>> = {
  /** Both may lead, in different terms, while a message becomes due. */
  'two leaders': { start: led, budget: { put: 1, tick: 1, lead: 1 } },

  /** One leads, is deposed and leads again; reads and timers of its first term come when they like, and twice. */
  'elected again': { sites: 1, start: put, budget: { tick: 1, lead: 2, double: 1 } },

  /** The batch with the delayed message may be committed without the rest, and be all that the next leader has. */
  'a mixed batch': { start: led, budget: { mixed: 1, lead: 1, tick: 1 } },

  'a cancelled message': { start: put, budget: { cancel: 1, lead: 1, tick: 1 } },

  /** What wants a slot waits while another has it. */
  'cancelled and rescheduled': { sites: 1, start: led, budget: { put: 1, reschedule: 1, cancel: 1, tick: 2 } },

  /** While one of two is delivered, the other may be cancelled, and a third one get the number of its slot. */
  'a number used again': {
    sites: 1,
    start: [...put, '1 puts b', '1 commits 3', '1 clock'],
    budget: { put: 1, cancel: 1 }
  },

  'a question': { start: put, budget: { query: 1, lead: 1, tick: 1 } },

  /** It leads no more, and does not know. */
  'a hand-over': { sites: 1, start: put, budget: { tick: 1, query: 1, handOver: 1, lead: 1 } },

  'a body that cannot be read': { sites: 1, start: put, budget: { tick: 1, cancel: 1, unread: 2, lead: 1 } },

  /** It is free again when its message has ended, and not before, whoever leads. */
  'an own id': { sites: 1, start: led, budget: { named: 2, cancel: 1, lead: 1 } },

  'an own id and two leaders': { start: [...led, '2 hears of 1: 0 0 1'], budget: { named: 2, lead: 1 } },

  /** Its messages may come once that is committed, whether they were due before or not. */
  'a transaction': { sites: 1, start: led, budget: { transact: 1, end: 1, tick: 1, lead: 1 } },

  'a transaction and two leaders': {
    start: [...led, '1 puts a, mixed, in a transaction'],
    budget: { end: 1, lead: 1 }
  },

  /** Its idempotency key is taken until it ends, and free again after an abort. */
  'an own id in a transaction': {
    sites: 1,
    start: [...led, '1 puts a, in a transaction'],
    budget: { named: 1, transact: 1, end: 1, query: 1, cancel: 1 }
  },

  /** Store snapshots are written and read while a transaction is open. */
  'a transaction and store snapshots': {
    changes: [
      {
        file: 'log-replay.ts',
        find: 'this.#bytes >= Math.max(replayLimits.fileEveryBytes, replayLimits.fileTimes * this.#fileBytes)',
        replace: 'this.#bytes > 0'
      },
      { file: 'store-snapshot.ts', find: 'const stepSlots = 8192', replace: 'const stepSlots = 1' }
    ],
    sites: 1,
    start: [...put, '1 puts b, in a transaction', '1 commits 3'],
    budget: { put: 1, end: 1, crash: 1 }
  },

  /** The files with its messages stay, and are emptied only when it has ended. */
  'deleted records of a transaction': {
    hasSmallFiles: true,
    start: [...led, '1 puts a, mixed, in a transaction', '1 gets pending-rows-read 0', '1 commits 2', '1 commits 4'],
    budget: { end: 1, deleteRecords: 2 }
  },

  /** The first decision stands. */
  'a half message': { sites: 1, start: prepared, budget: { decide: 2, poll: 1, tick: 1 } },

  /** Its producer is asked as often as it may be, and then nobody but an operator decides. */
  'a half message in doubt': {
    sites: 1,
    start: [...prepared, '1 clock', '1 is polled'],
    budget: { decide: 1, poll: 1, tick: 1 }
  },

  'a half message and two leaders': { start: led, budget: { prepare: 1, decide: 1, lead: 1 } },

  /** The store is behind what is committed: of what was appended it is given the last batch alone. */
  'slow reads of the log': {
    changes: [{ file: 'fresh-entries.ts', find: 'const keptBytesMax = 1 << 19', replace: 'const keptBytesMax = -1' }],
    isCold: true,
    start: led,
    budget: { put: 1, tick: 1, lead: 1 }
  },

  /** The store begins anew, from the log alone. */
  'a crash': { start: put, budget: { tick: 1, crash: 1, lead: 1 } },

  /** The same from a store snapshot. */
  'a restart': { start: put, budget: { tick: 1, restart: 1, lead: 1 } },

  /** Store snapshots are written all the time, a slot in a step, while the store goes on. */
  'store snapshots': {
    changes: [
      {
        file: 'log-replay.ts',
        find: 'this.#bytes >= Math.max(replayLimits.fileEveryBytes, replayLimits.fileTimes * this.#fileBytes)',
        replace: 'this.#bytes > 0'
      },
      { file: 'store-snapshot.ts', find: 'const stepSlots = 8192', replace: 'const stepSlots = 1' }
    ],
    sites: 1,
    start: [...put, '1 puts b', '1 commits 3'],
    budget: { cancel: 1, put: 1, crash: 1 }
  },

  /** Files go, or are emptied of the few messages in them; a log that ends before the leader's begins, begins anew. */
  'deleted records': { hasSmallFiles: true, start: put, budget: { deleteRecords: 3, lead: 1 } },

  'deleted records of one': {
    hasSmallFiles: true,
    sites: 1,
    start: put,
    budget: { tick: 1, cancel: 1, deleteRecords: 2, crash: 1 }
  },

  /** What one disk loses may have been committed, and in the store. */
  'a lost batch': { start: put, budget: { tick: 1, lose: 1, lead: 1 } },

  /** It is lost while a start reads the store snapshot, and comes again elsewhere. */
  'a batch lost at a start': {
    start: [...put, '2 hears of 1: 0 0 1', '2 hears of 1: 1 1 2', '2 gets pending-rows-read 0'],
    budget: { restart: 1, lose: 1, put: 1 }
  }
}
