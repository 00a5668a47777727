/** Which numbers read as times. */
import t from 'tap'
import { momentAsText, momentInNumber } from '../../../src/base/text/moment.ts'

t.test('the formats of `date` are recognised', async t => {
  const times = {
    '2026-01-01': [2026],
    '2026-12-01': [202612],
    '2026-12-31': [20261231, 261231, 31122026, 12312026],
    '2027-01-03': [3012027, 30127],
    '1970-01-01': [19700101],
    '2026-12-31T18:00:00Z': [2026123118],
    '2026-12-31T18:30:00Z': [202612311830, 2612311830],
    '2026-12-31T18:30:15Z': [20261231183015, 261231183015, 1798741815, 1798741815000]
  }
  for (const [time, numbers] of Object.entries(times)) {
    for (const number of numbers) t.equal(momentAsText(momentInNumber(number)!), time, String(number))
  }
})

t.test('round numbers and impossible dates are not', async t => {
  const round = Array.from({ length: 9 }, (_, power) => [1, 2, 3, 5].map(digit => digit * 10 ** power)).flat()
  const others = [0, 123456, 999999, 99999999, 999999999, 20260230, 20261301, Number.MAX_SAFE_INTEGER, Infinity]
  t.same([...round, ...others].filter(number => momentInNumber(number) !== undefined), [])
})
