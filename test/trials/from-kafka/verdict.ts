/** Compares what Kafka's own client has seen in the two clusters. It shares no code with `ringmq backup compare`. */
import assert from 'node:assert/strict'
import type { Message, Survey, Topic } from './witness.ts'

const isCompacted = ({ settings }: Topic): boolean => settings['cleanup.policy']!.value.includes('compact')

/**
 * Returns a line that says what was equal.
 * @param output  of the import, which must name every setting that differs, except defaults that RingMQ does not know
 */
export function assertEqualClusters (kafka: Survey, ringmq: Survey, output: string): string {
  assert.deepEqual(Object.keys(ringmq.topics), Object.keys(kafka.topics))
  const counts = { partitions: 0, messages: 0, 'table rows': 0, settings: 0 }
  const differing = new Set<string>()
  for (const [name, topic] of Object.entries(kafka.topics)) {
    const copy = ringmq.topics[name]!
    assert.deepEqual({ name, ...shapeOf(copy) }, { name, ...shapeOf(topic, count => count === 2 ? 3 : count) })
    // Each cluster compacts in its own time.
    const view = isCompacted(topic) ? tableOf : (messages: readonly Message[]) => messages
    for (const [index, { messages }] of topic.partitions.entries()) {
      assertEqualMessages(`${name}-${index}`, view(copy.partitions[index]!.messages), view(messages))
      counts[isCompacted(topic) ? 'table rows' : 'messages'] += view(messages).length
      counts.partitions++
    }
    for (const [setting, { value, isDefault }] of Object.entries(topic.settings)) {
      const copied = copy.settings[setting]?.value
      if (copied === value) counts.settings++
      else if (copied !== undefined || !isDefault) differing.add(`${setting} is ${copied} instead of ${value}`)
    }
  }
  assert.deepEqual(ringmq.positions, kafka.positions)
  assert.deepEqual(ringmq.acls, kafka.acls)
  assert.deepEqual(ringmq.quotas, kafka.quotas)
  const listed = output.match(/(topic setting does|topics do) not move.*/g)?.join() ?? ''
  assert.deepEqual([...differing].filter(difference => !listed.includes(difference.split(' ')[0]!)), [])
  return [
    ...Object.entries(counts).map(([what, count]) => `${count} ${what}`),
    ...(['positions', 'acls', 'quotas'] as const).map(what => `${Object.keys(kafka[what]).length} ${what}`)
  ].join(', ') + ` are equal; listed: ${[...differing].join(', ') || 'no setting'}`
}

/** Checks that new work has left the imported messages alone, and has set no group back. */
export function assertContinued (before: Survey, after: Survey): void {
  for (const [name, topic] of Object.entries(before.topics).filter(([, topic]) => !isCompacted(topic))) {
    for (const [index, { end, messages }] of topic.partitions.entries()) {
      const kept = after.topics[name]!.partitions[index]!.messages.filter(({ offset }) => offset < end)
      assertEqualMessages(`${name}-${index}`, kept, messages)
    }
  }
  for (const [name, { offset }] of Object.entries(before.positions)) {
    assert.ok(after.positions[name]!.offset >= offset, `${name} has moved back`)
  }
}

export function messagesOf ({ topics }: Survey, topic: string): Message[] {
  return topics[topic]!.partitions.flatMap(({ messages }) => messages)
}

function shapeOf ({ id, partitions }: Topic, replicasFor = (count: number) => count): object {
  return { id, partitions: partitions.map(({ start, end, replicas }) => [start, end, replicasFor(replicas)]) }
}

function tableOf (messages: readonly Message[]): Message[] {
  const last = new Map(messages.map(message => [message.key, message]))
  return messages.filter(message => message.value !== null && last.get(message.key) === message)
}

/** Fails with the first difference alone. */
function assertEqualMessages (partition: string, actual: readonly Message[], expected: readonly Message[]): void {
  for (let index = 0; index < Math.max(actual.length, expected.length); index++) {
    assert.deepEqual({ partition, ...actual[index] }, { partition, ...expected[index] })
  }
}
