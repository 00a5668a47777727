/** `ringmq backup compare` between two RingMQ clusters, of which one plays Kafka. planted.ts uses a real one. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { PartitionComparison } from '../../../src/backup/compare/partition.ts'
import { KafkaIo } from '../../../src/backup/kafka/kafka-io.ts'
import { openBroker, openClient, temporaryFolder } from '../../broker/kit.ts'
import { append, batchOf, createTopic } from '../../broker/requests.ts'
import { examples } from '../../cli/help-examples.ts'
import { runHere } from '../../cli/in-process.ts'

async function twoClusters (t: Test) {
  const [kafka, ringmq] = [await openBroker(t), await openBroker(t)]
  const compare = (...flags: string[]) => runHere(t, ['backup', 'compare', '--broker', ringmq.address, ...flags])
  return { kafka, ringmq, compare }
}

t.test('the examples work, and a mistake names the flag or the cluster', async t => {
  const { kafka, ringmq, compare } = await twoClusters(t)
  const file = join(await temporaryFolder(t), 'kafka.properties')
  writeFileSync(file, `bootstrap.servers=${kafka.address}\n`)
  for (const example of examples(/^backup compare /)) {
    const flags = example.replace('kafka-1:9092', kafka.address).replace('kafka.properties', file).split(' ').slice(2)
    t.match(await compare(...flags), { code: 0, stdout: /^found no differences/m })
  }
  t.match(await compare(), { code: 2, stderr: /name Kafka with --kafka/ })
  t.match(await compare('--kafka', '127.0.0.1:port'), { code: 2, stderr: /--kafka/ })
  t.match(await compare('--kafka', ringmq.address), { code: 2, stderr: /the same cluster/ })
  writeFileSync(file, 'security.protocol=PLAINTEXT\n')
  t.match(await compare('--kafka-profile', file), { code: 2, stderr: /add --kafka HOST:PORT/ })
  await kafka.close()
  t.match(await compare('--kafka', kafka.address), { code: 5, stdout: /^$/, stderr: /Kafka: .*check --kafka/ })
  t.match(await runHere(t, ['backup', 'compare', '--kafka', ringmq.address, '--broker', kafka.address]), {
    code: 5,
    stderr: /RingMQ: cannot reach/
  })
})

t.test('many partitions share requests, the output is bounded, and a writer meanwhile is noticed', async t => {
  const { kafka, ringmq, compare } = await twoClusters(t)
  const [clients, length] = [[await openClient(t, kafka), await openClient(t, ringmq)], 200]
  for (const [side, client] of clients.entries()) {
    await createTopic(client, 'wide', length)
    await Promise.all(Array.from({ length }, (_, partition) => append(client, 'wide', partition, batchOf([`${side}`]))))
  }
  const { run } = PartitionComparison.prototype
  let written: Promise<unknown> | undefined
  t.capture(PartitionComparison.prototype, 'run', async function (this: PartitionComparison) {
    await (written ??= append(clients[0]!, 'wide', 7, batchOf(['late'])))
    await run.call(this)
  })
  const requests = t.capture(KafkaIo.prototype, 'request', KafkaIo.prototype.request)
  const { code, stdout, stderr } = await compare('--kafka', kafka.address)
  t.match({ code, stderr }, { code: 1, stderr: /found 202 differences/ })
  t.match(stdout, 'partition 7 of wide: the end in Kafka moved from 1 to 2 during the comparison')
  t.equal(stdout.match(/the values differ/g)?.length, 25)
  t.match(stdout, 'and 175 more')
  t.ok(requests().length < length)
})
