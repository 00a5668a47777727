// own process: it sets environment variables
/** The examples of the cluster commands work as they stand, in a cluster of four brokers. */
import { join } from 'node:path'
import t from 'tap'
import { type Broker, startBroker } from '../../../src/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { examples } from '../help-examples.ts'
import { type Output, runHere } from '../in-process.ts'

const run = async (line: string): Promise<Output> => await runHere(t, line.split(' '))
const all = examples(/^cluster /)

t.test('the cluster commands', async t => {
  const dataDir = await temporaryFolder(t)
  const ports = await Promise.all([1, 2, 3, 4].map(freePort))
  const brokers = new Map<string, Broker>()
  const start = async (index: number): Promise<void> => {
    const nodeId = `broker-${index + 1}`
    const [raftAddr, ...others] = [ports[index]!, ...ports.slice(0, 3)].map(port => `127.0.0.1:${port}`) as [
      string,
      ...string[]
    ]
    const broker = await startBroker({
      nodeId,
      port: 0,
      jobsPort: 0,
      threads: 1,
      loggingLevel: 'fatal',
      logFlush: 'os',
      dataDir: join(dataDir, nodeId),
      // With the default, a busy machine would replace leaders between the examples.
      raftElectionRtt: 40,
      raftAddr,
      discoveryEndpoints: others
    })
    t.teardown(async () => await broker.close())
    brokers.set(nodeId, broker)
  }
  await Promise.all([0, 1, 2].map(start))
  process.env.RINGMQ_BROKER = Array.from(brokers.values(), ({ address }) => address).join()
  const status = async (): Promise<any> => JSON.parse((await run('cluster status --json')).stdout)
  const countUp = async (): Promise<number> => (await status()).brokers.filter(({ fenced }: any) => !fenced).length
  await until(async () => await countUp() === 3, 'three are up')
  t.match(await run('create-topic --topic orders --partitions 3 --replicas 3'), { code: 0 })
  await start(3)
  await until(async () => await countUp() === 4, 'the fourth is up')

  // A broker that is drained takes no partitions, so this order is not that of the help.
  const order = 'status defaults upgrade add rebalance move transfer-leader drain remove admit log-level'.split(' ')
    .flatMap(name => all.filter(line => line.split(' ')[1] === name))
  t.same([...order].sort(), [...all].sort())
  for (const line of order) {
    if (line.startsWith('cluster remove')) {
      // The broker that gets id 3 depends on the order in which they join.
      const third = async (): Promise<{ name: string, fenced: boolean }> =>
        (await status()).brokers.find(({ nodeId }: { nodeId: number }) => nodeId === 3)
      await brokers.get((await third()).name)!.close()
      await until(async () => (await third()).fenced, 'it is known to be down')
    }
    t.match(await run(line), { code: 0 }, line)
    await until(async () => (await status()).moving.length === 0, 'nothing moves')
  }
  await run('cluster log-level fatal')
})
