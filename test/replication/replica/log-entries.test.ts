/** Committed entries are applied, and each waiting callback is called once. */
import t from 'tap'
import type { MemberId, Offset, Term } from '../../../src/base/ids.ts'
import { decode, encode } from '../../../src/base/encoding/msgpack.ts'
import { configurationBatch } from '../../../src/protocol/record/control-record.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { type Decided, LogEntries } from '../../../src/replication/replica/log-entries.ts'

t.test('a caller that was notified of a commit no longer waits', t => {
  const entries = new LogEntries<number, any>({ form: 'none', apply: () => {}, snapshot: () => [], restore: () => {} })
  const waiting: Decided[] = [1, 2, 3].map(() => () => {})
  for (const [index, decided] of waiting.entries()) {
    entries.add({ endOffset: index + 1 as Offset, entries: () => [], decided: [decided] })
  }
  t.same(entries.commit(1 as Offset), waiting.slice(0, 1))
  t.same(entries.takeDecided(), waiting.slice(1))
  t.same(entries.takeDecided(), [])
  t.same(entries.commit(3 as Offset), [])
  t.end()
})

t.test('records are read when they are committed, and not if they are taken back', t => {
  const applied: number[] = []
  const entries = new LogEntries<number, any>({
    form: 'none',
    apply: (entry: number) => {
      applied.push(entry)
    },
    snapshot: () => [],
    restore: () => {}
  })
  const batches = [[encode(1), encode(2)], [new Uint8Array([0xc1])], [encode(3)]].map(values =>
    buildBatch({ records: values.map(value => ({ value })) })
  )
  const apply = (index: number, offset: number): void => {
    stamp(batches[index]!, 0, offset as Offset, 1 as Term)
    entries.apply(batches[index]!)
    batches[index]!.fill(0)
  }
  apply(0, 0)
  apply(1, 2)
  t.same(applied, [])
  entries.truncate(2 as Offset)
  apply(2, 2)
  t.same([...entries.uncommitted()], [1, 2, 3])
  entries.commit(3 as Offset)
  t.same(applied, [1, 2, 3])
  t.end()
})

t.test('a snapshot stands for all below it, and an older one takes nothing back', t => {
  const made = (own: string): { state: unknown[], entries: LogEntries<number, any> } => {
    const state: unknown[] = [0, own]
    const restore = (next: readonly unknown[]): void => {
      state.splice(0, 2, ...next)
    }
    return {
      state,
      entries: new LogEntries<number, any>({
        form: 'sum-1',
        apply: (add: number) => {
          ;(state[0] as number) += add
        },
        snapshot: () => state,
        restore,
        adopt: ([sum]: readonly unknown[]) => [sum, own]
      })
    }
  }
  const [leader, follower] = [made('a'), made('b')]
  const add = ({ entries }: typeof leader, endOffset: number): void => {
    entries.add({ endOffset: endOffset as Offset, entries: () => [endOffset], decided: [] })
    entries.commit(endOffset as Offset)
  }
  add(leader, 1)
  const older = leader.entries.snapshot()
  add(leader, 2)
  t.same(decode(leader.entries.snapshot()), ['sum-1', 2, 3, 'a'])
  follower.entries.restore(follower.entries.adopt(leader.entries.snapshot()))
  t.same([follower.state, follower.entries.appliedEnd], [[3, 'b'], 2])
  follower.entries.restore(older)
  follower.entries.restore(new Uint8Array(0))
  t.same([follower.state, follower.entries.appliedEnd], [[3, 'b'], 2])
  t.throws(() => follower.entries.restore(encode(['sum-2', 9, 0, 'a'])), /form sum-2/)
  t.end()
})

t.test('a machine reads every form that it names, whichever it writes', t => {
  class Machine {
    readonly forms = ['list-1', 'list-2']
    form = 'list-1'
    readonly restored: unknown[] = []
    apply (): void {}
    snapshot (): readonly unknown[] {
      return []
    }
    restore (state: readonly unknown[], form: string): void {
      this.restored.push([form, ...state])
    }
  }
  const [writer, reader] = [new Machine(), new Machine()].map(machine => new LogEntries<number, Machine>(machine)) as [
    LogEntries<number, Machine>,
    LogEntries<number, Machine>
  ]
  reader.restore(writer.snapshot())
  writer.machine.form = 'list-2'
  reader.restore(writer.snapshot())
  reader.machine.form = 'list-2'
  writer.machine.form = 'list-1'
  reader.restore(writer.snapshot())
  t.same(reader.machine.restored, [['list-1'], ['list-2'], ['list-1']])
  t.throws(() => reader.restore(encode(['list-3', 9])), /form list-3/)
  t.end()
})

t.test('batches in order, each once, whatever is cut off and comes again', t => {
  const applied: number[] = []
  const entries = new LogEntries<number, any>({
    form: 'none',
    apply: (entry: number) => {
      applied.push(entry)
    },
    snapshot: () => [],
    restore: () => {}
  })
  const arrive = (batch: Uint8Array, offset: number): void => {
    stamp(batch, 0, offset as Offset, 1 as Term)
    entries.apply(batch)
  }
  const add = (endOffset: number): void =>
    entries.add({ endOffset: endOffset as Offset, entries: () => [endOffset], decided: [] })
  const configuration = (): Uint8Array => configurationBatch({ voters: [1 as MemberId], outgoing: [], learners: [] })
  arrive(buildBatch({ records: [{ value: encode(1) }, { value: encode(2) }] }), 0)
  arrive(configuration(), 2)
  entries.commit(1 as Offset)
  t.same([applied, entries.appliedEnd], [[], 0], 'a batch is committed as a whole')
  entries.commit(4 as Offset)
  t.same([applied, entries.appliedEnd], [[1, 2], 3])
  entries.truncate(2 as Offset)
  t.equal(entries.appliedEnd, 3, 'the disks of others hold what this one has lost')
  arrive(configuration(), 2)
  t.equal(entries.uncommittedCount, 0, 'it comes again, and is not applied again')
  t.throws(() => add(3), /follow/)
  applied.length = 0
  for (let end = 4; end < 3000; end++) add(end)
  entries.truncate(2000 as Offset)
  for (let end = 1; end < 3000; end++) entries.commit(end as Offset)
  t.same(applied, Array.from({ length: 1997 }, (_, index) => index + 4))
  for (let end = 3000; end < 3040; end++) add(end)
  applied.length = 0
  const reportedAt: number[] = []
  entries.commit(3040 as Offset, { reportProgress: () => reportedAt.push(applied.length) } as never)
  t.same(reportedAt, [16, 32], 'a long replay reports its progress')
  t.end()
})
