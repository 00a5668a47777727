/** Tests the list of topic settings and the parsing of their values. The expected values come from Kafka 4.3.1. */
import t from 'tap'
import {
  canonicalValue,
  readTopicSetting,
  topicNameProblem,
  topicSetting,
  topicSettings
} from '../../src/config/topic-config.ts'

const longMax = '9223372036854775807'

/** All names that Kafka 4.3 has for topics, with its defaults. */
const kafkaDefaults: Readonly<Record<string, string>> = {
  'cleanup.policy': 'delete',
  'compression.gzip.level': '-1',
  'compression.lz4.level': '9',
  'compression.type': 'producer',
  'compression.zstd.level': '3',
  'delete.retention.ms': '86400000',
  'file.delete.delay.ms': '60000',
  'flush.messages': longMax,
  'flush.ms': longMax,
  'follower.replication.throttled.replicas': '',
  'index.interval.bytes': '4096',
  'leader.replication.throttled.replicas': '',
  'local.retention.bytes': '-2',
  'local.retention.ms': '-2',
  'max.compaction.lag.ms': longMax,
  'max.message.bytes': '1048588',
  'message.downconversion.enable': 'false',
  'message.timestamp.after.max.ms': '3600000',
  'message.timestamp.before.max.ms': longMax,
  'message.timestamp.type': 'CreateTime',
  'min.cleanable.dirty.ratio': '0.5',
  'min.compaction.lag.ms': '0',
  'min.insync.replicas': '1',
  preallocate: 'false',
  'remote.log.copy.disable': 'false',
  'remote.log.delete.on.disable': 'false',
  'remote.storage.enable': 'false',
  'retention.bytes': '-1',
  'retention.ms': '604800000',
  'segment.bytes': '1073741824',
  'segment.index.bytes': '10485760',
  'segment.jitter.ms': '0',
  'segment.ms': '604800000',
  'unclean.leader.election.enable': 'false'
}

t.test("every setting of Kafka is known, and takes Kafka's default", t => {
  t.strictSame(
    topicSettings.map(({ name }) => name).filter(name => !name.startsWith('ringmq.')).toSorted(),
    Object.keys(kafkaDefaults).toSorted()
  )
  for (const [name, value] of Object.entries(kafkaDefaults)) {
    t.strictSame(readTopicSetting(name, value), { value }, name)
  }
  for (const { name, fallback } of topicSettings) {
    if (typeof fallback === 'string') {
      t.strictSame(readTopicSetting(name, fallback), { value: fallback }, `${name}: its own default`)
    }
  }
  t.end()
})

t.test('values are read as Kafka reads them', t => {
  const taken: Array<[name: string, text: string, value: string]> = [
    ['retention.ms', longMax, longMax],
    ['retention.ms', ' 5 ', '5'],
    ['retention.ms', '\t5\n', '5'],
    ['retention.ms', '+5', '5'],
    ['retention.ms', '007', '7'],
    ['retention.ms', '-0', '0'],
    ['retention.ms', `${'0'.repeat(1000)}1`, '1'],
    ['retention.bytes', '-5', '-5'],
    ['max.message.bytes', '0', '0'],
    ['preallocate', ' FALSE ', 'false'],
    ['remote.log.copy.disable', 'True', 'true'],
    ['compression.type', ' producer ', 'producer'],
    ['compression.type', 'zstd', 'zstd'],
    ['cleanup.policy', '', ''],
    ['cleanup.policy', 'compact', 'compact'],
    ['cleanup.policy', 'compact, delete', 'compact,delete'],
    ['cleanup.policy', 'delete, delete', 'delete'],
    ['min.cleanable.dirty.ratio', ' .5f ', '0.5'],
    ['min.cleanable.dirty.ratio', '1', '1.0'],
    ['min.cleanable.dirty.ratio', '0', '0.0'],
    ['min.cleanable.dirty.ratio', '0.0010', '0.001'],
    ['min.cleanable.dirty.ratio', '0.0001', '1.0E-4'],
    ['min.cleanable.dirty.ratio', '2.5E-7', '2.5E-7'],
    ['ringmq.delay', 'True', 'true'],
    ['ringmq.delay.max', '315360000000', '315360000000'],
    ['leader.replication.throttled.replicas', '*', '*'],
    ['leader.replication.throttled.replicas', '0:1, 1:1', '0:1,1:1']
  ]
  for (const [name, text, value] of taken) {
    t.strictSame(readTopicSetting(name, text), { value }, `${name}=${JSON.stringify(text.slice(-20))}`)
  }
  const rejected: Array<[name: string, ...texts: string[]]> = [
    [
      'retention.ms',
      '',
      ' ',
      '0x10',
      '1e9',
      '5.0',
      '9223372036854775808',
      '-2',
      '1_000',
      '5L',
      '\u00a05',
      '--5',
      '- 5',
      '9'.repeat(100_000)
    ],
    ['segment.bytes', '2147483648', '1'],
    ['max.message.bytes', '-1'],
    ['segment.ms', '0'],
    ['min.insync.replicas', '0'],
    ['preallocate', 'yes', '', 'true'],
    ['compression.type', 'Producer', 'none'],
    ['message.timestamp.type', 'createtime', 'logAppendTime'],
    ['cleanup.policy', 'DELETE', 'Compact', 'compact;delete', 'delete,', ','],
    ['delete.retention.ms', '-1'],
    ['min.compaction.lag.ms', '-1'],
    ['max.compaction.lag.ms', '0'],
    ['min.cleanable.dirty.ratio', '1.5', '', '-1', 'x'],
    ['leader.replication.throttled.replicas', 'x', '0:1,'],
    ['unclean.leader.election.enable', 'true'],
    ['ringmq.delay', '1'],
    ['ringmq.delay.max', '0', '315360000001'],
    ['ringmq.pending.max', '0', '10000001'],
    ['compression.lz4.level', '18'],
    ['', 'x'],
    [' retention.ms', '5'],
    ['retention.hours', '5'],
    ['__proto__', '5'],
    ['constructor', '5']
  ]
  for (const [name, ...texts] of rejected) {
    for (const text of texts) {
      const { problem } = readTopicSetting(name, text)
      t.type(problem, 'string', `${name}=${JSON.stringify(text.slice(0, 20))}`)
      t.ok(problem!.length < 400, 'a message of a length that can be sent')
    }
  }
  t.match(readTopicSetting('preallocate', 'true').problem, /grow as they are written/, 'the reason is told')
  t.match(readTopicSetting('message.format.version', '3.0').problem, /removed in Kafka 4/)
  t.end()
})

t.test('clients are told numbers as earlier versions understood them', t => {
  const told = (name: string, stored: string): string => canonicalValue(topicSetting(name)!, stored)
  t.strictSame(['0x10', '1e6', '5.0', '', ' 7 ', longMax].map(stored => told('retention.ms', stored)), [
    '16',
    '1000000',
    '5',
    '0',
    '7',
    longMax
  ])
  t.equal(told('ringmq.flush', 'os'), 'os')
  t.end()
})

t.test('names of topics', t => {
  for (const name of ['a', 'A.b_c-1', '...', 'x'.repeat(249)]) t.equal(topicNameProblem(name), undefined, name)
  for (const name of ['', '.', '..', 'a/b', 'ä', 'a b', 'x'.repeat(250)]) t.type(topicNameProblem(name), 'string', name)
  t.end()
})
