/** How programs may write the addresses of brokers. */
import t from 'tap'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'

t.test('a list, or one text with commas as environment variables have it', async t => {
  const brokers = [{ host: 'a', port: 20510 }, { host: '::1', port: 20530 }, { host: 'c', port: 9092 }]
  for (const given of [['a:20510', '[::1]:20530', 'c'], 'a:20510,[::1]:20530,c', ' a:20510 , [::1]:20530,\tc, ', [
    'a:20510, [::1]:20530',
    'c'
  ]]) {
    t.strictSame(clusterAt({ brokers: given }).brokers, brokers, JSON.stringify(given))
  }
})

t.test('what names no broker is refused, and a wrong address is named', async t => {
  for (const brokers of ['', ' , ', [], [''], undefined, 9092, {}]) {
    t.throws(() => clusterAt({ brokers } as never), {
      code: 'INVALID_ARGUMENT',
      message: /^brokers: .* is not allowed; allowed: an address such as/
    }, String(brokers))
  }
  for (const brokers of ['a:1,b:x', 'a:1;b:2', ['a:1', 'b:x']]) {
    t.throws(() => clusterAt({ brokers }), {
      code: 'INVALID_ARGUMENT',
      message: /^brokers: "(b:x|a:1;b:2)" is not allowed; allowed: HOST or HOST:PORT/
    }, String(brokers))
  }
  t.throws(() => clusterAt({ brokers: ['a:1', undefined] } as never), {
    code: 'INVALID_ARGUMENT',
    message: /^brokers: undefined is not allowed/
  })
})
