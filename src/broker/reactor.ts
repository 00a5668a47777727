/**
 * The program of one reactor thread: the services that its actors share (disk, append memory, readers, logger), and the
 * factory for each kind of actor. Only this file and broker.ts see all layers.
 */
import { isDiskFull } from '../storage/disk/disk.ts'
import { leaveMs, leaveMsMax } from '../protocol/domain/stop-times.ts'
import { fairShare } from '../base/fair-share.ts'
import { limitGarbage } from '../runtime/threads/start-garbage.ts'
import { Openings } from '../storage/maintenance/openings.ts'
import { stoppedBeforeStart } from '../runtime/actors/actor-lifecycle.ts'
import { isInternal } from '../protocol/domain/internal-topics.ts'
import type { BrokerLeft } from '../actors/controller/messages.ts'
import type { PartitionSpec } from '../actors/controller/partition-spec.ts'
import type { GroupsInMemory } from '../actors/coordinator/groups/groups-in-memory.ts'
import { groupCodecs } from '../actors/coordinator/groups/codec.ts'
import { jobCodecs } from '../actors/partition/jobs/codec.ts'
import { partitionCodecs } from '../actors/partition/codec.ts'
import { shareCodecs } from '../actors/partition/share/codec.ts'
import { transactionCodecs } from '../actors/coordinator/transactions/codec.ts'
import { peersCodecs } from '../replication/replica/link-codec.ts'
import type { BrokerConfig } from '../config/config.ts'
import { defaultListenerName } from '../config/listener-names.ts'
import type { Logger } from '../base/logging/logger.ts'
import { metricRows, MetricRow, metrics, type Metric } from '../runtime/metrics/metrics.ts'
import { TopicMetrics } from '../runtime/metrics/topic-metrics.ts'
import { journalLevel, savedSpansLevel } from '../protocol/domain/versions.ts'
import { requestSettings } from './reactor/request-settings.ts'
import { ThreadJournals } from '../storage/log/journal/thread-journals.ts'
import { readBurstMs, ReadThrottle } from '../storage/log/reading/read-throttle.ts'
import { TimingWheelActor } from '../actors/timing-wheel/timing-wheel.ts'
import type { SegmentReader } from '../storage/log/reading/segment-reader.ts'
import { coldFolderOf } from '../storage/disk/data-directory.ts'
import { type Decompress, findTimestamp } from '../storage/log/reading/timestamp-search.ts'
import { withUnpacked } from '../protocol/record/codecs/unpack.ts'
import { ArchiveLoader } from './archive/archive-loader.ts'
import { topicCatalog } from './partitions/topic-catalog.ts'
import { brokerSecurity, ownerRights, tubeRights } from './security/broker-security.ts'
import { watchLoop } from './watchdogs/loop-watch.ts'
import type { FetchReader } from '../net/kafka/fetch-reader.ts'
import type { JobsServer } from '../net/beanstalk/jobs-server.ts'
import type { PreparedHandle } from '../net/client-socket.ts'
import { Gateway } from '../net/gateway/gateway.ts'
import { firstWarnings } from '../net/gateway/owner-warnings.ts'
import { BrokerPages } from '../net/http/broker-pages.ts'
import { KafkaServer } from '../net/kafka/kafka-server.ts'
import { type LoadSample, ThreadLoad } from '../runtime/threads/thread-load.ts'
import type { Balancer } from './thread-balance/balancer.ts'
import { isPacking, openBalancer, reportActiveThreads } from './partitions/partition-moves.ts'
import { moveOptions } from './reactor/move-options.ts'
import { openListener } from './reactor/open-listener.ts'
import type { OpenMonitor, openMonitor } from './reactor/open-monitor.ts'
import type { ClientTls } from './security/open-tls.ts'
import { PartitionFactory } from './partitions/partition-factory.ts'
import { controllerId, groupsId, peersId, type ReactorInit, type ReactorSpec } from './actor-specs.ts'
import { ReactorLogs } from './partitions/reactor-logs.ts'
import type { ReactorSecurity } from './security/reactor-security.ts'
import type { ReactorParts } from './reactor/reactor-parts.ts'
import type { GuardedPorts, ReactorPorts } from './reactor/reactor-ports.ts'
import type { Actor } from '../runtime/actor.ts'
import { type ActorContext, Unstartable } from '../runtime/actors/cell.ts'
import { Credits } from '../runtime/credit.ts'
import type { Program, RunningProgram, ThreadContext } from '../runtime/program.ts'
import { SharedBuckets } from '../runtime/threads/shared-buckets.ts'
import type { MainRequest } from './main-request.ts'
import { ReplicaFactory } from './partitions/replica-factory.ts'
import { GuardedClock } from './clock/guarded-clock.ts'
import { type OpenClockKeeper, openClockKeeper } from './reactor/open-clock-keeper.ts'
import { DiskWatch } from './watchdogs/disk-watch.ts'
import { StalledReads } from './watchdogs/stalled-reads.ts'
import { BulkWatch } from '../runtime/linux/bulk-watch.ts'
import { ThreadReports } from './reactor/thread-reports.ts'
import { followMemory } from './reactor/thread-memory.ts'
import { CleanerQueue } from '../storage/maintenance/cleaner-queue.ts'
import { SharedSlots } from '../runtime/threads/shared-slots.ts'
import { Scans } from '../storage/maintenance/scans.ts'
import { openReader } from './reactor/open-reader.ts'
import { burstFactor, creditRequests, keptOpenMax, requestMemoryBytes, weightLimits } from './reactor/thread-budgets.ts'
import { noAudit } from '../security/audit.ts'
import { withOthersRetention } from '../config/agreed-retention.ts'
import { withInherited } from '../config/cluster-defaults.ts'

/** The bytes that one thread's connections may have in flight to one partition. Distant replicas need this many. */
const creditBytesMax = 12 * 1024 * 1024
const unsentBytesMax = 16 * 1024 * 1024
/** A file that is not read any more is closed after one or two such periods. */
const closeUnusedEveryS = 15
/** With this many on a thread, partitions make up a good part of its heap. */
const manyPartitions = 200
const listenPollMs = 5
/** A start that waits longer than this logs what it is waiting for. */
const logWaitMs = 1000
/**
 * How long a stopping broker keeps connections open after handing over leadership, so clients can find the new leaders
 * and finish requests.
 */
const drainMs = 3000
/** How long a stopping broker still serves new requests. The rest of `drainMs` is for outstanding responses. */
const lingerMsMax = 2000
/** A stopping broker assumes its clients have left after this long with no request. Leaving takes a few round trips. */
const quietMs = 300
const drainPollMs = 5
const jobsReleaseMs = 250
/** The maximum decompressed size of a batch that is searched for a timestamp. */
const decompressedBytesMax = 64 * 1024 * 1024

/** Returns the program of a reactor thread that reaches the outside world through the result of `openPorts`. */
export function reactorProgram (
  openPorts: (context: ThreadContext<ReactorInit>) => ReactorPorts,
  openSecurity = loadSecurity
): Program<ReactorInit> {
  return {
    codecs: [...partitionCodecs, ...peersCodecs, ...groupCodecs, ...jobCodecs, ...transactionCodecs, ...shareCodecs],
    open: async context => {
      // This thread may replace a crashed one, whose gauges still count connections and other things that are gone.
      new MetricRow(context.init.metrics, 1 + context.thread).resetGauges()
      const machine = openPorts(context)
      const keeping = context.thread === 0 ? await openClockKeeper(context.init, machine) : undefined
      const ports = { ...machine, clock: new GuardedClock(machine.clock, context.init.clockWords) }
      const isOff = context.init.config.securityMode === 'off'
      const security = isOff ? undefined : await openSecurity(context, ports)
      const tls = await ports.openTls?.(security?.audit ?? noAudit)
      return new Reactor(context, ports, keeping, security, tls).program(await ports.loadMonitor?.())
    }
  }
}

async function loadSecurity (context: ThreadContext<ReactorInit>, ports: ReactorPorts): Promise<ReactorSecurity> {
  return (await import('./security/reactor-security.ts')).openSecurity(context, ports)
}

class Reactor {
  readonly #context: ThreadContext<ReactorInit>
  readonly #ports: GuardedPorts
  /** Only thread 0 has it. */
  readonly #keeping: OpenClockKeeper | undefined
  readonly #config: BrokerConfig
  readonly #metrics: MetricRow
  readonly #topicMetrics: TopicMetrics
  readonly #logger: Logger
  /** Undefined if security is off. TLS is separate, because a broker may offer it even then. */
  readonly #security: ReactorSecurity | undefined
  readonly #tls: ClientTls | undefined
  readonly #report: ThreadReports
  readonly #reader: SegmentReader
  readonly #throttle: ReadThrottle | undefined
  readonly #keptOpenMax: number
  readonly #scans: Scans
  readonly #cleaners: CleanerQueue
  readonly #journals: ThreadJournals | undefined
  readonly #logs: ReactorLogs
  readonly #replicas: ReplicaFactory
  readonly #load: ThreadLoad
  readonly #balancer: Balancer
  readonly #bulk: BulkWatch
  readonly #diskWatch: DiskWatch
  readonly #stalledReads = new StalledReads()
  readonly #openings = new Openings()
  readonly #archive: ArchiveLoader
  readonly #partitions: PartitionFactory
  /** Returns the sum of a metric over all threads. */
  readonly #total: (metric: Metric, index?: number) => number
  /** These three fields are replaced whenever the network actor restarts. */
  #gateway: Gateway | undefined
  #kafka: KafkaServer | undefined
  #pages: BrokerPages | undefined
  readonly #listeners: Array<{ close(): void }> = []
  /** The server for job clients. It is created for the first one, and dropped when the network actor restarts. */
  #jobs: JobsServer | undefined
  /** The in-memory coordinator of consumer groups. It is set only on the thread that runs it. */
  #groups: GroupsInMemory | undefined
  #wheel: TimingWheelActor | undefined
  #monitor: OpenMonitor | undefined
  #draining = false
  /** Set if this version of the broker is too old for its cluster. */
  #unfit: Unstartable | undefined
  readonly #featureLevel = (): number => this.#gateway?.metadata.cluster.featureLevel ?? 0

  constructor (
    context: ThreadContext<ReactorInit>,
    ports: GuardedPorts,
    keeping: OpenClockKeeper | undefined,
    security: ReactorSecurity | undefined,
    tls: ClientTls | undefined
  ) {
    const { init, thread, threads } = context
    const { config } = init
    const { descriptors, disk, clock } = ports
    this.#keptOpenMax = keptOpenMax(threads, descriptors?.max)
    this.#context = context
    this.#ports = ports
    this.#keeping = keeping
    this.#config = config
    this.#metrics = new MetricRow(init.metrics, 1 + thread)
    this.#topicMetrics = new TopicMetrics(init.topicMetrics, thread, threads)
    const rows = metricRows(init.metrics)
    this.#total = (metric, index) => rows.reduce((sum, row) => sum + row.at(metric, index), 0)
    this.#logger = ports.log.logger
    this.#diskWatch = new DiskWatch({ disk, dataDir: config.dataDir, row: this.#metrics, rows, logger: this.#logger })
    this.#security = security
    this.#tls = tls
    this.#report = new ThreadReports({ context, row: this.#metrics, total: this.#total, logger: this.#logger })
    this.#reader = openReader(context, ports, coldFolderOf(config.dataDir))
    const { askMain } = context
    this.#scans = new Scans({
      disk,
      memory: ports.memory,
      offload: askMain && (async request => await askMain({ kind: 'scan-segment', request } satisfies MainRequest)),
      share: () => this.#metrics.at(metrics.logBytes) / Math.max(1, this.#total(metrics.logBytes)),
      wallMs: () => clock.wallMs(),
      every: ports.every,
      logger: this.#logger,
      onDamage: () => this.#report.segmentDamaged()
    })
    this.#cleaners = new CleanerQueue({
      ports,
      slots: new SharedSlots(init.cleanerSlots, thread),
      isPrivate: config.securityMode !== 'off',
      memoryBytes: config.logCleanerMemoryBytes,
      bytesPerSecond: config.logCleanerThrottleBytes === -1 ? Infinity : config.logCleanerThrottleBytes
    })
    const featureLevel = this.#featureLevel
    this.#journals = config.dataDir === 'memory' ? undefined : new ThreadJournals({
      disk,
      dataDir: config.dataDir,
      run: init.incarnation,
      thread,
      threads,
      share: fairShare(init.shares, 'journal-files', thread),
      burstFactor: burstFactor(init),
      random: ports.random,
      isAllowed: () => featureLevel() >= journalLevel,
      copiesOnWrite: ports.copiesOnWrite,
      markUse: askMain && (async () => await askMain({ kind: 'mark-journal-use' } satisfies MainRequest)),
      findGroups: askMain && (async ticket => await askMain({ kind: 'find-groups', ticket } satisfies MainRequest)),
      onRecord: groups => this.#report.journalWritten(groups),
      onFailure: error => this.#report.journalFailed(error)
    })
    this.#logs = new ReactorLogs({
      dataDir: config.dataDir,
      disk,
      borrow: async loan => await askMain?.<boolean>({ kind: 'borrow-space', loan } satisfies MainRequest) ?? false,
      clock,
      bootId: init.bootId,
      turn: () => context.system.turn,
      writeCacheBytes: config.performanceWriteCacheBytes,
      writeCacheLimits: {
        share: fairShare(init.shares, 'write-cache', thread),
        burstFactor: init.isWriteCacheGiven === true ? 1 : burstFactor(init)
      },
      onCacheTurnover: () => this.#replicas.gathering.releaseAll(),
      journals: this.#journals,
      spares: descriptors?.spares,
      savesSpans: () => featureLevel() >= savedSpansLevel,
      scans: this.#scans,
      cleaner: this.#cleaners.cleaner,
      metrics: this.#metrics,
      logger: this.#logger
    })
    this.#throttle = config.replicationThrottleBytes === -1 ? undefined : new ReadThrottle({
      bucket: new SharedBuckets(init.readBuckets, clock, readBurstMs).bucket(0, config.replicationThrottleBytes),
      every: ports.every
    })
    this.#replicas = new ReplicaFactory({
      init,
      thread,
      random: ports.random,
      reader: this.#reader,
      throttle: this.#throttle,
      clock,
      every: ports.every,
      metadata: () => this.#gateway?.metadata,
      metrics: this.#metrics,
      logger: this.#logger
    })
    this.#load = new ThreadLoad(ports.idleCores, ports.watchStarvation?.(), ports.usableCores)
    this.#balancer = openBalancer(context, ports, this.#logger)
    this.#bulk = new BulkWatch(ports.openBatchPolicy)
    this.#archive = new ArchiveLoader({
      init,
      clock,
      disk,
      threads,
      thread: context.thread,
      metrics: this.#metrics,
      logger: this.#logger,
      every: ports.every,
      metadata: () => this.#gateway?.metadata,
      total: this.#total,
      decompress: this.#decompress
    }, ports.openArchive)
    this.#partitions = new PartitionFactory({
      archive: this.#archive,
      balancer: this.#balancer,
      bulk: this.#bulk,
      context,
      clock,
      random: ports.random,
      descriptors,
      logs: this.#logs,
      replicas: this.#replicas,
      reader: this.#reader,
      scans: this.#scans,
      metrics: this.#metrics,
      topics: this.#topicMetrics,
      leaders: this.#report.leaders,
      logger: this.#logger,
      every: ports.every,
      coordinators: ports.coordinators,
      pendingJobs: ports.pendingJobs,
      shareGroups: ports.shareGroups,
      schedules: ports.schedules,
      zones: ports.zones,
      featureLevel,
      memory: ports.memory,
      brokers: () => this.#gateway?.metadata.cluster.brokers,
      catalog: topicCatalog(() => this.#gateway),
      tubeRights: config.securityMode === 'off' ? undefined : tubeRights(() => this.#gateway),
      ownerRights: config.securityMode === 'off' ? undefined : topic => ownerRights(() => this.#gateway, topic)
    })
  }

  program (monitor: typeof openMonitor | undefined): RunningProgram {
    const { clock, disk } = this.#ports
    this.#monitor = monitor?.({ init: this.#context.init, clock, disk, gateway: () => this.#gateway }, this.#logger)
    const holders = { logs: this.#logs, partitions: this.#partitions.gauges }
    const memory = followMemory(this.#context.init, this.#ports, this.#metrics, holders)
    this.#context.system.onLongTurn.set('memory', this.#ports.memory.measure)
    let seconds = 0
    const endWatch = watchLoop(this.#ports, this.#context.system, this.#metrics, load => {
      this.#balance(load)
      // Thawed files are removed soon, and keep their space while they are open.
      this.#reader.cold?.closeUnused()
      if (seconds % closeUnusedEveryS === 0) {
        this.#reader.closeUnused()
        this.#ports.descriptors?.spares.closeUnused()
      }
      disk.followTurns?.(load.turnMs)
      this.#openings.tick()
      this.#logs.trimCache()
      this.#reader.trim()
      this.#ports.descriptors?.spares.trim()
      if (this.#partitions.gauges.count >= manyPartitions && this.#context.init.ownsProcess === true) limitGarbage()
      this.#journals?.tick()
      this.#bulk.tick()
      this.#diskWatch.check()
      this.#stalledReads.check(this.#gateway?.metadata.unfitCauses.get(this.#context.init.membership.member) === 'disk')
      this.#keeping?.tick(this.#featureLevel())
      this.#partitions.tick()
      this.#archive.tick()
      memory.tick()
      this.#report.measure({
        openFiles: this.#reader.openFiles,
        wheelEntries: this.#wheel?.entries ?? 0,
        groupMembers: (this.#groups?.memberCount ?? 0) + this.#partitions.gauges.groupMembers,
        isOverloaded: this.#load.isOverloaded
      })
      seconds++
      // The network actor, which has the pages, does not exist until the slowest thread has started.
      if (this.#pages !== undefined && !this.#draining) this.#report.leaderless(seconds, this.#pages, this.#gateway!)
    })
    return {
      factories: {
        network: async (_spec: unknown, context: ActorContext) => this.#makeNetwork(context),
        listener: async (spec: Extract<ReactorSpec, { type: 'listener' }>, { fresh }: ActorContext) =>
          await this.#makeListener(spec, fresh),
        votes: async () => await (await this.#ports.controlActors()).openVotes(this.#parts, this.#logs.borrowingDisk),
        controller: async () => await this.#makeController(),
        peers: async ({ listen }: Extract<ReactorSpec, { type: 'peers' }>, context: ActorContext) =>
          await (await this.#ports.openPeers())(this.#parts, listen, context.self, this.#acceptDelegated),
        groups: async () => (this.#groups = (await this.#ports.controlActors()).openGroups(this.#parts)),
        wheel: async () => (this.#wheel = this.#makeWheel()),
        partition: async (spec: PartitionSpec, context: ActorContext) => {
          const { fresh, wasPostponed, isStopped, mustRecover } = context
          if (!fresh || this.#context.init.wasUnclean === true) mustRecover()
          if (wasPostponed) await this.#logs.checkSpace()
          // Clients are waiting for a partition that has run before, and for those of groups, transactions and jobs.
          return await this.#openings.run(!fresh || isInternal(spec), async () => {
            if (isStopped()) throw new Error(stoppedBeforeStart)
            const metadata = this.#gateway?.metadata
            const own = metadata?.byId(spec.topicId)?.config
            const cluster = metadata?.cluster
            const config = own && withOthersRetention(withInherited(own, cluster!), cluster!.othersRetention)
            return await this.#partitions.make(context, spec, config)
          }).catch((error: unknown) => {
            // The next measurement would come too late, because a broker that has been ready once stays ready.
            if (isDiskFull(error) && !wasPostponed) this.#partitions.gauges.countPostponed(1)
            return this.#logs.postponeIfFull(spec, error)
          })
        }
      },
      onEvent: event => this.#report.runtimeEvent(event),
      stats: () => ({ partitions: this.#partitions.gauges.count, connections: this.#metrics.at(metrics.connections) }),
      update: ({ securityFiles = {} }: ReactorInit) => this.#ports.securityFiles.update(securityFiles),
      acceptPort: port => {
        const moves = this.#kafka?.connections.moves
        if (moves === undefined) port.close()
        else moves.reserve(port)
      },
      rested: this.#ports.trimMemory,
      drain: async () => await this.#drain(),
      close: async () => {
        endWatch()
        memory.close()
        await this.#keeping?.close(this.#featureLevel())
        await this.#diskWatch.close()
        await this.#monitor?.close()
        this.#ports.sockets.batch?.close()
        await this.#journals?.close()
        await this.#scans.close()
        await this.#archive.close()
        await this.#cleaners.close()
        this.#throttle?.close()
        await this.#reader.close()
        await this.#security?.close()
        await this.#ports.log.close()
      }
    }
  }

  #balance (sample: LoadSample): void {
    const { init, thread } = this.#context
    const { activeThreads } = this.#balancer
    this.#load.measure(sample, this.#kafka?.connections.moves?.guests ?? 0, isPacking(init) ? activeThreads : 0)
    if (this.#draining) return
    this.#balancer.measure(sample.utilization, this.#load.shouldShed, this.#load.spareCores)
    if (thread === 0) reportActiveThreads(activeThreads, init, this.#metrics, this.#logger)
  }

  #makeWheel (): TimingWheelActor {
    return new TimingWheelActor(this.#ports.clock.dueMs, this.#ports.clock.monotonicMs())
  }

  // ---- network

  #makeNetwork ({ self, incarnation }: ActorContext): Actor {
    const { init, system, thread, threads } = this.#context
    const config = this.#config
    const gateway: Gateway = this.#gateway = new Gateway({
      self,
      incarnation,
      controller: controllerId(threads),
      groups: groupsId(threads),
      links: peersId(threads, thread),
      runtime: system,
      writes: this.#ports.sockets.batch,
      openRights: this.#security?.openRights,
      loadQuotas: () => this.#loadQuotas(gateway),
      audit: this.#security?.audit ?? noAudit,
      memory: this.#ports.memory,
      credits: new Credits({ countMax: creditRequests(threads), bytesMax: creditBytesMax })
    })
    const memoryBytes = requestMemoryBytes(init)
    const secured = this.#security?.secure(gateway, this.#metrics, memoryBytes)
    const jobCommands = async () => (await import('../net/beanstalk/commands.ts')).countedCommands
    const isAlone = init.raftAddress === undefined
    const sources = { total: this.#total, down: this.#replicas.links.down, disk: this.#diskWatch, jobCommands }
    this.#pages = new BrokerPages(gateway, { ...init, isAlone, ...sources })
    this.#kafka = new KafkaServer({
      broker: init.broker,
      limits: { requestBytesMax: config.maxRequestBytes, unsentBytesMax },
      connectionsMax: config.maxConnections,
      elsewhere: metric => this.#total(metric) - this.#metrics.at(metric),
      surplusMax: this.#keptOpenMax,
      descriptorShortage: descriptor => this.#ports.descriptors?.shortageAt(descriptor),
      idleMs: config.connectionIdleTimeoutMs,
      moves: moveOptions(this.#context, this.#load),
      requestMemoryBytes: memoryBytes,
      // Where memory is short, the garbage that large requests leave on each thread must not add up.
      weights: {
        ...weightLimits(init),
        ...init.ownsProcess === true && burstFactor(init) === 1 && { onLarge: limitGarbage }
      },
      wallMs: () => this.#ports.clock.wallMs(),
      hasTestClock: () => this.#ports.clock.isControlledByTest,
      ...requestSettings(this.#context, this.#logger),
      describeBroker: async () => await (await import('./reactor/broker-facts.ts')).brokerFacts(init, this.#ports.disk),
      security: brokerSecurity(init, this.#ports.securityFiles, this.#total),
      outages: this.#replicas.links.outages,
      topicMetrics: this.#topicMetrics,
      partitionDirectory: (topicId, partition) => this.#logs.directory(topicId, partition)
    }, {
      gateway,
      ...secured,
      reader: this.#stalledReads.watch(this.#fetchReader()),
      http: this.#ports.http(
        this.#pages,
        init.consoleSocket && (async () => {
          const { openConsole } = await import('./reactor/open-console.ts')
          return await openConsole({ init, ports: this.#ports, gateway, accept: this.#acceptDelegated })
        })
      ),
      metrics: this.#metrics,
      logger: this.#logger,
      sockets: this.#ports.sockets
    })
    gateway.attach(this.#kafka)
    gateway.monitor = this.#monitor
    gateway.tlsWarnings = this.#tls?.warnings
    gateway.scheduleWarnings = secured && (() => firstWarnings(this.#partitions.gauges.scheduleWarnings(), 'schedules'))
    this.#jobs = undefined
    return gateway
  }

  #loadQuotas (gateway: Gateway): void {
    import('./reactor/open-quotas.ts').then(({ openQuotas }) => {
      if (gateway !== this.#gateway || gateway.quotas !== undefined || this.#draining) return
      openQuotas(this.#context, gateway, this.#ports.clock, this.#metrics)
      this.#report.quotasApply()
    }, (error: unknown) => this.#report.quotasNotLoaded(error))
  }

  readonly #acceptDelegated = (handle: PreparedHandle): void =>
    this.#kafka!.acceptDelegated(handle, this.#context.init.listenerConfigs[0]!)

  /** Loads the job server's code. Returns a getter that creates the server when a client first needs it. */
  async #loadJobs (): Promise<() => JobsServer> {
    const openJobs = await this.#ports.openJobs()
    return () => (this.#jobs ??= openJobs({
      init: this.#context.init,
      ports: this.#ports,
      gateway: this.#gateway!,
      admit: this.#security?.admitToJobs(this.#gateway!),
      metrics: this.#metrics,
      logger: this.#logger,
      total: this.#total
    }))
  }

  readonly #decompress: Decompress = (codec, payload, use) => {
    this.#ports.memory.measure()
    return withUnpacked(codec, payload, Math.min(decompressedBytesMax, this.#ports.memory.unpackedBytesMax), use)
  }

  #fetchReader (): FetchReader {
    const reader = this.#reader
    return {
      read: (directory, plan, bytesMax, minOneBatch, done) => reader.read(directory, plan, bytesMax, minOneBatch, done),
      readOrLend: (directory, plan, bytesMax, minOneBatch, done) =>
        reader.readOrLend(directory, plan, bytesMax, minOneBatch, done),
      copy: bytes => reader.copy(bytes),
      forget: directory => reader.forget(directory),
      findTimestamp: (plan, done) => {
        findTimestamp(this.#ports.disk, plan, this.#decompress)
          .then(found => done(undefined, found), error => done(error, undefined))
      }
    }
  }

  /** Opens the port only once this thread has the metadata, or clients would be told their topics do not exist. */
  async #makeListener (spec: Extract<ReactorSpec, { type: 'listener' }>, isStart: boolean): Promise<Actor> {
    const config = this.#context.init.listenerConfigs.find(({ name }) => name === spec.name)!
    const jobs = config.protocol === 'jobs' ? await this.#loadJobs() : undefined
    const { clock } = this.#ports
    let logAt = this.#context.thread === 0 && spec.name === defaultListenerName
      ? clock.monotonicMs() + logWaitMs
      : Infinity
    while (this.#gateway?.isReady !== true) {
      if (clock.monotonicMs() >= logAt) {
        logAt = Infinity
        this.#report.awaitingMetadata()
      }
      if (this.#unfit !== undefined) throw this.#unfit
      if (this.#draining) throw new Error('the broker was stopped before it could listen')
      // With more threads, each polls less often, to leave CPU time for the thread that loads the metadata.
      await this.#ports.sleep(Math.max(listenPollMs, 2 * this.#context.threads))
    }
    const serve = jobs !== undefined
      ? (handle: unknown, remote: string) => jobs().accept(handle, remote, config)
      : (handle: unknown, remote: string) => this.#kafka!.accept(handle, remote, config, spec.ofThread)
    const accept = this.#tls?.before(config, serve) ?? serve
    const listener = await openListener(spec, { config, ports: this.#ports, logger: this.#logger, accept, isStart })
    if (listener === undefined) return { receive: () => {} }
    if (config.protocol === 'jobs' && spec.isFirst === true) this.#report.listeningForJobs()
    this.#listeners.push(listener)
    return { receive: () => {}, close: async () => listener.close() }
  }

  async #drain (): Promise<void> {
    const { clock } = this.#ports
    this.#draining = true
    this.#monitor?.stop()
    const offered = await this.#leave()
    const end = clock.monotonicMs() + drainMs
    if (offered > 0) await this.#linger()
    for (const listener of this.#listeners) listener.close()
    this.#tls?.close()
    this.#kafka?.quiesce()
    this.#jobs?.quiesce()
    const isBusy = (): boolean => this.#kafka?.connections.isDrained === false || (this.#jobs?.openCommands ?? 0) > 0
    while (isBusy() && clock.monotonicMs() < end) await this.#ports.sleep(drainPollMs)
    // Disconnecting workers releases their reserved jobs. Allow time to write that before the partitions close.
    if (this.#jobs?.end() === true) await this.#ports.sleep(jobsReleaseMs)
  }

  /**
   * Lets share consumers acknowledge, and hands this broker's leaderships to others, while clients are still served.
   * @returns how many partitions were offered to other brokers
   */
  async #leave (): Promise<number> {
    const drains = this.#total(metrics.shareAcquired) > 0 && this.#total(metrics.connections) > 0
    if (this.#context.init.raftAddress === undefined && !drains) return 0
    const gateway = this.#gateway
    const reply = await gateway?.callAsync(
      gateway.controller,
      { kind: 'broker-leaving', timeoutMs: leaveMs, drains },
      leaveMsMax + drainMs
    )
    return reply?.kind === 'broker-left' ? (reply as BrokerLeft).partitionsOffered : 0
  }

  /**
   * Keeps serving after leadership was handed over, mostly to point clients to the new leaders, until produce and fetch
   * requests stop. A disconnected client would assume that the broker died, and back off before finding the leader.
   */
  async #linger (): Promise<void> {
    const { clock } = this.#ports
    const kafka = this.#kafka!
    const end = clock.monotonicMs() + lingerMsMax
    let requests = kafka.recordRequests
    let quietSince = clock.monotonicMs()
    while (kafka.connections.count > 0 && clock.monotonicMs() < end) {
      if (kafka.recordRequests !== requests) {
        requests = kafka.recordRequests
        quietSince = clock.monotonicMs()
      } else if (clock.monotonicMs() - quietSince >= quietMs) return
      await this.#ports.sleep(drainPollMs)
    }
  }

  // ---- actors whose code most threads never load

  get #parts (): ReactorParts {
    return {
      context: this.#context,
      ports: this.#ports,
      threadLinks: this.#replicas.links,
      brokers: () => this.#gateway?.metadata.cluster.brokers ?? [],
      onBeat: this.#replicas.onBeat,
      metrics: this.#metrics,
      logger: this.#logger
    }
  }

  async #makeController (): Promise<Actor> {
    const { openController } = await this.#ports.controlActors()
    const disk = this.#diskWatch.watchBroker()
    const usedBytes = (): number => this.#total(metrics.logBytes)
    try {
      const parts = { ...this.#parts, logs: this.#logs, replicas: this.#replicas, clock: this.#keeping!.keeper }
      const { limits } = this.#partitions.gauges
      return await openController({ ...parts, disk, usedBytes, limits, archive: this.#archive.forController() })
    } catch (error) {
      if (error instanceof Unstartable) this.#unfit = error
      throw error
    }
  }
}
