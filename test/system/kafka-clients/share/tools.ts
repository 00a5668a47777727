/** Kafka's tools for share groups. Most of them exit with 0 after an error, so their output is checked. */
import assert from 'node:assert/strict'
import { lightJavaFlags } from '../../../support/programs/jvm.ts'
import { kafkaClasspath, kafkaTool } from '../../../support/programs/kafka.ts'
import { runProgram } from '../../../support/process-stats.ts'
import { hasNoLag } from '../../stream-processors/offsets.ts'
import { type Rig, waitMsMax } from '../../stream-processors/rig.ts'
import { Queue } from './queue.ts'

const tools = {
  ...kafkaTool,
  shareGroups: 'org.apache.kafka.tools.consumer.group.ShareGroupCommand',
  consoleShareConsumer: 'org.apache.kafka.tools.consumer.ConsoleShareConsumer'
}

async function run (rig: Rig, tool: keyof typeof tools, args: string): Promise<string> {
  const command = [...lightJavaFlags, '-cp', await kafkaClasspath(), tools[tool], '--bootstrap-server', rig.brokers]
  return (await runProgram('java', [...command, ...args.split(' ')], { withinMs: waitMsMax })).stdout
}

/** kafka-share-groups and kafka-console-share-consumer, through the life of a group. */
export async function consoleTools (rig: Rig): Promise<void> {
  const queue = await Queue.create(rig, { name: 'tools', partitions: 1, replicas: 3, isOrdered: false, lockMs: 60_000 })
  // Each consumer must find at once, and in order, what the previous one has released.
  await rig.client.admin().alterGroup('tools', { 'ringmq.share.backoff.ms': '0' })
  const prints = async (args: string, expected: RegExp): Promise<void> =>
    assert.match(await run(rig, 'shareGroups', `--timeout ${waitMsMax} ${args}`), expected)
  const consume = async (flags: string): Promise<string> => {
    const format = '--formatter-property print.delivery=true --formatter-property print.offset=true'
    return await run(rig, 'consoleShareConsumer', `--group tools --topic tools ${format} ${flags}`)
  }
  await queue.send([{ key: 'a' }, { key: 'b' }, { key: 'c' }])
  const member = (await queue.addHost('java')).open('implicit')
  await hasNoLag(rig, 'tools', ['tools'])
  await prints('--list --state', /^tools +Stable/m)
  await prints('--group tools --describe --members', new RegExp(`${member} +1 +tools:0`))
  await prints('--group tools --delete', /not EMPTY|GroupNotEmpty/)
  await queue.drain()

  await prints('--group tools --describe --state', /Empty +0/)
  await prints('--group tools --reset-offsets --topic tools --to-earliest --execute', /^tools +tools +0 +0/m)
  await prints('--group tools --describe', /^tools +tools +0 +0 +3/m)
  assert.match(await consume('--max-messages 3 --release'), /^Offset:0\tDelivery:1.*\nOffset:1.*\nOffset:2/)
  assert.match(await consume('--max-messages 1 --reject'), /^Offset:0\tDelivery:2/)
  assert.match(await consume('--max-messages 2'), /^Offset:1.*\nOffset:2/)
  await prints('--group tools --describe', /^tools +tools +0 +3 +0/m)
  await prints('--group tools --delete-offsets --topic tools', /^tools +Successful/m)
  await prints('--group tools --describe', /has no offset information/)
  await prints('--group tools --delete', /was successful/)
  assert.ok(!(await rig.client.admin().listGroups()).some(({ id }) => id === 'tools'))
}

/** kafka-share-consumer-perf-test with four threads, in a group that kafka-configs has made ordered. */
export async function performanceTool (rig: Rig): Promise<void> {
  const records = 20_000
  const queue = await Queue.create(rig, { name: 'perf', partitions: 2, replicas: 3, isOrdered: false, lockMs: 60_000 })
  await run(rig, 'configs', '--group perf --alter --add-config ringmq.share.order=key')
  await queue.send(Array.from({ length: records }, (_, index) => ({ key: `key-${index % 5000}` })))
  const args = `--group perf --topic perf --threads 4 --num-records ${records} --timeout ${waitMsMax} --hide-header`
  const figures = await run(rig, 'shareConsumerPerformance', args)
  // start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms
  assert.equal(Number(figures.split(', ')[5]), records, figures)
  await hasNoLag(rig, 'perf', ['perf'])
  assert.match(await run(rig, 'configs', '--group perf --describe'), /ringmq\.share\.order=key/)
}
