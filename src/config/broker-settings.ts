/**
 * The list of all broker settings, each with its key in a file, flag, environment variable, default, allowed values and
 * description. config.ts reads and checks their values.
 */
import { privateInterfaceNames } from '../base/private-interfaces.ts'
import { coordinatorSettings } from './coordinator-settings.ts'
import { monitorSettings } from './monitor-settings.ts'
import { registrySettings } from './registry-settings.ts'
import { restoreSettings } from './restore-settings.ts'
import { securitySettings } from './security-settings.ts'
import {
  address,
  advertisedAddress,
  advertisedHost,
  bindHost,
  boolean,
  duration,
  endpoints,
  integer,
  listOf,
  maxInt32,
  nodeName,
  oneOf,
  orEmpty,
  orUnlimited,
  path,
  pathOrUrl,
  type Setting,
  setting,
  size,
  spelledAlso,
  text,
  type Unused,
  type Values,
  webHost
} from './setting.ts'

/** The upper bound of `max_request_bytes`. A request must fit, with its envelope, in a 128 MiB thread message. */
const requestBytesMax = 127 * 1024 * 1024

const never = (instead: string): { unused: Unused } => ({ unused: { instead } })

export const settings = {
  nodeId: setting('node_id', 'broker-1', nodeName, 'Name of this broker, unique in its cluster'),
  bindAddr: setting('bind_addr', '127.0.0.1', bindHost, 'Address on which the broker listens for clients'),
  bindPort: setting('bind_port', 9092, integer(0, 65535), 'Port for Kafka clients and HTTP; 0 chooses a free one'),
  advertisedAddr: setting(
    'advertised_addr',
    '',
    advertisedHost,
    'Address that clients connect to; empty: `bind_addr`, or the host name if `bind_addr` is a wildcard'
  ),
  advertisedPort: setting(
    'advertised_port',
    0,
    integer(0, 65535),
    'Port that clients connect to; 0: the port on which the broker listens'
  ),
  threadAddresses: setting(
    'thread_addresses',
    false,
    boolean,
    'Give each thread its own address, so that clients connect to the thread that runs a partition'
  ),
  threadPort: setting(
    'thread_port',
    0,
    integer(0, 65535),
    "With `thread_addresses`, the first of the threads' consecutive ports; 0: the ports after `bind_port`"
  ),
  jobsPort: setting(
    'jobs_port',
    11300,
    integer(0, 65535),
    'Port for beanstalkd clients; 0: none. The default port is not opened if it is in use, if security is on, ' +
      'or if `listeners` has a port for jobs'
  ),
  jobsMaxBytes: setting(
    'jobs_max_bytes',
    65535,
    size(1, 16 * 1024 * 1024),
    'Maximum size of a job that a beanstalkd client puts; it does not limit the SDK, the command line or HTTP'
  ),
  dataDir: setting(
    'data_dir',
    './data',
    path('a folder, or "memory"', 1),
    'Folder for all data; `memory` keeps all data in memory until the process ends'
  ),
  logDir: setting('log_dir', '', path('a folder, or empty'), 'Folder for `ringmq.log`; empty: log lines go to stderr'),
  threads: setting(
    'threads',
    0,
    integer(0, 256),
    'The most threads that serve clients and partitions; 0: one per core, or fewer if memory is short'
  ),
  threadsMin: setting(
    'min_threads',
    1,
    integer(1, 256),
    'Threads that start with the broker, up to `threads`. The others start when the load needs them'
  ),
  threadPlacement: setting(
    'thread_placement',
    'packed',
    oneOf('packed', 'spread'),
    '`packed` runs busy partitions on as few threads as the load needs; `spread` starts all threads, and places ' +
      'partitions on all of them. `thread_addresses` implies `spread`'
  ),
  io: setting(
    'io',
    'auto',
    oneOf('auto', 'portable'),
    '`auto` uses the faster I/O paths that the system offers; `portable` uses none. ' +
      '`startBroker()` defaults to `portable`'
  ),
  privateInterfacesOff: setting(
    'private_interfaces_off',
    '',
    listOf(oneOf('all', ...privateInterfaceNames)),
    'Undocumented or experimental Node.js interfaces to turn off. The broker then uses slower fallbacks'
  ),
  maxConnections: setting(
    'max_connections',
    20000,
    integer(1, 1_000_000),
    'Maximum number of open connections; connections beyond it can make only HTTP requests'
  ),
  maxRequestBytes: setting(
    'max_request_bytes',
    '100MiB',
    size(1024, requestBytesMax),
    'Maximum size of a request; the broker closes a connection that sends a larger one. The default is lower with ' +
      'less than 2 GiB of memory'
  ),
  messageMaxBytes: setting('message_max_bytes', 1048588, size(1, maxInt32), 'Maximum size of a record batch'),
  autoCreateTopics: setting('auto_create_topics', true, boolean, 'Create a topic when a client first requests it'),
  numPartitions: setting('num_partitions', 1, integer(1, 10_000), 'Default number of partitions of a new topic'),
  ...coordinatorSettings,

  logFlush: setting(
    'log.flush',
    'always',
    oneOf('always', 'interval', 'os'),
    'When a write is synced to disk: `always` before it is acknowledged, ' +
      '`interval` within `log.flush_interval_ms`, `os` when the operating system writes it, or after 30 s'
  ),
  logFlushIntervalMs: setting(
    'log.flush_interval_ms',
    '1s',
    duration(1),
    'Longest time between syncs with `log.flush: interval`'
  ),
  logInternalFlush: setting(
    'log.internal_flush',
    'always',
    oneOf('always', 'interval', 'os'),
    'Like `log.flush`, for the internal topics that store jobs, consumer groups, their offsets and transactions'
  ),
  logSegmentBytes: setting(
    'log.segment_bytes',
    '1GiB',
    size(1024, maxInt32),
    'Size at which a segment file is closed and a new one started'
  ),
  logIndexIntervalBytes: setting(
    'log.index_interval_bytes',
    '4KiB',
    size(64, maxInt32),
    'Bytes of log per entry of the offset and time indexes'
  ),
  logCleanerMemoryBytes: setting(
    'log.cleaner_memory',
    '128MiB',
    size(32 * 2 ** 20, maxInt32),
    'Memory for the keys of one compaction round. A broker runs at most two rounds at once. ' +
      'The default is lower with less than 1 GiB of memory'
  ),
  logCleanerThrottleBytes: setting(
    'log.cleaner_throttle',
    '256MiB',
    orUnlimited(size(2 ** 16, 2 ** 50)),
    'Bytes per second that one compaction round may read and write'
  ),
  logCheckRecords: setting(
    'log.check_records',
    true,
    boolean,
    'Reject batches with malformed records. Where delay headers act, all compressed batches are checked regardless'
  ),
  logRetentionMs: setting(
    'log.retention_ms',
    '7d',
    orUnlimited(duration(1)),
    'A segment is deleted when its newest timestamp and its last write are older than this. ' +
      'The longest value of any broker applies, and stays if the setting is left out later',
    { quantity: 'retention' }
  ),
  logRetentionBytes: setting(
    'log.retention_bytes',
    -1,
    orUnlimited(size(0, Number.MAX_SAFE_INTEGER)),
    'Size of a partition above which its oldest segments are deleted. ' +
      'The largest value of any broker applies, and stays if the setting is left out later',
    { quantity: 'retainedSize' }
  ),

  performanceWriteCacheBytes: setting(
    'performance.write_cache_size',
    '16MiB',
    size(2 ** 20, 2 ** 40),
    'Total memory for write buffers and for the cache of the newest records. ' +
      'The default rises to 4 MiB per thread, up to a sixteenth of the memory. ' +
      'If you leave it unset and memory is plentiful, a burst may take up to eight times the default'
  ),
  performanceReadCacheBytes: setting(
    'performance.read_cache_size',
    '64MiB',
    size(2 ** 20, 2 ** 40),
    'Total memory for data that is read from disk for clients. ' +
      'The default rises to 16 MiB per thread, up to an eighth of the memory'
  ),
  memoryLimitBytes: setting(
    'memory_limit',
    -1,
    orUnlimited(size(64 * 2 ** 20, 2 ** 40)),
    'A memory limit that the broker keeps within, unless it finds a lower one'
  ),
  memoryReserveBytes: setting(
    'memory_reserve',
    '256MiB',
    size(0, 2 ** 40),
    'Memory that the broker keeps free by refusing new jobs, delayed messages and producers; 0 turns these refusals ' +
      'off. With less than 2 GiB of memory, the default is lower, and follows the threads. At most half the memory ' +
      'is kept free'
  ),
  connectionIdleTimeoutMs: setting(
    'performance.connection_idle_timeout',
    '10m',
    duration(1000),
    'Time after which an idle connection is closed. ' +
      'Keep it above the 9 minutes after which clients close idle connections themselves'
  ),
  performanceMaxBatchSize: setting(
    'performance.max_batch_size',
    500,
    integer(1, 1_000_000),
    'Maximum entries per replication message',
    never('`performance.max_batch_bytes` alone limits these messages')
  ),
  performanceMaxBatchBytes: setting(
    'performance.max_batch_bytes',
    '1MiB',
    size(1024, maxInt32),
    'Maximum bytes per replication message, capped at 31 MiB. A larger batch is still sent whole'
  ),
  performanceBatchTimeoutMs: setting(
    'performance.batch_timeout',
    '10ms',
    duration(0),
    'Longest wait for more entries before a replication message is sent',
    never('the leader sends at once, and batches the entries that arrive meanwhile into the next message')
  ),
  performanceConnectionPoolSize: setting(
    'performance.connection_pool_size',
    100,
    integer(1, 100_000),
    'Connections to other brokers',
    never('each thread has one connection to every other broker')
  ),

  loggingLevel: setting(
    'logging.level',
    'info',
    oneOf('trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'),
    'Lowest level of the log lines that are written'
  ),
  loggingFormat: setting(
    'logging.format',
    'auto',
    oneOf('auto', 'json', 'text'),
    'Format of log lines; `auto`: text on a terminal, JSON elsewhere'
  ),
  loggingFile: setting('logging.file', '', path('a file, or empty'), 'Log file, instead of `ringmq.log` in `log_dir`'),
  loggingMaxBytes: setting(
    'logging.max_size',
    100,
    size(4096, 2 ** 40, 'MB'),
    'Size in MB at which the log file is rotated'
  ),
  loggingMaxBackups: setting(
    'logging.max_backups',
    10,
    integer(0, 10_000),
    'Number of rotated log files that are kept'
  ),
  loggingMaxAgeMs: setting(
    'logging.max_age',
    30,
    duration(0, 'd'),
    'Age in days at which a rotated log file is deleted; 0: never'
  ),
  loggingCompress: setting('logging.compress', true, boolean, 'Compress rotated log files (gzip)'),
  metricsTopics: setting(
    'metrics.topics',
    1000,
    integer(0, 10_000),
    'Maximum number of topics with per-topic metrics; the totals include all topics'
  ),
  metricsTubes: setting(
    'metrics.tubes',
    1000,
    integer(0, 10_000),
    'Maximum number of tubes with per-tube metrics; 0: none'
  ),
  metricsGroupPartitions: setting(
    'metrics.group_partitions',
    10_000,
    integer(0, 50_000),
    'Maximum number of per-partition lag metrics over all groups; 0: none. Further groups report only their total lag'
  ),

  httpConsole: setting(
    'http.console',
    'auto',
    oneOf('auto', 'on', 'off'),
    'Whether to serve `/ui` and `/api/v1`; `auto`: only on listeners that have a login or a loopback address. ' +
      '`startBroker()` defaults to `off`'
  ),
  httpHosts: setting(
    'http.hosts',
    '',
    listOf(webHost),
    "Further host names under which browsers reach the console, such as a proxy's. On the loopback address, " +
      '`/metrics` and `/cluster/status` need them too, unless they require a login'
  ),

  raftAddr: setting(
    'raft_addr',
    '',
    address,
    'Address on which the broker listens for other brokers; required in a cluster'
  ),
  advertisedRaftAddr: setting(
    'advertised_raft_addr',
    '',
    advertisedAddress,
    'Address that other brokers connect to; empty: `raft_addr`, with the host name in place of a wildcard'
  ),
  rack: setting(
    'rack',
    '',
    text('a name, or empty'),
    'Rack of the broker; the replicas of a partition are spread over racks'
  ),
  clusterName: setting(
    'cluster_name',
    'default',
    nodeName,
    'Name of the cluster in etcd; clusters that share an etcd need different names'
  ),
  enableFollowerRead: setting(
    'enable_follower_read',
    false,
    boolean,
    'Let a consumer that names its rack read from a follower in that `rack`; others still read from the leader'
  ),
  raftRttMs: setting(
    'raft.rtt_millisecond',
    50,
    duration(1),
    'Length of a tick, the unit of `raft.heartbeat_rtt` and `raft.election_rtt`'
  ),
  raftHeartbeatRtt: setting('raft.heartbeat_rtt', 2, integer(1, 1000), 'Ticks between heartbeats'),
  raftElectionRtt: setting(
    'raft.election_rtt',
    10,
    integer(2, 10_000),
    'Ticks for which a leader may be silent before an election. It must exceed `raft.heartbeat_rtt`'
  ),
  defaultReplicationFactor: setting(
    'default_replication_factor',
    1,
    integer(1, 7),
    'Default number of replicas of a new topic. A cluster that has shrunk to two brokers defaults to 2. ' +
      'Unless this is set, the topics that got fewer than three grow with the cluster',
    { shownDefault: '3, or 1 with fewer brokers' }
  ),
  controllerVoters: setting(
    'controller_voters',
    3,
    integer(1, 5),
    "Number of brokers that vote on changes to the cluster's metadata; the others only keep a copy"
  ),
  brokerSessionMs: setting(
    'broker_session_timeout',
    '6s',
    duration(500),
    'Time without a heartbeat after which a broker is considered down: it leads no partitions and gets no ' +
      'new ones. The default rises to the election timeout if that is longer'
  ),
  replicaLagMsMax: setting(
    'replica_lag_max',
    '30s',
    duration(100),
    'Time after which a follower that has not caught up with its leader leaves the in-sync replicas'
  ),
  replicationThrottleBytes: setting(
    'replication_throttle',
    -1,
    orUnlimited(size(2 ** 16, 2 ** 50)),
    'Total bytes per second that this broker may read from disk for out-of-sync followers'
  ),
  raftCheckQuorum: setting('raft.check_quorum', true, boolean, 'A leader that cannot reach a majority steps down'),
  raftSnapshotEntries: setting(
    'raft.snapshot_entries',
    10000,
    integer(0, maxInt32),
    'Like `raft.controller_snapshot_freq`; the lower of the two applies. With 0, this one is ignored'
  ),
  raftCompactionOverhead: setting(
    'raft.compaction_overhead',
    5000,
    integer(0, maxInt32),
    'Number of metadata changes kept for lagging brokers, counted back from the older of the two snapshots'
  ),
  raftMaxInMemLogBytes: setting(
    'raft.max_in_mem_log_size',
    '64MiB',
    size(1024, 2 ** 40),
    'Memory for entries that followers still need',
    never('`performance.write_cache_size` is the memory for the newest entries, and older ones are read from the disk')
  ),
  raftControllerGroupId: setting(
    'raft.controller_group_id',
    1,
    integer(1, maxInt32),
    'Number of the metadata group',
    never('there is one such group, and it needs no number')
  ),
  raftControllerSnapshotFreq: setting(
    'raft.controller_snapshot_freq',
    1000,
    integer(1, maxInt32),
    'Metadata changes between two snapshots'
  ),
  discoveryType: setting(
    'discovery.type',
    'static',
    spelledAlso(oneOf('memory', 'etcd'), 'static', 'memory'),
    'How brokers find each other: `static` through the list in `discovery.endpoints`, `etcd` through etcd'
  ),
  discoveryEndpoints: setting(
    'discovery.endpoints',
    '',
    endpoints,
    'With `static`, the `raft_addr` of every broker that creates the cluster; with `etcd`, the addresses of etcd'
  ),
  discoveryTimeoutMs: setting(
    'discovery.timeout',
    '5s',
    duration(1),
    'Timeout of requests to etcd, and to other brokers while joining a cluster'
  ),
  archiveStore: setting(
    'archive.store',
    '',
    pathOrUrl('a folder, s3://BUCKET/PREFIX, or empty'),
    'Folder or `s3://BUCKET/PREFIX` for the history of topics with `remote.storage.enable`. ' +
      'All brokers must share it. If empty, a broker without `raft_addr` uses `archive` in `data_dir`, and a cluster ' +
      'has no archive'
  ),
  archiveGraceMs: setting(
    'archive.grace',
    '',
    orEmpty(duration(0)),
    'How long expired or deleted messages and topics stay in the archive. The longest value of any broker applies',
    { shownDefault: '7d' }
  ),
  archiveCacheBytes: setting(
    'archive.cache_size',
    '512MiB',
    size(1 << 20, 2 ** 50),
    'Disk space in `data_dir` for archived messages that consumers are reading'
  ),
  ...restoreSettings,
  ...registrySettings,
  ...securitySettings,
  ...monitorSettings,
  // NTP polls every 17 minutes by default, so it has time to correct a mistake.
  logClockJumpWaitMs: setting(
    'log.clock_jump_wait',
    '30m',
    duration(0),
    'How long retention and expiry wait to trust the clock after a start or a forward jump. ' +
      'Retention by size does not wait. With 0, a starting broker trusts its clock even if it shows a date before ' +
      "the broker's last run"
  ),

  compressionEnabled: setting(
    'compression_enabled',
    false,
    boolean,
    'Set `compression.type` on new topics that do not specify it, so that the broker compresses uncompressed batches',
    { shownDefault: 'false, or true if compression_type is set' }
  ),
  compressionType: setting(
    'compression_type',
    'snappy',
    oneOf('gzip', 'zlib', 'snappy', 'lz4', 'zstd'),
    'Codec that `compression_enabled` sets on new topics; `zlib` means `gzip`. ' +
      'Files may also use `performance.compression_type`',
    { alias: 'performance.compression_type' }
  ),
  compressionThresholdBytes: setting(
    'compression_threshold',
    1024,
    size(0, maxInt32),
    'Size of the smallest batch that the broker compresses. Files may also use `performance.compression_threshold`',
    { alias: 'performance.compression_threshold' }
  ),
  deduplicationEnabled: setting(
    'deduplication_enabled',
    false,
    boolean,
    'Set `ringmq.dedup=content` on new topics that do not specify it, ' +
      'so that messages with the same key and value are stored once'
  ),
  deduplicationTtlMs: setting(
    'deduplication_ttl',
    24,
    duration(1, 'h'),
    'Hours for which messages are remembered for deduplication, unless the topic sets `ringmq.dedup.ttl.ms`'
  ),
  deduplicationMaxSize: setting(
    'deduplication_max_size',
    100000,
    integer(1, 500_000),
    'Messages that a partition remembers for deduplication, unless the topic sets `ringmq.dedup.max`'
  )
} as const satisfies Record<string, Setting>

export type SettingName = keyof typeof settings
/** The validated settings by name. Durations are in milliseconds, sizes in bytes, and -1 means no limit. @internal */
export type BrokerConfig = Values<typeof settings>
