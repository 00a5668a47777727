/**
 * The interface from a reactor thread to the outside world: time, randomness, files, sockets, other threads and
 * logging. The production I/O is created here. A simulator passes its own and runs the same code on it.
 */
import { performance } from 'node:perf_hooks'
import type { PendingJobs } from '../../actors/partition/jobs/pending-jobs.ts'
import type { ShareGroups } from '../../actors/partition/share/share-groups.ts'
import type { Schedules } from '../../actors/partition/pending/schedules/schedules.ts'
import { type Clock, systemClock } from '../../base/clock.ts'
import { openLog, type LogOutput, silentLogger } from '../../base/logging/logger.ts'
import { ThreadCounters } from '../../runtime/metrics/metrics.ts'
import { cryptoRandom, type RandomSource } from '../../base/prng.ts'
import { pathPrefixOf } from '../../base/public-url.ts'
import type { ZoneTable } from '../../base/timing/zones.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { PeerCalls as PeerCallsIo } from '../../net/discovery/peer-calls.ts'
import { isPacking } from '../main/first-threads.ts'
import { lagOf } from '../partitions/partition-moves.ts'
import { Descriptors } from '../../storage/disk/descriptors.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import { copiesOnWrite, diskQuotas, RealDisk } from '../../storage/disk/real-disk.ts'
import { MemoryDisk } from '../../storage/disk/memory-disk.ts'
import { reportingDisk } from '../../storage/disk/reporting-disk.ts'
import { avoidedInterfaces } from '../../base/private-interfaces.ts'
import { openAllocate } from '../../runtime/linux/allocate.ts'
import { openBatchPolicy } from '../../runtime/linux/batch-policy.ts'
import { fairShare } from '../../base/fair-share.ts'
import { MemoryBoard } from '../../runtime/memory-board.ts'
import { MemoryBudget } from '../../runtime/memory-budget.ts'
import { MemoryPressure } from '../../runtime/threads/memory-pressure.ts'
import { watchStarvation } from '../../runtime/threads/thread-times.ts'
import { usableCores } from '../../runtime/linux/cpu-quotas.ts'
import { IdleCores } from '../../runtime/linux/idle-cores.ts'
import { mapLargeBlocks, trimMemory } from '../../runtime/linux/trim-memory.ts'
import type { CachedFiles } from '../../storage/log/reading/segment-ranges.ts'
import type { ClientSockets } from '../../net/client-socket.ts'
import { watchOwnMemory } from '../../runtime/linux/process-memory.ts'
import { InputGate } from '../../net/input-gate.ts'
import { nodeSockets } from '../../net/node-sockets.ts'
import { httpLimits, HttpServer, type HttpPages, type OpenConsole } from '../../net/http/http-server.ts'
import { Listener, type ListenOptions } from '../../net/listener.ts'
import type { HttpIo } from '../../net/kafka/kafka-server.ts'
import { SocketTransport } from '../../net/peers/socket-transport.ts'
import type { Transport } from '../../net/peers/transport.ts'
import { PeerCalls } from '../../net/peers/peer-calls.ts'
import { type LookUp, Resolver } from '../../net/peers/resolver.ts'
import { systemLookUp } from '../../net/peers/system-lookup.ts'
import type { MainRequest } from '../main-request.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { OpenArchive } from '../archive/open-archive.ts'
import { openWriteBatch } from './batched-sends.ts'
import type * as ControlActors from './control-actors.ts'
import type * as Coordinators from '../partitions/coordinator-shards.ts'
import type { GuardedClock } from '../clock/guarded-clock.ts'
import { loadLate } from '../load-late.ts'
import type { openJobs } from './open-jobs.ts'
import type { openMonitor } from './open-monitor.ts'
import type { openPeers } from './open-peers.ts'
import type { ClientTls } from '../security/open-tls.ts'
import { openBulkSockets, openPageCache } from './sendfile.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import { dropIdleCodecs, keptCodecBytes, onCodecFallback } from '../../protocol/record/codecs/unpack.ts'
import { nodeScheduler } from '../../runtime/actors/scheduler.ts'
import type { Audit } from '../../security/audit.ts'
import { SecurityFiles } from '../../security/security-files.ts'
import { peerAssemblyBytes, peerIdleBytes, smallMemoryBytes } from './thread-budgets.ts'

export interface ReactorIo {
  readonly clock: Clock
  /** The time zones of schedules; those of Node.js by default. */
  readonly zones?: ZoneTable | undefined
  readonly random: RandomSource
  readonly disk: Disk
  /** Whether other threads see the same disk, so that compaction can be offloaded to them. */
  readonly diskIsShared: boolean
  /** Tracks how many file descriptors are free. Undefined if they are unlimited. */
  readonly descriptors?: Descriptors
  readonly copiesOnWrite?: typeof copiesOnWrite
  /** Serves fetches straight from the kernel's page cache with `sendfile`. Undefined if that is not used. */
  readonly pageCache?: CachedFiles | undefined
  readonly log: LogOutput
  /** The certificates and secrets, which the main thread reloads. */
  readonly securityFiles: SecurityFiles
  readonly sockets: ClientSockets
  /** Carries frames to and from other brokers. */
  readonly transport: Transport
  /** Knows the IP addresses of other brokers. Absent if the transport needs none. */
  readonly resolver?: Resolver | undefined
  /** Makes the calls with which this broker discovers and joins a cluster, whose brokers may not know it yet. */
  readonly calls: PeerCallsIo
  listen(options: ListenOptions): Promise<{ close(): void }>
  /** Sets up TLS for connections between brokers and for client listeners. Absent if there is no `security.dir`. */
  readonly openTls?: ((audit: Audit) => Promise<ClientTls>) | undefined
  http(pages: HttpPages, openConsole?: OpenConsole): HttpIo
  /** Loads the code for metrics history and alerts. Present only on thread 0, and only if monitoring is on. */
  readonly loadMonitor?: (() => Promise<typeof openMonitor>) | undefined
  /** Lazy loaders for code that many threads never need. A simulator replaces them, because imports take real time. */
  openJobs(): Promise<typeof openJobs>
  openPeers(): Promise<typeof openPeers>
  controlActors(): Promise<typeof ControlActors>
  readonly coordinators: () => Promise<typeof Coordinators>
  readonly pendingJobs: () => Promise<typeof PendingJobs>
  readonly shareGroups: () => Promise<typeof ShareGroups>
  readonly schedules: () => Promise<typeof Schedules>
  readonly openArchive: () => Promise<OpenArchive>
  /** Calls back every `periodMs`, until the returned function is called. The timer does not keep the process alive. */
  every(periodMs: number, callback: () => void): () => void
  sleep(delayMs: number): Promise<void>
  readonly memory: MemoryBudget
  /** Returns freed memory to the operating system. Absent if the setting `io` is `portable`. */
  readonly trimMemory?: (() => void) | undefined
  /** Set if the broker has a process of its own. */
  readonly memoryPressure?: MemoryPressure | undefined
  /** Returns a function that toggles Linux's `SCHED_BATCH` for this thread. Absent if `io` is set to `portable`. */
  readonly openBatchPolicy?: typeof openBatchPolicy | undefined
  /** Returns the fraction of the time since the last call in which this thread was busy. */
  utilization(): number
  /** Returns how many of the cores available to this process were idle, on average, since the last call. */
  idleCores(): number
  /** Returns a function that tells for which share of the time since its last call this thread waited for a core. */
  readonly watchStarvation?: () => () => number
  readonly usableCores?: () => number
}

/** The I/O as a reactor's components get it: with the guarded clock in place of the machine's. */
export type GuardedIo = ReactorIo & { readonly clock: GuardedClock }

export function nodeIo (context: ThreadContext<ReactorInit>, clock: Clock = systemClock): ReactorIo {
  const { init, thread, threads } = context
  const { config } = init
  for (const [name, reason] of init.avoidedInterfaces ?? []) avoidedInterfaces.set(name, reason)
  // While the first threads have all partitions, they also need the slots of the others.
  const poolSharers = isPacking(init) ? thread + 1 : threads
  const descriptors = Descriptors.ofProcess(threads, fairShare(init.shares, 'spare-files', thread))
  const log = openLog(init.logger, { node: config.nodeId, thread }, false)
  const counters = new ThreadCounters(init.metrics, 1 + thread)
  const securityFiles = new SecurityFiles(init.securityFiles)
  const transport = new SocketTransport({
    assemblyBytesMax: peerAssemblyBytes(init),
    idleBytesMax: peerIdleBytes(init),
    onAcceptError: error => log.logger.warn({ reason: error.message }, 'cannot accept a connection of another broker')
  })
  const resolver = new Resolver(lookUpOf(context), nodeScheduler)
  const memoryPressure = openPressure(init, thread)
  const measure = memoryPressure?.measure.bind(memoryPressure, watchOwnMemory())
  const memory = new MemoryBudget(new MemoryBoard(init.memoryBoard), thread, nodeScheduler, measure)
  memory.onPressure(() => context.system.dropIdleBuffers())
  memory.onPressure(dropIdleCodecs)
  memory.report('caches', keptCodecBytes)
  onCodecFallback(text => log.logger.warn({}, text))
  const idleCores = new IdleCores()
  let last = performance.eventLoopUtilization()
  return {
    clock,
    random: cryptoRandom,
    disk: config.dataDir === 'memory'
      ? new MemoryDisk(clock)
      : reportingDisk(
        new RealDisk(diskQuotas(init.poolSize, poolSharers), descriptors, {
          allowsDirect: config.io === 'auto',
          allocate: config.io === 'auto' ? openAllocate() : undefined
        }),
        log.logger
      ),
    diskIsShared: config.dataDir !== 'memory',
    descriptors,
    copiesOnWrite,
    pageCache: openPageCache(config, counters, log.logger),
    log,
    securityFiles,
    sockets: {
      ...nodeSockets,
      gate: memoryPressure && new InputGate(memory, nodeScheduler, lagOf(context)),
      batch: init.batchesSends === true ? openWriteBatch(counters, log.logger) : undefined,
      bulk: openBulkSockets(config)
    },
    transport,
    resolver,
    calls: new PeerCalls({ transport, resolveHost: resolver.resolve, scheduler: nodeScheduler, logger: log.logger }),
    listen: async options => await Listener.listen(options),
    openTls: config.securityDir === '' ? undefined : async audit => {
      const { openClientTls, secureLinks } = await import('../security/open-tls.ts')
      const dependencies = {
        audit,
        files: securityFiles,
        scheduler: nodeScheduler,
        metrics: counters,
        logger: log.logger,
        descriptorShortage: (descriptor: number) => descriptors.shortageAt(descriptor)
      }
      secureLinks(transport, config, dependencies)
      return openClientTls({ ...dependencies, memory })
    },
    http: (pages, openConsole) => new HttpServer(pages, httpLimits, openConsole, pathPrefixOf(config.httpPublicUrl)),
    loadMonitor: thread > 0 || config.monitorIntervalMs === 0
      ? undefined
      : async () => (await import('./open-monitor.ts')).openMonitor,
    openJobs: async () => (await import('./open-jobs.ts')).openJobs,
    openPeers: async () => (await import('./open-peers.ts')).openPeers,
    controlActors: async () => await import('./control-actors.ts'),
    coordinators: loadLate(async () => await import('../partitions/coordinator-shards.ts')),
    pendingJobs: loadLate(async () => (await import('../../actors/partition/jobs/pending-jobs.ts')).PendingJobs),
    shareGroups: loadLate(async () => (await import('../../actors/partition/share/share-groups.ts')).ShareGroups),
    schedules: loadLate(async () => (await import('../../actors/partition/pending/schedules/schedules.ts')).Schedules),
    openArchive: loadLate(async () => await (await import('../archive/open-archive.ts')).openArchive(context)),
    every: (periodMs, callback) => {
      const timer = realTimers.setInterval(callback, periodMs).unref()
      return () => realTimers.clearInterval(timer)
    },
    sleep: async delayMs => await new Promise(resolve => realTimers.setTimeout(resolve, delayMs)),
    memory,
    trimMemory: config.io === 'portable' ? undefined : trimMemory,
    memoryPressure,
    openBatchPolicy: config.io === 'portable' ? undefined : openBatchPolicy,
    idleCores: () => idleCores.measure(),
    usableCores,
    watchStarvation: () => watchStarvation(() => systemClock.monotonicMs()),
    utilization: () => {
      const { utilization } = performance.eventLoopUtilization(last)
      last = performance.eventLoopUtilization()
      return utilization
    }
  }
}

function lookUpOf ({ askMain }: ThreadContext): LookUp {
  if (askMain === undefined) return systemLookUp(silentLogger)
  return async (host, known) => await askMain({ kind: 'look-up', host, known } satisfies MainRequest)
}

function openPressure (init: ReactorInit, thread: number): MemoryPressure | undefined {
  const { config, ownsProcess, memoryBytes = Infinity } = init
  if (ownsProcess !== true) return undefined
  const isPortable = config.io === 'portable'
  if (!isPortable && memoryBytes <= smallMemoryBytes) mapLargeBlocks()
  return new MemoryPressure(new MemoryBoard(init.memoryBoard), thread, isPortable ? undefined : trimMemory)
}
