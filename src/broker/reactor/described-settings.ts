/**
 * Translates the broker's configuration into Kafka's settings, for DescribeConfigs of brokers and for the defaults of
 * topics.
 */
import { formatAddress, type HostPort } from '../../base/address.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { defaultListenerName } from '../../config/listener-names.ts'
import type { ListenerConfig } from '../../config/listeners.ts'
import type { DescribedSetting, ValueType } from '../../config/setting-value.ts'
import { archiveUrlOf } from '../../config/tiering.ts'
import { topicSettings } from '../../config/topic-config.ts'
import type { ReactorInit } from '../actor-specs.ts'

type Value = BrokerConfig[keyof BrokerConfig]

/** Settings that have a counterpart in the broker's configuration. */
const others: ReadonlyArray<[name: string, type: ValueType, setting: keyof BrokerConfig, doc: string]> = [
  [
    'auto.create.topics.enable',
    'boolean',
    'autoCreateTopics',
    'Whether a topic is created when a client first requests it.'
  ],
  ['num.partitions', 'int', 'numPartitions', 'The default number of partitions of a new topic.'],
  [
    'default.replication.factor',
    'int',
    'defaultReplicationFactor',
    'The default replication factor of a new topic.'
  ],
  ['socket.request.max.bytes', 'int', 'maxRequestBytes', 'Largest request; a larger one closes its connection.'],
  ['max.connections', 'int', 'maxConnections', 'The maximum number of open connections.'],
  ['connections.max.idle.ms', 'long', 'connectionIdleTimeoutMs', 'A connection that is idle for this long is closed.'],
  ['broker.rack', 'string', 'rack', 'The rack of the broker.'],
  [
    'broker.session.timeout.ms',
    'int',
    'brokerSessionMs',
    'A broker that is silent for this long is fenced and leads no partitions.'
  ],
  [
    'replica.lag.time.max.ms',
    'long',
    'replicaLagMsMax',
    'A follower that has been behind for this long is not in sync.'
  ],
  ['transaction.max.timeout.ms', 'int', 'transactionTimeoutMsMax', 'The longest timeout of a transaction.'],
  ['group.min.session.timeout.ms', 'int', 'groupSessionMsMin', 'The shortest session timeout of a consumer.'],
  ['group.max.session.timeout.ms', 'int', 'groupSessionMsMax', 'The longest session timeout of a consumer.'],
  ['log.dirs', 'list', 'dataDir', 'The folder of all data.']
]

/**
 * Settings with the same value on every broker. Tools read them to find out what a cluster supports; kafka-ui, for
 * example, reads the version and whether topics can be deleted.
 */
const constants: ReadonlyArray<[name: string, type: ValueType, value: string, doc: string]> = [
  ['process.roles', 'list', 'broker,controller', 'Every broker can be the controller.'],
  ['delete.topic.enable', 'boolean', 'true', 'Topics can be deleted.'],
  ['auto.leader.rebalance.enable', 'boolean', 'true', 'A broker that comes back leads its partitions again.'],
  ['controlled.shutdown.enable', 'boolean', 'true', 'A broker that stops hands its partitions over first.'],
  ['inter.broker.protocol.version', 'string', '4.3', 'The Kafka version that clients may assume.']
]

export function describedSettings (init: ReactorInit): ReadonlyMap<string, DescribedSetting> {
  const { config, defaults, listenerConfigs, broker: { nodeId, host, port }, listeners: advertised } = init
  const ofConfig = (setting: keyof BrokerConfig): Pick<DescribedSetting, 'value' | 'fallback' | 'isGiven'> => ({
    value: text(config[setting]),
    fallback: text(defaults[setting]),
    isGiven: init.givenSettings?.includes(setting) === true
  })
  const own = (name: string, type: ValueType, value: string, doc: string): DescribedSetting => ({
    name,
    type,
    value,
    fallback: null,
    doc
  })
  const listeners = listenerConfigs.filter(({ protocol }) => protocol === 'kafka')
  const listed = (addressOf: (listener: ListenerConfig) => HostPort): string =>
    listeners.map(listener => `${kafkaName(listener)}://${formatAddress(addressOf(listener))}`).join()
  const settings: DescribedSetting[] = [
    own('node.id', 'int', String(nodeId), 'The id of this broker.'),
    own('broker.id', 'int', String(nodeId), 'The id of this broker.'),
    own(
      'listeners',
      'list',
      listed(({ bind }) => bind),
      'Where the broker listens.'
    ),
    own(
      'advertised.listeners',
      'list',
      listed(({ name }) => advertised.find(other => other.name === name) ?? { host, port }),
      'Where clients are told to connect.'
    ),
    {
      ...own(
        'authorizer.class.name',
        'string',
        config.securityMode === 'off' ? '' : 'ringmq',
        'Empty if the broker has no ACLs, because security is off.'
      ),
      fallback: ''
    },
    {
      name: 'remote.log.storage.system.enable',
      type: 'boolean',
      value: String(archiveUrlOf(config) !== undefined),
      fallback: String(archiveUrlOf({ ...config, archiveStore: '' }) !== undefined),
      doc: 'Whether the broker has a store for tiered topics.'
    },
    {
      name: 'offsets.retention.minutes',
      type: 'int',
      value: config.offsetsRetentionMs === '' ? null : minutes(config.offsetsRetentionMs),
      fallback: null,
      doc: 'How long a consumer group without members keeps its offsets.'
    },
    ...others.map(([name, type, setting, doc]) => ({ name, type, ...ofConfig(setting), doc })),
    ...constants.map(([name, type, value, doc]) => ({ name, type, value, fallback: value, doc })),
    ...topicSettings.flatMap(({ brokerWide, type, fallback, doc }) =>
      brokerWide === undefined
        ? []
        : [{
          name: brokerWide,
          type,
          ...typeof fallback === 'string' ? { value: fallback, fallback } : ofConfig(fallback.setting),
          doc
        }]
    )
  ]
  return new Map(settings.map(setting => [setting.name, setting]))
}

/** Returns the name shown to Kafka clients. The default listener is named after its security protocol, like Kafka's. */
function kafkaName ({ name, tls, mechanisms }: ListenerConfig): string {
  if (name !== defaultListenerName) return name.toUpperCase()
  const hasTls = tls === 'required' || tls === 'expected'
  return `${mechanisms.length > 0 ? 'SASL_' : ''}${hasTls ? 'SSL' : 'PLAINTEXT'}`
}

const text = (value: Value): string | null => value === '' ? null : String(value)
const minutes = (ms: number): string => String(Math.min(Math.floor(ms / 60_000), 2 ** 31 - 1))
