/** Compares all but the logs: RingMQ must have what an import would make of Kafka's present state. */
import { canonicalValue, topicSetting } from '../../config/topic-config.ts'
import { type Acl, aclText } from '../../protocol/domain/acl.ts'
import { groupSettingDefault, groupSettingDefinitions } from '../../protocol/domain/group-settings.ts'
import { entityKey, entityText, type Quota } from '../../security/quota.ts'
import { aclKey } from '../../security/tables.ts'
import { describePartition } from '../kafka/leaders.ts'
import type { GroupOffset, KafkaGroup } from '../kafka/state/groups.ts'
import { type MovedState, movedState, type MovedTopic } from '../kafka/state/moved-state.ts'
import type { KafkaState } from '../kafka/state/state.ts'
import { type Findings, inBoth, type Report, shortened } from './findings.ts'
import type { Both, ComparedLog } from './side.ts'
import { defaultOf } from '../kafka/state/moved-settings.ts'

type Topic = KafkaState['topics'][number]
/** By topic and partition. */
export type Logs = ReadonlyMap<string, ReadonlyArray<Both<ComparedLog>>>

const metadataCharactersMax = 100

export function compareStates ([kafka, ringmq]: Both<KafkaState>, logs: Logs, report: Report): void {
  const { differences, expected } = report
  const recreated = new Set(ringmq.users)
  const moved = movedState({ ...kafka, users: kafka.users?.filter(name => !recreated.has(name)) })
  for (const warning of moved.warnings) expected.add('import', 'import', warning)

  for (const [name, value] of Object.entries(moved.defaults)) {
    // The brokers' configuration may set another on purpose. The topics are compared by their effective values.
    const other = ringmq.brokerSettings.map(broker => defaultOf(broker, name)).find(found => found !== value)
    if (other !== undefined) expected.add('setting', 'defaults of topics', `${name} is ${inBoth(value, other)}`)
  }

  const originals = new Map(kafka.topics.map(topic => [topic.name, topic]))
  for (const [name, wanted, found] of paired(moved.topics, ringmq.topics, topic => topic.name)) {
    const hint = found === undefined ? '; if the import left it out, repeat --exclude here' : ''
    if (wanted === undefined || found === undefined) differences.add('topic', `topic ${name}`, onlyIn(wanted) + hint)
    else compareTopic({ ...originals.get(name)!, ...wanted }, found, ringmq.brokers.length, report)
  }

  for (const { id, hasMembers } of kafka.groups) {
    if (hasMembers) expected.add('group', `group ${id}`, 'it still has members in Kafka, which may commit offsets')
  }
  const groups = ringmq.groups.map(group => ({ ...group, offsets: group.offsets.filter(({ offset }) => offset >= 0) }))
    .filter(({ offsets }) => offsets.length > 0)
  for (const [subject, wanted, found] of paired(moved.groups, groups, groupText)) {
    const kind = (wanted ?? found)!.type === 'share' ? 'share-group' : 'group'
    if (wanted === undefined || found === undefined) differences.add(kind, subject, onlyIn(wanted))
    else for (const [list, text] of offsetFindings(wanted, found, logs)) report[list].add(kind, subject, text)
  }
  compareGroupSettings(moved, ringmq, differences)

  // Where Kafka has no list, the import has asked the operator to make the entries.
  compareAcls(moved.acls, ringmq.acls ?? [], kafka.hasAuthorizer && kafka.acls !== undefined ? differences : expected)
  compareQuotas(moved.quotas, ringmq.quotas ?? [], kafka.quotas === undefined ? expected : differences)
}

/** Yields each key of either list once, with its items. */
export function* paired<A, B> (
  kafka: readonly A[],
  ringmq: readonly B[],
  keyOf: (item: A | B) => string
): Generator<[string, A | undefined, B | undefined]> {
  const rest = new Map(ringmq.map(item => [keyOf(item), item]))
  for (const item of kafka) {
    const key = keyOf(item)
    yield [key, item, rest.get(key)]
    rest.delete(key)
  }
  for (const [key, item] of rest) yield [key, undefined, item]
}

const onlyIn = (inKafka: unknown): string => `only ${inKafka === undefined ? 'RingMQ' : 'Kafka'} has it`
const groupText = ({ id, type }: KafkaGroup): string => `${type === 'share' ? 'share ' : ''}group ${id}`

function compareTopic (wanted: Topic & MovedTopic, found: Topic, brokerCount: number, report: Report): void {
  const [{ differences, expected }, subject] = [report, `topic ${wanted.name}`]
  if (wanted.topicId !== found.topicId) {
    return differences.add('topic', subject, 'its ids differ, so it was created again or was not imported')
  }
  if (wanted.partitions.length !== found.partitions.length) {
    const counts = inBoth(wanted.partitions.length, found.partitions.length)
    differences.add('partitions', subject, `the number of partitions is ${counts}`)
  }
  const fewest = ({ partitions }: Topic): number =>
    partitions.reduce((min, { replicaNodes }) => Math.min(min, replicaNodes.length), Infinity)
  if (fewest(wanted) !== fewest(found)) {
    const findings = fewest(found) < Math.min(fewest(wanted), brokerCount) ? differences : expected
    findings.add('replicas', subject, `the number of replicas is ${inBoth(fewest(wanted), fewest(found))}`)
  }
  for (const name of Object.keys({ ...wanted.settings, ...wanted.config })) {
    const setting = topicSetting(name)
    const value = wanted.config[name] ?? setting?.fallback
    if (setting === undefined || typeof value !== 'string') continue
    const actual = found.settings[name]?.value ?? (typeof setting.fallback === 'string' ? setting.fallback : '')
    if (canonicalValue(setting, value) === canonicalValue(setting, actual)) continue
    // These settings decide only where messages are kept. An import with --tier changes them on purpose.
    const findings = /^(remote\.storage\.enable|local\.retention\.)/.test(name) ? expected : differences
    findings.add('setting', subject, `${name} is ${inBoth(wanted.settings[name]?.value ?? value, actual)}`)
  }
}

function* offsetFindings (wanted: KafkaGroup, found: KafkaGroup, logs: Logs): Generator<[keyof Report, string]> {
  const quoted = ({ metadata }: GroupOffset): string => JSON.stringify(shortened(metadata, metadataCharactersMax))
  for (const [name, a, b] of paired(wanted.offsets, found.offsets, describePartition)) {
    const { topic, partition } = (a ?? b)!
    const both = logs.get(topic)?.[partition]
    // A missing topic or partition is one difference, however many groups read it.
    if (both === undefined) continue
    // Retention takes a share group's start along.
    const floor = wanted.type === 'share' ? Math.max(both[0].start, both[1].start) : 0
    if (a !== undefined && a.offset > both[0].highWatermark && b?.offset === both[0].end) {
      yield ['expected', `the offset ${a.offset} for ${name} lies beyond the end, and has become ${b.offset}`]
    } else if (a === undefined || b === undefined || Math.max(floor, a.offset) !== Math.max(floor, b.offset)) {
      yield ['differences', `the offset for ${name} is ${inBoth(a?.offset, b?.offset)}`]
    } else if (a.metadata !== b.metadata) {
      yield ['differences', `the metadata for ${name} is ${inBoth(quoted(a), quoted(b))}`]
    } else if (a.offset <= both[0].end && b.offset > both[1].end) {
      yield ['differences', `the offset ${b.offset} for ${name} lies beyond the end only in RingMQ`]
    }
  }
}

function compareGroupSettings ({ groupSettings }: MovedState, ringmq: KafkaState, differences: Findings): void {
  for (const id of new Set(groupSettings.keys()).union(ringmq.groupSettings)) {
    const wanted = groupSettings.get(id) ?? {}
    for (const name of groupSettingDefinitions.keys()) {
      const [fallback, found] = [groupSettingDefault({}, name), ringmq.groupSettings.get(id)?.[name]]
      const [value, actual] = [wanted[name] ?? fallback, found?.source === 'own' ? found.value! : fallback]
      if (value === actual || name.startsWith('ringmq.')) continue
      differences.add('group-setting', `group ${id}`, `${name} is ${inBoth(value, actual)}`)
    }
  }
}

function compareAcls (wanted: readonly Acl[], found: readonly Acl[], findings: Findings): void {
  for (const [, a, b] of paired(wanted, found, aclKey)) {
    if (a === undefined || b === undefined) findings.add('acl', `ACL ${aclText((a ?? b)!)}`, onlyIn(a))
  }
}

function compareQuotas (wanted: readonly Quota[], found: readonly Quota[], findings: Findings): void {
  for (const [, a, b] of paired(wanted, found, ({ entity }) => entityKey(entity))) {
    for (const name of Object.keys({ ...a?.values, ...b?.values }) as Array<keyof Quota['values']>) {
      if (a?.values[name] === b?.values[name]) continue
      const text = `${name} is ${inBoth(a?.values[name], b?.values[name])}`
      findings.add('quota', `quota of ${entityText((a ?? b)!.entity)}`, text)
    }
  }
}
