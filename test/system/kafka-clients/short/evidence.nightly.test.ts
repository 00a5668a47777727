/** What `npm run trial differential` saves when it finds a difference. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../../../src/index.ts'
import { projectRoot } from '../../../support/folders.ts'
import { eventually, until } from '../../../support/until.ts'
import { ringmqBrokers } from '../differential/brokers.ts'
import { Consumer, prepareConsumers } from '../differential/consumers.ts'
import { saveEvidence } from '../differential/evidence.ts'
import { allBrokers } from '../differential/steps.ts'

t.test("the evidence has the consumers' state and the brokers' views", async t => {
  const folder = t.testdir()
  const read = (name: string): string => readFileSync(join(folder, name), 'utf8')
  const programs = await prepareConsumers()
  await using stack = new AsyncDisposableStack()
  const brokers = stack.adopt(await ringmqBrokers(folder, projectRoot), async one => {
    await one.close()
  })
  await brokers.start(allBrokers)
  const client = stack.adopt(new RingMQ({ brokers: brokers.addresses, timeout: '2m' }), one => one.close())
  await client.admin().ensureTopic({ name: 'orders', partitions: 1, replicas: 3 })
  await client.producer().send({ topic: 'orders', value: 'first' })
  const consumers = programs.map(program =>
    stack.adopt(new Consumer(program, brokers, ['orders'], folder), one => one.close())
  )
  await until(() => consumers.every(one => one.positionIn('orders') > 0), 'all consumers have the message')

  await saveEvidence(folder, { brokers, consumers }, 'orders')
  const evidence = read('evidence-orders-on-RingMQ.txt')
  t.match(evidence, /== consumer java\n.*position: [1-9]/s)
  for (const word of ['isrNodes', 'lastStableOffset', 'committedOffset', 'activeProducers', '"clientId"', 'ringmq_']) {
    t.ok(evidence.includes(word), word)
  }
  t.notMatch(evidence, /^\w*Error/m, 'every request has succeeded')
  t.match(read('java-on-RingMQ.debug.log'), /Sending FETCH request .*sessionId=/)
  await eventually(t, () => read('java-on-RingMQ.log'), /Full thread dump/)
  await eventually(t, () => read('librdkafka-on-RingMQ.log'), /"fetch_state"/)
  await Promise.all(consumers.map(one => one.close()))
  for (const name of ['franz-go', 'kafka-go']) t.match(read(`${name}-on-RingMQ.log`), /^goroutine \d+/m, name)
})
