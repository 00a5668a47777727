/**
 * Maps Kafka's broker settings to RingMQ's, for the reference and for errors about unknown settings. A similar name is
 * no guide here: `log.retention.hours` has another unit than `log.retention_ms`, and `log.dir` is not `log_dir`.
 */
import { editDistance, nearest, words } from '../base/text/nearest.ts'
import { groupSettingDefinitions } from '../protocol/domain/group-settings.ts'
import { topicSettings } from './topic-config.ts'

/** A name that ends with `*` is a prefix. `key` is null if no broker setting corresponds. */
export type KafkaName = readonly [name: string, key: string | null, note?: string]

const ofTopics = (name: string): string => `run \`ringmq cluster defaults --set ${name}=VALUE\``
const internalTopics = 'the brokers choose the partitions and replicas of internal topics'

const listed: readonly KafkaName[] = [
  ['node.id', 'node_id', 'it is a name, and the cluster assigns the number'],
  ['broker.id', 'node_id', 'it is a name, and the cluster assigns the number'],
  ['broker.rack', 'rack'],
  ['log.dirs', 'data_dir', 'it takes one folder'],
  ['log.dir', 'data_dir'],
  ['listeners', 'bind_addr', 'the port is `bind_port`, and `listeners` adds further ones'],
  ['advertised.listeners', 'advertised_addr', 'the port is `advertised_port`'],
  ['controller.quorum.voters', 'discovery.endpoints', 'list the `raft_addr` of each broker'],
  ['controller.quorum.bootstrap.servers', 'discovery.endpoints', 'list the `raft_addr` of each broker'],
  ['process.roles', null, 'every broker can be the controller'],
  ['zookeeper.*', null, 'the brokers store the metadata themselves'],
  ['num.network.threads', 'threads', 'keep the default of one per core'],
  ['num.io.threads', 'threads', 'keep the default of one per core'],
  ['max.connections', 'max_connections'],
  ['max.connections.per.ip', null, '`max_connections` limits all addresses together'],
  ['connections.max.idle.ms', 'performance.connection_idle_timeout'],
  ['socket.request.max.bytes', 'max_request_bytes'],
  ['message.max.bytes', 'message_max_bytes'],
  ['auto.create.topics.enable', 'auto_create_topics'],
  ['num.partitions', 'num_partitions'],
  ['default.replication.factor', 'default_replication_factor', 'use 3 instead of 2, because writes need a majority'],
  ['log.retention.hours', 'log.retention_ms', 'write the unit, as in `168h`'],
  ['log.retention.minutes', 'log.retention_ms', 'write the unit, as in `90m`'],
  ['log.retention.ms', 'log.retention_ms'],
  ['log.retention.bytes', 'log.retention_bytes'],
  ['log.segment.bytes', 'log.segment_bytes'],
  ['log.index.interval.bytes', 'log.index_interval_bytes'],
  ['log.roll.hours', null, ofTopics('segment.ms')],
  ['log.flush.interval.messages', 'log.flush', 'its default syncs every write'],
  ['log.flush.interval.ms', 'log.flush_interval_ms', 'it applies only if `log.flush` is `interval`'],
  ['log.cleaner.dedupe.buffer.size', 'log.cleaner_memory'],
  ['log.cleaner.io.max.bytes.per.second', 'log.cleaner_throttle'],
  ['compression.type', 'compression_type', 'it applies to new topics'],
  ['broker.session.timeout.ms', 'broker_session_timeout'],
  ['replica.lag.time.max.ms', 'replica_lag_max'],
  ['replica.selector.class', 'enable_follower_read', 'set it to `true`'],
  ['offsets.retention.minutes', 'offsets.retention_minutes'],
  ['group.min.session.timeout.ms', 'group.min_session_timeout_ms'],
  ['group.max.session.timeout.ms', 'group.max_session_timeout_ms'],
  ['transaction.max.timeout.ms', 'transaction.max_timeout_ms'],
  ['offsets.topic.*', null, internalTopics],
  ['transaction.state.log.*', null, internalTopics],
  ['remote.log.*', 'archive.store', 'it names a folder or bucket, and needs no plugin'],
  ['authorizer.class.name', 'security.mode', '`on` enforces ACLs'],
  ['allow.everyone.if.no.acl.found', null, 'what no ACL allows is denied'],
  ['super.users', 'security.super_users'],
  ['connections.max.reauth.ms', 'security.reauth', 'write -1 instead of 0'],
  ['listener.security.protocol.map', 'listeners', 'each entry has `tls` and `auth`'],
  ['sasl.enabled.mechanisms', 'listeners', 'list them in the `auth` of an entry'],
  ['ssl.client.auth', 'listeners', 'list `certificate` in the `auth` of an entry'],
  ['ssl.keystore.*', 'security.dir', 'it holds PEM files'],
  ['ssl.truststore.*', 'security.dir', 'it holds PEM files'],
  ['ssl.principal.mapping.rules', 'security.principal_mapping_rules'],
  ['sasl.oauthbearer.expected.issuer', 'security.oauth.issuer'],
  ['sasl.oauthbearer.expected.audience', 'security.oauth.audience'],
  ['sasl.oauthbearer.jwks.endpoint.url', 'security.oauth.jwks_url'],
  ['sasl.kerberos.*', null, 'there is no Kerberos']
]

/** Adds the defaults for topics and groups that only Kafka has in a broker's file. */
export function kafkaNames (): KafkaName[] {
  const topics = topicSettings.flatMap(({ name, brokerWide, idle, reason }): KafkaName[] =>
    brokerWide === undefined || idle === true || name.startsWith('ringmq.') ||
      listed.some(([one]) => one === brokerWide)
      ? []
      : [[brokerWide, null, reason ?? ofTopics(name)]]
  )
  const groups = [...groupSettingDefinitions]
    .filter(([name, { type }]) => type === 'int' && !/^ringmq|assignment/.test(name))
    .map(([name]): KafkaName => [`group.${name}`, null, `set \`${name}\` on each group`])
  return [...listed, ...topics, ...groups]
}

const dotted = (name: string): string => words(name).join('.').replace(/^ringmq\./, '')

/**
 * Returns the end of an error about an unknown key, flag, variable or option, if that is a Kafka setting.
 * @param spell  turns a key into the kind of name that the user has typed
 */
export function kafkaHint (typed: string, spell: (key: string) => string): string | undefined {
  const wanted = dotted(typed)
  const [, key, note] =
    kafkaNames().find(([name]) => name.endsWith('*') ? wanted.startsWith(name.slice(0, -1)) : wanted === name) ?? []
  if (key === undefined) return undefined
  const advice = key === null ? 'RingMQ does not have this Kafka setting' : `for this Kafka setting use ${spell(key)}`
  return `; ${advice}${note === undefined ? '' : `: ${note.replaceAll('`', '')}`}`
}

/** Like {@link kafkaHint}, but also corrects a name that is incomplete or has a typing error. */
export function settingHint (typed: string, known: Iterable<string>, spell = (key: string) => key): string {
  const best = nearest(typed, known)
  // Hundreds of Kafka's other settings resemble one of RingMQ's from further away, and mean something else.
  const isClose = best !== undefined &&
    (editDistance(dotted(typed), dotted(best)) <= 3 || words(typed).every(word => words(best).includes(word)))
  return kafkaHint(typed, spell) ?? (isClose ? `; did you mean ${best}?` : '')
}
