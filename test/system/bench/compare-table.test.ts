import t from 'tap'
import { type Outcome, tableOf } from '../../../bench/compare/table.ts'

const outcome = (name: string, cpuSeconds: readonly number[]): Outcome => ({
  name,
  rounds: cpuSeconds.map(ranSeconds => ({ count: 1000, seconds: 2, ranSeconds }))
})

t.test('a ratio pairs the figures of each round, and is not the ratio of the medians', async t => {
  const lines = tableOf('work', true, [
    outcome('earlier', [1, 2, 4, 8, 10]),
    outcome('this', [0.5, 1.2, 4, 5.6, 8]),
    outcome('kafka', [1, 2.4, 8, 11.2, 16])
  ]).split('\n')
  t.equal(lines[2], '| CPU s/GB | 4 | 4 | 8 |')
  t.match(lines[3], '| CPU ÷ earlier | – | 0.700 (0.60–0.80; 0.50–1.00) |')
  t.match(lines[4], '| 0.500 (0.50–0.50; 0.50–0.50) | – |')
  t.equal(lines[5], '| MB/s | 500 | 500 | 500 |')
})

t.test('a broker is compared with the earlier commit that has as many threads', async t => {
  const lines = tableOf('work', false, [
    { ...outcome('earlier', [2]), threads: 1 },
    { ...outcome('earlier', [4]), threads: 2 },
    { ...outcome('this', [1]), threads: 1 },
    { ...outcome('this', [3]), threads: 2 }
  ]).split('\n')
  t.equal(lines[0], '| work | earlier/1 | earlier/2 | this/1 | this/2 |')
  t.equal(lines[3]!.replaceAll(/ \(.*?\)/g, ''), '| CPU ÷ earlier | – | – | 0.500 | 0.750 |')
})

t.test('without the earlier commit, the first server is the base', async t => {
  const outcomes = [{ ...outcome('this', [2]), threads: 1 }, { ...outcome('this', [3]), threads: 4 }]
  t.match(tableOf('work', false, outcomes), '| CPU ÷ this/1 | – | 1.500 (')
})

t.test('the table says whether Kafka was warm', async t => {
  const tableWith = (...shares: number[]): string => {
    const rounds = shares.map(compilingShare => ({ count: 1, seconds: 1, ranSeconds: 1, compilingShare }))
    return tableOf('work', false, [outcome('earlier', [1, 1, 1]), { name: 'kafka', rounds }])
  }
  t.match(tableWith(0.01, 0.04, 0.2), '| % of CPU in JVM compilers | – | 4: warm; 5 or more in 1 of 3 rounds |')
  t.match(tableWith(0.01, 0.05, 0.2), '| 5: **NOT WARM**; 5 or more in 2 of 3 rounds |')
})
