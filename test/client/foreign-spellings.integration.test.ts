/** A call that is written as for KafkaJS, BullMQ or the command line gets an error that names the right form. */
import t from 'tap'
import { RingMQ } from '../../src/index.ts'
import { Task } from '../../src/jobs/index.ts'
import { openBroker } from '../broker/kit.ts'

t.test('each error names the remedy', async t => {
  await using client = new RingMQ({ brokers: (await openBroker(t)).address })
  const cases: Array<[call: (given: any) => unknown, given: unknown, remedy: string]> = [
    [given => client.producer().send(given), { topic: 'a', messages: [{ value: 'x' }] }, 'sendBatch([{ topic, value }'],
    [given => client.admin().ensureTopic(given), { topic: 'a' }, "{ name: 'orders' }"],
    [given => client.admin().createTopic(given), { name: 'a', numPartitions: 1 }, 'partitions?'],
    [given => client.admin().createTopic(given), { name: 'a', replicationFactor: 1 }, 'replicas?'],
    [given => client.admin().createTopic(given), { name: 'a', configEntries: [] }, 'write config: {'],
    [given => new Task(given, { topic: 'a' }), client, 'client.jobs()'],
    [given => new Task(client.jobs(), given), { topic: 'a', keyRate: 1 }, 'queue.setLimits(topic, { keyRate: '],
    [given => client.jobs().setLimits('a', given), { keyRate: '100/1m' }, "{ keyRate: 100, keyPer: '1m' }"],
    [given => client.jobs().setLimits('a', given), { rate: '5/s' }, "{ rate: 5, per: '1s' }"]
  ]
  for (const [call, given, remedy] of cases) {
    t.match(await Promise.try(call, given).catch(error => error), { code: 'INVALID_ARGUMENT', message: remedy }, remedy)
  }
})
