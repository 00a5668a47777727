/**
 * A whole broker: starts the threads, places the permanent actors, and shuts everything down in order.
 *
 * ```
 *  folder locked -> port reserved -----+-> votes -> controller, groups -> partitions (by the controller) -> listeners
 *  threads spawned -> modules loaded --+
 * ```
 */
import { closeRuntime } from './main/close-runtime.ts'
import { awaitPartitions } from './main/await-partitions.ts'
import { createLinkWindows } from '../replication/replica/catch-up/link-window.ts'
import { shownSettings } from '../config/shown-settings.ts'
import { brokerConfig, type BrokerConfig, ConfigError } from '../config/config.ts'
import { startProblems } from '../config/start-problems.ts'
import { listenersOf } from '../config/listeners.ts'
import { registryAccessOf } from '../config/registry-settings.ts'
import { formatAddress } from '../base/address.ts'
import { type Clock, systemClock } from '../base/clock.ts'
import { loggerOptions, openLog, type Logger, type LoggerOptions, type LogOutput } from '../base/logging/logger.ts'
import { createSharedLevel } from '../base/logging/shared-level.ts'
import { createMetrics, ThreadCounters, countersByThread, metrics } from '../runtime/metrics/metrics.ts'
import { realTimers } from '../base/host/real-timers.ts'
import { cryptoRandom } from '../base/prng.ts'
import { createTopicMetrics } from '../runtime/metrics/topic-metrics.ts'
import { featureRange } from '../protocol/domain/versions.ts'
import { type BrokerClock, brokerClock, openClock } from './broker-clock.ts'
import { createClockWords, GuardedClock } from './clock/guarded-clock.ts'
import type { BrokerOptions } from './broker-options.ts'
import { entryUrl } from '../base/package-files.ts'
import { version } from '../base/package-version.ts'
import { type Discovery, openDiscovery } from '../net/discovery/discovery.ts'
import type { DiscoveryMetrics } from '../net/discovery/etcd-registration.ts'
import { findMembership } from '../net/discovery/find-membership.ts'
import type { Membership } from '../net/discovery/membership.ts'
import { raftAddresses } from '../net/discovery/newcomer.ts'
import type { PeerCalls } from '../net/discovery/peer-calls.ts'
import { watchFolder } from './watchdogs/folder-watchdog.ts'
import type { DataDirectory } from '../storage/disk/data-directory.ts'
import { Descriptors } from '../storage/disk/descriptors.ts'
import { advertisedAddresses, HeldPorts, type ReservedListener, reserveListeners } from './main/listener-ports.ts'
import { ConsoleProcess } from '../net/http/console/console-process.ts'
import type { LocalSocket } from '../security/delegation.ts'
import { newLocalSocket } from '../net/local-socket.ts'
import { Resolver } from '../net/peers/resolver.ts'
import { systemLookUp } from '../net/peers/system-lookup.ts'
import { nodeScheduler } from '../runtime/actors/scheduler.ts'
import { batchedSendsProblem } from './reactor/batched-sends.ts'
import { createShares } from '../base/fair-share.ts'
import { watchBounds } from './main/memory-bounds.ts'
import { createMemoryBoard, shareHostMemory, watchMemory } from './main/memory-watchdog.ts'
import type { MemoryBoard } from '../runtime/memory-board.ts'
import { meshSizesFor } from '../runtime/rings/ring-mesh.ts'
import { createLoadBoard } from '../runtime/threads/load-board.ts'
import { avoidedInterfaces } from '../base/private-interfaces.ts'
import { chooseInterfaces, logInterfaces } from './main/check-interfaces.ts'
import { directIoProblem } from './main/direct-io-problem.ts'
import { type BindHost, findBindHosts } from './main/bind-hosts.ts'
import { MainServices } from './main/main-services.ts'
import { placeActors } from './main/place-actors.ts'
import type { ReactorInit, ReactorSpec } from './actor-specs.ts'
import {
  peerCalls,
  shareSecurityFiles,
  watchLogins,
  watchSecurityFiles,
  watchSignIn,
  watchTokenKeys
} from './security/main-security.ts'
import type { LocalRuntime } from '../runtime/local-runtime.ts'
import { logRuntimeEvents } from './watchdogs/runtime-events.ts'
import { SavedFiles } from '../storage/disk/saved-files.ts'
import type { RecordSecured } from './main/open-directory.ts'
import type { MainRequest } from './main-request.ts'
import type { OnRuntimeEvent } from '../runtime/runtime-event.ts'
import { createConnectionCounts } from '../runtime/threads/connection-counts.ts'
import { createSharedPermits } from '../runtime/threads/shared-permits.ts'
import { permissionProblem } from './main/permission-problem.ts'
import { firstThreadsOf } from './main/first-threads.ts'
import { checkThreadStart } from './main/check-thread-start.ts'
import { startThreads } from './main/start-threads.ts'
import { createBuckets } from '../runtime/threads/shared-buckets.ts'
import { sizingFields, startFields } from './log-lines/start.ts'
import { cleanerRoundsMax, sizeBroker, type Sizing, thisMachine } from './main/sizing.ts'
import { mailboxLimits } from './reactor/thread-budgets.ts'
import { configuredDefaults } from '../config/configured-defaults.ts'

/** Callbacks and controls for a program that runs a broker. */
export interface BrokerHooks {
  /**
   * Called when a thread hangs and cannot be terminated. Only ending the process helps, which the embedding program
   * must decide.
   */
  readonly onStuck?: () => void
  /** Called while the broker stops, each time it makes progress: a timeout for the stop can start again. */
  readonly onStopProgress?: () => void
  /** Called after a shutdown that failed to close some log. Acknowledged records may then be missing from the disk. */
  readonly onUncleanStop?: () => void
  /** Called when the data folder was removed. Without this hook the broker closes. */
  readonly onFolderLost?: () => void
  /** Called when the broker has closed because its cluster has removed or replaced it, or needs a newer version. */
  readonly onRemoved?: (reason: string) => void
  /** Called with the text of each log line that says what the start is waiting for. */
  readonly onStartNews?: (text: string) => void
  /**
   * Whether the broker runs without the job queue's port if that is taken. Set it if the user did not choose the port.
   */
  readonly mayMissJobs?: boolean
  /** The flag, variable or file that gave each setting, for the console. @internal */
  readonly sources?: ReadonlyMap<string, string>
  /** Whether the process exists only to run this broker. @internal */
  readonly ownsProcess?: boolean
  /** Whether a broker with a folder and one thread runs on the calling thread, which saves tests a worker. @internal */
  readonly runsHere?: boolean
  /** Called when the ports are open. From then on, `signal` only ends the wait for the partitions. @internal */
  readonly onServing?: () => void
  /** Aborts a start that waits for the other brokers of its cluster. */
  readonly signal?: AbortSignal
}

const gateway: ReactorSpec = { type: 'network' }
/** How long the archive's thread may outlast a stop. */
const stuckMs = 4000
const migrateWarning = 'security.mode is migrate, so anonymous clients are still served and ACLs are not enforced; ' +
  '"ringmq security status" shows what remains before --security on'

/** A listener of a running broker. */
export interface BoundListener {
  readonly name: string
  readonly protocol: 'kafka' | 'jobs' | 'http'
  /** The `host:port` on which the broker listens. */
  readonly address: string
  readonly port: number
  /** The port of each thread; empty if the threads have no addresses on this listener. */
  readonly threadPorts: readonly number[]
}

/** A broker that runs in this process. */
export interface Broker {
  readonly host: string
  readonly port: number
  /** `host:port`, the bootstrap address for clients. */
  readonly address: string
  /** The port for beanstalkd clients, or 0 if there is none. */
  readonly jobsPort: number
  /** The port of each thread if `threadAddresses` is set; otherwise empty. */
  readonly threadPorts: readonly number[]
  /** All listeners, beginning with `default`, which is the one at {@link address}. */
  readonly listeners: readonly BoundListener[]
  readonly clusterId: string
  /** The number of threads that the broker may use. Those beyond the first start when the load needs them. */
  readonly threads: number
  /** Whether the broker admits only `admin`, because it has not reached the controller since its start. */
  readonly isAdminOnly: boolean
  /** Whether its data folder belonged to no cluster before this start. @internal */
  readonly isNew: boolean
  /** The broker's wall clock, which tests can advance. */
  readonly clock: BrokerClock
  /**
   * Stops the broker: completes the requests in flight, syncs, writes checkpoints, and frees the folder and the port.
   */
  close(): Promise<void>
  /** {@link close}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>
}

/** Starts a broker in this process: see `index.ts`. */
export async function startBroker (options: BrokerOptions = {}, hooks: BrokerHooks = {}): Promise<Broker> {
  const { port: portOption, clock: clockOption, lowerSecurity, ...settings } = options
  const wanted = wantedConfig(settings, portOption)
  const refusal = permissionProblem(wanted.dataDir)
  if (refusal !== undefined) throw new Error(refusal)
  const isGiven = (name: keyof typeof wanted): boolean => hooks.sources?.has(name) ?? settings[name] !== undefined
  const problems = startProblems(wanted, isGiven)
  if (problems.length > 0) throw new ConfigError(problems)
  const machine = thisMachine(undefined, wanted.memoryLimitBytes)
  const sizing = sizeBroker(wanted, isGiven, machine)
  const readBounds = watchBounds(sizing, machine)
  const memoryBoard = createMemoryBoard(sizing.threads, readBounds())
  const { config, threads, resourceLimits, memoryBytes } = sizing
  const clock = openClock(clockOption, config)
  const logging = { ...loggerOptions(config), sharedLevel: createSharedLevel(config.loggingLevel) }
  const log = openLog(logging, { node: config.nodeId })
  const startMs = systemClock.monotonicMs()
  const inMemory = config.dataDir === 'memory'
  const [words, clockWords] = [createMetrics(1 + threads), createClockWords()]
  const mainMetrics = new ThreadCounters(words, 0)
  const showThreads = (count: number): void => {
    memoryBoard.publish('threads', count)
    mainMetrics.set(metrics.startedThreads, count)
  }
  const onEvent = followThreads({ config, log, words, memoryBoard, showThreads, hooks })
  if (!inMemory) warnOfShortages(sizing, log)
  const stopped = new AbortController()
  const mayMissJobs = hooks.mayMissJobs === true
  // Seconds may pass between choosing a free port and listening on it, so the port is held meanwhile.
  const heldPorts = new HeldPorts()
  const savedFiles = new SavedFiles(config.dataDir, log.logger)
  const reloadDependencies = { logger: log.logger, metrics: mainMetrics, signal: stopped.signal, savedFiles }
  const securityFiles = watchSecurityFiles(config, reloadDependencies).then(async files => {
    await watchTokenKeys(config, files, words, place, {
      ...reloadDependencies,
      clock: new GuardedClock(clock, clockWords)
    })
    await watchLogins(config, files, mainMetrics)
    await watchSignIn(config, files, reloadDependencies)
    return files
  })
  const resolver = new Resolver(systemLookUp(log.logger, stopped.signal), nodeScheduler)
  const bindHosts = savedFiles.load<readonly string[]>('addresses').then(async ({ entries, save }) => {
    resolver.restore(entries)
    resolver.onChange = () => save(resolver.addresses)
    return await findBindHosts(config, resolver)
  })
  const interfaces = chooseInterfaces(config)
  const firstThreads = interfaces.then(async () => await firstThreadsOf(sizing, directIoProblem(config) === undefined))
  const place: Promise<Place> = Promise.all([securityFiles, bindHosts, interfaces]).then(async ([files, bindHost]) =>
    await findPlace(config, {
      calls: peerCalls(config, files, mainMetrics, log.logger, resolver.resolve, bindHost),
      bindHost,
      sizing,
      mayMissJobs,
      lowerSecurity: lowerSecurity === true,
      topicDefaults: configuredDefaults(config, isGiven),
      heldPorts,
      logger: log.logger,
      signal: AbortSignal.any([stopped.signal, ...hooks.signal === undefined ? [] : [hooks.signal]]),
      onProgress: hooks.onStartNews
    })
  )
  const consoleSocket = listenersOf(config).some(({ http }) => http !== 'monitoring') ? newLocalSocket() : undefined
  const consoleProcess = consoleSocket && openConsole(consoleSocket, sizing, memoryBoard, log.logger)
  // The threads need the socket's address, which may be known only once it listens.
  const consoleListens = consoleProcess?.listen()
  const init = Promise.all([place, consoleListens]).then(async ([found]) => ({
    ...reactorInit(sizing, words, logging, found),
    clockWords,
    memoryBoard: memoryBoard.buffer,
    consoleSocket,
    choosesReplicas: !isGiven('defaultReplicationFactor'),
    ownsProcess: hooks.ownsProcess === true,
    isWriteCacheGiven: isGiven('performanceWriteCacheBytes'),
    givenSettings: (Object.keys(config) as Array<keyof typeof config>).filter(isGiven),
    shownSettings: shownSettings(config, hooks.sources, sizing.defaults),
    securityFiles: (await securityFiles).current
  }))
  const removal = Promise.withResolvers<string>()
  const services = new MainServices({
    config,
    threads,
    resolver,
    init,
    directory: async () => (await place).directory!,
    signal: stopped.signal,
    onRemoval: ({ isServing, reason }) => isServing ? removal.resolve(reason) : hooks.onStartNews?.(reason)
  })
  showThreads(1)
  const endMemory = hooks.ownsProcess === true
    ? watchMemory(memoryBoard, { allCounters: countersByThread(words), logger: log.logger, readBounds, consoleProcess })
    : shareHostMemory(memoryBoard, mainMetrics)
  try {
    // Racing `init` handles its failure meanwhile.
    const first = await Promise.race([firstThreads, init.then(async () => await firstThreads)])
    showThreads(first)
    const local = inMemory || hooks.runsHere === true ? await startHere(await init, clock) : undefined
    const runtime = local ??
      await startThreads(
        flags => ({
          threads,
          firstThreads: first,
          checkStart: starting => checkThreadStart(memoryBoard, starting),
          program: entryUrl('broker/reactor-thread'),
          init,
          gateway,
          resourceLimits,
          ...meshSizesFor(threads, memoryBytes),
          limits: mailboxLimits(threads),
          onEvent,
          flags,
          onRequest: async (request: MainRequest) => await services.serve(request, flags)
        }),
        hooks.ownsProcess === true,
        log.logger
      )
    const [{ directory, recordSecured, listeners, membership }, { broker, directoryId, raftAddress }] = await Promise
      .all([place, init])
    savedFiles.open()
    logInterfaces(await interfaces, log.logger)
    shareSecurityFiles(await securityFiles, await init, runtime)
    let discovery: Discovery
    try {
      // A duplicate broker gets no metadata, so its listeners would wait, and then serve what the folder has.
      const placing = placeActors(runtime, config, listeners, { threads, first }, await bindHosts)
      const rejection = await Promise.race([placing, removal.promise])
      if (rejection !== undefined) throw new Error(rejection)
      discovery = await openDiscovery({
        config,
        membership,
        directoryId,
        address: raftAddress ?? { host: '', port: 0 },
        logger: log.logger,
        resolveHost: resolver.resolve,
        metrics: discoveryMetrics(mainMetrics)
      })
    } catch (error) {
      await runtime.close()
      throw error
    }
    const firstThread = new ThreadCounters(words, 1)
    const recording = recordSecured?.(() => firstThread.at(metrics.adminOnly) === 0, stopped.signal)
    hooks.onServing?.()
    await awaitPartitions(countersByThread(words), log.logger, hooks.signal)
    const servesJobs = countersByThread(words).some(counters => counters.at(metrics.jobListeners) > 0)
    const bound = listeners.filter(({ isOptional }) => servesJobs || !isOptional).map(boundListener)
    const { address, port, threadPorts } = bound[0]!
    let closing: Promise<void> | undefined
    const running: Broker = {
      host: broker.host,
      port,
      address,
      jobsPort: bound.findLast(({ protocol }) => protocol === 'jobs')?.port ?? 0,
      threadPorts,
      listeners: bound,
      clusterId: broker.clusterId,
      threads,
      get isAdminOnly () {
        return firstThread.at(metrics.adminOnly) > 0
      },
      isNew: membership.fresh,
      clock: brokerClock(clock, local, broker.clusterId),
      close: () => {
        closing ??= (async () => {
          const stopMs = systemClock.monotonicMs()
          log.logger.info({}, 'RingMQ is stopping')
          stopWatching()
          stopped.abort()
          await discovery.close()
          hooks.onStopProgress?.()
          const clean = raftAddress === undefined
            ? await runtime.close()
            : await closeRuntime(runtime, countersByThread(words), hooks.onStopProgress)
          endMemory()
          await services.close()
          if (services.isArchiveEnding) log.logger.warn({}, "the archive's store does not respond; stopping without it")
          await consoleProcess?.close()
          await recording
          await savedFiles.close()
          await directory?.close(clean)
          if (!clean) hooks.onUncleanStop?.()
          logStop(log.logger, clean, stopMs)
          await log.close()
          // Node.js cannot exit while a file operation hangs.
          if (services.isArchiveEnding) {
            realTimers.setTimeout(() => services.isArchiveEnding && hooks.onStuck?.(), stuckMs).unref()
          }
        })()
        return closing
      },
      [Symbol.asyncDispose]: async () => await running.close()
    }
    const stopWatching = watchFolder(directory, log.logger, () => {
      log.flush()
      if (hooks.onFolderLost === undefined) running.close().catch(() => {})
      else hooks.onFolderLost()
    })
    removal.promise.then(async reason => await running.close().finally(() => hooks.onRemoved?.(reason))).catch(() => {})
    // A stop has ended the wait for the partitions, so the broker is not ready.
    if (hooks.signal?.aborted === true) return running
    const { host, nodeId, clusterId } = broker
    log.logger.info({
      clients: formatAddress({ host, port: broker.port }),
      cluster: clusterId,
      nodeId,
      threads,
      tookMs: Math.round(systemClock.monotonicMs() - startMs)
    }, 'RingMQ is ready')
    if (running.isAdminOnly) log.logger.warn({}, 'only admin can log in until a majority of the brokers is reachable')
    return running
  } catch (error) {
    stopped.abort(error)
    endMemory()
    await services.close()
    await consoleListens
    await consoleProcess?.close()
    // Without a log file, the caller prints the error on the same terminal, so it is not logged twice.
    if (logging.file !== undefined) {
      log.logger.fatal({ reason: (error as Error).message }, 'RingMQ could not start')
    }
    await savedFiles.close()
    // A failed start must not mark the data folder as cleanly stopped, because the previous run may have crashed.
    await place.then(async ({ directory }) => await directory?.close(false), () => {})
    await log.close()
    throw error
  } finally {
    heldPorts.release()
  }
}

/** Returns the settings with the defaults of a broker that runs inside another program. */
function wantedConfig (
  settings: Omit<BrokerOptions, 'port' | 'clock' | 'lowerSecurity'>,
  port: number | undefined
): BrokerConfig {
  return brokerConfig({
    // An in-memory broker runs inside a test or another program, and must not clutter its output.
    ...settings.dataDir === 'memory' ? { loggingLevel: 'warn' } : {},
    jobsPort: 0,
    ...settings,
    // The web console runs in a child process, so it is off unless the embedding program asks for it.
    httpConsole: settings.httpConsole ?? 'off',
    // The faster I/O modes use experimental Node APIs, so an embedding program must opt in to that risk.
    io: settings.io ?? 'portable',
    monitorIntervalMs: settings.monitorIntervalMs ?? 0,
    ...port === undefined ? {} : { bindPort: port }
  })
}

/** Returns the handler of the threads' events, which logs them and tells the memory board and the hooks. */
function followThreads ({ config, log, words, memoryBoard, showThreads, hooks }: {
  config: BrokerConfig
  log: LogOutput
  words: SharedArrayBuffer
  memoryBoard: MemoryBoard
  showThreads: (count: number) => void
  hooks: BrokerHooks
}): OnRuntimeEvent {
  const logEvent = logRuntimeEvents(log.logger, new ThreadCounters(words, 0))
  return event => {
    logEvent(event)
    if (event.kind === 'thread-exited' || event.kind === 'thread-not-started') memoryBoard.clear(event.thread)
    if (event.kind === 'thread-started') showThreads(event.thread + 1)
    if (
      event.kind === 'thread-silent' && new ThreadCounters(words, 1 + event.thread).at(metrics.diskBlockedThreads) > 0
    ) {
      log.logger.error({ thread: event.thread, path: config.dataDir }, 'the disk is stalled: it blocks a thread')
    }
    if (event.kind === 'close-progressed') hooks.onStopProgress?.()
    if (event.kind !== 'thread-stuck') return
    log.flush()
    hooks.onStuck?.()
  }
}

function warnOfShortages (sizing: Sizing, log: LogOutput): void {
  const { isLow, max } = Descriptors.ofProcess()
  if (isLow) {
    log.logger.warn(
      { max },
      `the broker may open only ${max} files and connections, and each partition needs one; ` +
        'raise the limit (ulimit -n, LimitNOFILE)'
    )
  }
  if (sizing.warning !== undefined) {
    log.logger.warn({}, sizing.warning)
    // Write the warning now, because the process may run out of memory as soon as the threads start.
    log.flush()
  }
}

function openConsole (
  socket: LocalSocket,
  { config, memoryBytes }: Sizing,
  memoryBoard: MemoryBoard,
  logger: Logger
): ConsoleProcess {
  return new ConsoleProcess({
    socket,
    entry: entryUrl('console/main'),
    logger,
    memoryBytes,
    canSpare: bytes => config.memoryReserveBytes === 0 || memoryBoard.leftBytes >= bytes + memoryBoard.bytes('brink'),
    registry: registryAccessOf(config)
  })
}

function logStop (logger: Logger, isClean: boolean, stopMs: number): void {
  const tookMs = Math.round(systemClock.monotonicMs() - stopMs)
  if (isClean) logger.info({ tookMs }, 'RingMQ has stopped cleanly')
  else logger.error({ tookMs }, 'RingMQ has stopped, but not all logs could be closed: the next start checks them')
}

/** Returns a logger that also hands the text of its info lines to `onInfo`. */
function withListener (logger: Logger, onInfo: ((text: string) => void) | undefined): Logger {
  if (onInfo === undefined) return logger
  const info: Logger['info'] = (fields, text) => {
    logger.info(fields, text)
    onInfo(text)
  }
  return Object.create(logger, { info: { value: info } }) as Logger
}

/** The broker's folder, its ports and its membership in the cluster. */
interface Place {
  readonly directory: DataDirectory | undefined
  readonly recordSecured: RecordSecured | undefined
  /** The listeners with their reserved ports, beginning with the one named `default`. */
  readonly listeners: readonly ReservedListener[]
  readonly membership: Membership
}

/** Locks the folder, reserves the ports, then finds the cluster. The spawned threads load their modules meanwhile. */
async function findPlace (
  config: BrokerConfig,
  { calls, bindHost, sizing, mayMissJobs, lowerSecurity, topicDefaults, heldPorts, logger, signal, onProgress }: {
    calls: PeerCalls
    bindHost: BindHost
    sizing: Sizing
    mayMissJobs: boolean
    lowerSecurity: boolean
    topicDefaults: Record<string, string>
    heldPorts: HeldPorts
    logger: Logger
    signal: AbortSignal
    onProgress: ((text: string) => void) | undefined
  }
): Promise<Place> {
  const { threads } = sizing
  const { directory, recordSecured } = config.dataDir === 'memory'
    ? { directory: undefined, recordSecured: undefined }
    : await (await import('./main/open-directory.ts')).openDirectory({
      config,
      lowerSecurity,
      poolSize: poolSize(),
      threads,
      logger
    })
  try {
    const listeners = await reserveListeners(config, { threads, mayMissJobs, heldPorts, bindHost, logger })
    const { host, port } = advertisedAddresses(listeners[0]!)
    // Log the start only after the steps above have succeeded, so that a failure there prints nothing but its error.
    logger.info(startFields(version, sizing, listeners[0]!.port), 'RingMQ starts')
    if (directory !== undefined) logger.info(sizingFields(sizing), sizing.explanation)
    if (config.securityMode === 'migrate') logger.warn({}, migrateWarning)
    const options = {
      config,
      directory,
      calls,
      logger: withListener(logger, onProgress),
      signal,
      random: cryptoRandom,
      client: { host, port },
      features: featureRange
    }
    const membership = directory !== undefined && (config.restoreFrom !== '' || await directory.isRestoring())
      ? await (await import('../backup/restore/open-restore.ts')).openRestore(
        { ...options, directory, lowerSecurity, topicDefaults },
        poolSize()
      ).findMembership()
      : await findMembership(options)
    return { directory, recordSecured, listeners, membership }
  } catch (error) {
    // No log has been opened, so keep the folder's record of whether the last run stopped cleanly.
    await directory?.close(directory.cleanStop)
    throw error
  }
}

function boundListener ({ config: { name, protocol, bind }, port, threadPorts }: ReservedListener): BoundListener {
  return { name, protocol, address: formatAddress({ host: bind.host, port }), port, threadPorts }
}

function reactorInit (
  { config, defaults, threads, memoryBytes }: Sizing,
  words: SharedArrayBuffer,
  logger: LoggerOptions,
  { directory, listeners, membership }: Place
): Omit<ReactorInit, 'clockWords' | 'memoryBoard'> {
  const [first, ...others] = listeners.filter(({ config }) => config.protocol === 'kafka').map(advertisedAddresses)
  const { host, port, threadPorts } = first!
  return {
    config,
    defaults,
    listenerConfigs: listenersOf(config),
    metrics: words,
    topicMetrics: createTopicMetrics(threads, config.metricsTopics),
    loadBoard: createLoadBoard(threads),
    shares: createShares(threads),
    cleanerPermits: createSharedPermits(cleanerRoundsMax),
    loginPermits: createSharedPermits(Math.max(1, Math.floor(poolSize() / 4))),
    connectionCounts: createConnectionCounts(threads),
    replicationBuckets: createBuckets(),
    linkWindows: createLinkWindows(threads),
    readBuckets: createBuckets(),
    memoryBytes,
    avoidedInterfaces,
    batchesSends: batchedSendsProblem(config) === undefined,
    movesConnections: threads > 1 && directIoProblem(config) === undefined,
    threads,
    logger,
    poolSize: poolSize(),
    broker: { nodeId: membership.nodeId, clusterId: membership.clusterId, host, port },
    threadPorts,
    listeners: others,
    bootId: directory?.bootId ?? '',
    membership,
    // An in-memory broker has no data folder, so it uses the directory id of its cluster's initial voter: itself.
    directoryId: directory?.identity.directoryId ?? membership.metadataInitialVoters[0]!.directoryId,
    raftAddress: raftAddresses(config)?.address,
    incarnation: cryptoRandom.uint32(),
    wasUnclean: directory?.cleanStop === false,
    // True if the machine went down during the last run, so that writes that were not synced may have been lost.
    mayHaveLogLoss: directory !== undefined && !directory.cleanStop && !directory.sameBoot
  }
}

/** Runs the whole broker on the calling thread. It imports lazily, because usually only workers need these modules. */
async function startHere (init: ReactorInit, clock: Clock): Promise<LocalRuntime> {
  const [{ LocalRuntime }, { reactorProgram }, { nodeIo }] = await Promise.all([
    import('../runtime/local-runtime.ts'),
    import('./reactor.ts'),
    import('./reactor/reactor-io.ts')
  ])
  return await LocalRuntime.start({ program: reactorProgram(context => nodeIo(context, clock)), init, gateway })
}

/** Returns the size of libuv's thread pool, which is fixed at process start. An embedded broker may get the default. */
function poolSize (): number {
  return Number(process.env.UV_THREADPOOL_SIZE ?? 4)
}

function discoveryMetrics (counters: ThreadCounters): DiscoveryMetrics {
  return {
    registered: yes => counters.set(metrics.discoveryRegistered, yes ? 1 : 0),
    failed: () => counters.add(metrics.discoveryFailures)
  }
}
