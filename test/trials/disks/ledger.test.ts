/** The disk trial's checker finds each kind of fault, and accepts the losses that a flush mode allows. */
import t from 'tap'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { batchOf } from '../../broker/requests.ts'
import { Ledger } from './ledger.ts'

/** Returns a ledger of four acknowledged records, of which two are promised. */
function open () {
  const ledger = new Ledger()
  const records = [0, 1, 2, 3].map(offset => ({ offset, value: ledger.newValue(20) }))
  for (const { offset, value } of records) ledger.acknowledge(offset, value)
  ledger.promise(2)
  return { ledger, records }
}

const { records } = open()
const empty = { base: 0, bytes: Buffer.alloc(0) }
const compare: Ledger['compare'] = (...all) => open().ledger.compare(...all)

t.test('only a tail that was not promised may be lost, and only with the page cache', async t => {
  t.same(compare(records.slice(0, 2), [empty]), { faults: [], lostCount: 2, shown: undefined })
  t.same(compare(records.slice(0, 1), [empty]).faults, ['the promised offsets 1 to 1 are lost'])
  t.same(compare(records.slice(0, 2)).faults, ['the promised offsets 2 to 3 are lost'])
  t.same(compare(records.toSpliced(2, 1), [empty]).faults, ['offset 2 is lost before the end'])
})

t.test('no record is invented or repeated', async t => {
  t.match(compare([...records, { offset: 4, value: 'other' }]).faults, [/never sent/])
  t.match(compare([...records, { ...records[0]!, offset: 4 }]).faults, [/twice/])
})

t.test('a later segment or a later whole batch shows a loss', async t => {
  const served = records.slice(0, 2)
  const bytes = Buffer.from(batchOf([records[3]!.value]))
  stamp(bytes, 0, 3, 7)
  t.same(compare(served, [empty, { ...empty, base: 3 }]).shown, { fromOffset: 2, endOffset: 3 })
  t.same(compare(served, [{ base: 0, bytes }]).shown, { fromOffset: 2, endOffset: 4 })
  t.equal(compare(served, [{ base: 0, bytes: bytes.subarray(0, -1) }]).shown, undefined)
})
