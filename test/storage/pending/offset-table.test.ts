/** The table finds a slot in a few steps, however old its partition is. */
import t from 'tap'
import { OffsetTable } from '../../../src/storage/pending/offset-table.ts'

const count = 20_000

for (const first of [0, 2 ** 32 - count / 2, 2 ** 32, 5 * 2 ** 32, 2 ** 52]) {
  t.test(`consecutive offsets from ${first} on are spread`, async t => {
    let comparisons = 0
    const table = new OffsetTable(number => {
      comparisons++
      return first + number
    })
    const numbers = Array.from({ length: count }, (_, number) => number)
    for (const number of numbers) table.add(first + number, number)
    comparisons = 0
    t.ok(numbers.every(number => table.find(first + number) === number))
    t.ok(comparisons < 4 * count, `${comparisons / count} comparisons for each search`)
  })
}
