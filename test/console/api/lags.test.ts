import t from 'tap'
import { type Lag, lagTotals, type Logs } from '../../../src/console/api/survey/lags.ts'

t.test('an age is marked as a lower bound unless each next message was read', async t => {
  const logs = { topics: new Map([['orders', { partitions: [] }]]) } as unknown as Logs
  const ageOf = (...ages: Array<number | null>) => {
    const lags = ages.map((lagSeconds, partition) => ({ topic: 'orders', partition, lag: 1, lagSeconds }) as Lag)
    const { lagSeconds, isAgeEstimated = false } = lagTotals(lags, logs, 60)
    return [lagSeconds, isAgeEstimated]
  }
  t.same(ageOf(5, 9), [9, false])
  t.same(ageOf(5, null), [5, true])
  t.same(ageOf(null, null), [60, true], "the brokers' estimate")
})
