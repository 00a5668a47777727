/** A changed last batch is told from an interrupted write, although both may end in zeros. */
import t from 'tap'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { isWholeBatch } from '../../../src/storage/log/recovery/whole-batch.ts'

const [offset, zeros] = [6, new Uint8Array(100)]
const records = {
  'no zero': { value: 'v', headers: [{ key: 'name', value: Buffer.from('value') }] },
  'one zero': { value: 'value' },
  'several zeros': { value: 'value\0\0\0\0\0\0' }
}

for (const [name, record] of Object.entries(records)) {
  t.test(`a batch that ends in ${name}`, async t => {
    const batch = buildBatch({ records: [record] })
    stamp(batch, 0, offset, 1)
    const positions = [...batch.keys()].slice(0, batch.findLastIndex(byte => byte !== 0) + 1)
    for (const rest of [zeros, new Uint8Array(0)]) {
      const isWhole = (bytes: Uint8Array): boolean => isWholeBatch(Buffer.concat([bytes, rest]), offset)
      t.same(positions.filter(at => !isWhole(batch.with(at, batch[at]! ^ 8))), [], 'is whole with any byte changed')
      t.same(positions.filter(length => isWhole(batch.subarray(0, length))), [], 'is not whole if cut anywhere')
    }
  })
}
