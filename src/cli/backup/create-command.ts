/** Implements `ringmq backup create`, which makes one backup or import, or repeats it at an interval. */
import { Archives } from '../../backup/archives.ts'
import { StoreFull } from '../../storage/objects/backup-error.ts'
import { clusterIo } from '../../backup/cluster/cluster-io.ts'
import { type ArchiveOf, noArchive } from '../../backup/copy/history-copier.ts'
import { makeRoom, type Pruned, Pruning } from '../../backup/copy/prune.ts'
import { createBackup, type CreatedBackup } from '../../backup/create.ts'
import type { ClusterIo, ClusterSource } from '../../backup/source.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import type { Store } from '../../storage/objects/store.ts'
import { formatBytes, parseByteRate } from '../../base/text/units.ts'
import { ClusterAdmin } from '../../client/admin/cluster-admin.ts'
import { placeOf, type Session } from '../client-session.ts'
import { CliError, describeFailure, exitCode, usageError } from '../failure.ts'
import { printJson, printLine, printNote } from '../terminal/output.ts'
import { showProgress, warnOverProgress as warn } from '../terminal/progress.ts'
import { StopSignal } from '../terminal/stop-signal.ts'
import { plural } from '../terminal/table.ts'
import { parseSpan, reject, spanAsText } from '../terminal/times.ts'
import { noteArchived } from './archive-note.ts'
import { excludedTopics, topicsIn } from './excluded-topics.ts'

/** A longer interval would overflow the timers of Node.js. */
const everyMsMax = 24 * 86_400_000
/** A failed backup is repeated after this time if the interval is longer, so a short outage does not cost a day. */
const retryMs = 5 * 60_000
const bytesPerSecondMin = 1000

export interface CreateFlags {
  readonly store: string
  readonly every?: string
  readonly keep?: string
  readonly rate?: string
  readonly exclude?: readonly string[]
  readonly full?: boolean
  readonly archive?: string
  readonly withoutArchive?: boolean
  readonly tier?: readonly string[]
  readonly fromKafka?: boolean
  readonly final?: boolean
  readonly json?: boolean
}

type Settings = ReturnType<typeof parseFlags>

/** The connections that all runs share. */
interface Origin {
  readonly io: ClusterIo
  /** Returns the source for one run. */
  sourceOf(onWarning: (text: string) => void, onStep?: (step: string) => void, archiveOf?: ArchiveOf): ClusterSource
}

interface Run extends Settings, Origin {
  readonly session: Session
  readonly store: Store
  readonly signal: AbortSignal
}

export async function createBackups (session: Session, flags: CreateFlags): Promise<void> {
  const settings = parseFlags(flags)
  const store = await openStore(flags.store, { create: true })
  const stop = new StopSignal()
  const { signal } = stop
  try {
    const origin = await (settings.fromKafka ? kafkaOrigin(session, signal, settings) : ringmqOrigin(session, signal))
    const run = { ...settings, ...origin, session, store, signal }
    if (run.everyMs !== undefined) return await repeat(run, run.everyMs)
    await report(run, await copyOrMakeRoom(run))
  } catch (error) {
    if (stop.code === undefined) throw error
    throw new CliError(
      `stopped; the next backup ${flags.full === true ? 'without --full ' : ''}continues where this one ended`,
      stop.code
    )
  } finally {
    stop.release()
    store.close()
  }
}

function parseFlags (flags: CreateFlags) {
  const { every, keep, rate, exclude = [], full, json, fromKafka = false, final: isFinal = false } = flags
  if (isFinal && !fromKafka) throw usageError('--final needs --from-kafka')
  if (isFinal && every !== undefined) throw usageError('--final cannot be used with --every')
  const { archive, withoutArchive, tier = [] } = flags
  if (tier.length > 0 && !fromKafka) throw usageError('--tier needs --from-kafka')
  if ([archive !== undefined, withoutArchive, fromKafka].filter(Boolean).length > 1) {
    throw usageError('use only one of --archive, --without-archive and --from-kafka')
  }
  const everyMs = every === undefined ? undefined : parseSpan('--every', every)
  if (everyMs !== undefined && (everyMs < 1000 || everyMs > everyMsMax)) reject('--every', every!, '1s to 24d')
  if (keep !== undefined && !/^[1-9]\d*$/.test(keep)) reject('--keep', keep, 'a number of backups, at least 1')
  const bytesPerSecond = rate === undefined ? Infinity : parseByteRate(rate) ?? 0
  if (bytesPerSecond < bytesPerSecondMin) reject('--rate', rate!, 'a size such as 50MB, at least 1KB')
  return {
    everyMs,
    keep: keep === undefined ? undefined : Number(keep),
    bytesPerSecond,
    excluded: excludedTopics(exclude, { fromKafka }),
    tiered: topicsIn(tier),
    archive,
    withoutArchive,
    full,
    json,
    fromKafka,
    isFinal
  }
}

/** Makes backups until a signal arrives. That is the normal end of a service, so it is no failure. */
async function repeat (run: Run, everyMs: number): Promise<void> {
  const { io, signal, session } = run
  while (!signal.aborted) {
    let nextMs = io.clock.monotonicMs() + everyMs
    let backup: CreatedBackup | undefined
    try {
      await report(run, backup = await copyOrMakeRoom(run))
    } catch (error) {
      if (signal.aborted) return
      if (backup === undefined) nextMs = Math.min(nextMs, io.clock.monotonicMs() + retryMs)
      session.logger?.error({ error }, 'backup failed')
      const { text } = describeFailure(error, placeOf(session.config))
      const waitMs = nextMs - io.clock.monotonicMs()
      const when = waitMs < 1 ? 'now' : `in ${spanAsText(waitMs)}`
      warn(`${backup === undefined ? 'the backup failed: ' : ''}${text}; the next one starts ${when}`)
    }
    await io.sleep(Math.max(0, nextMs - io.clock.monotonicMs()), signal)
  }
}

/** Old backups are normally removed after a new one. A full store would then stay full, even with a lower `--keep`. */
async function copyOrMakeRoom (run: Run): Promise<CreatedBackup> {
  const { store, signal, keep } = run
  for (let isFirst = true;; isFirst = false) {
    try {
      return await copy(run)
    } catch (error) {
      if (!(error instanceof StoreFull)) throw error
      const remedy = `enlarge it, or run the backup with ${keep === undefined ? '' : 'a lower '}--keep`
      const failure = new StoreFull(keep === 1 ? error.message : `${error.message}; ${remedy}`, { cause: error })
      if (keep === undefined || !isFirst) throw failure
      warn(`${error.message}; looking for old backups and unused data to remove`)
      const { clusterId, wallMs } = await run.sourceOf(() => {}).describe()
      const pruned = await makeRoom(store, clusterId, keep, wallMs, signal)
      if (pruned === undefined) throw failure
      printPruned(run, pruned)
      if (pruned.removed.length === 0 && pruned.freedBytes === 0) throw failure
    }
  }
}

async function ringmqOrigin ({ cluster }: Session, signal: AbortSignal): Promise<Origin> {
  const { RunningCluster } = await import('../../backup/cluster/running-cluster.ts')
  const io = clusterIo(cluster)
  return {
    io,
    sourceOf: (onWarning, _onStep, archiveOf) =>
      new RunningCluster(io, {
        signal,
        onWarning,
        archiveOf,
        onRepeat: reason => onWarning(`${reason}; trying again`)
      })
  }
}

async function kafkaOrigin ({ cluster, given }: Session, signal: AbortSignal, settings: Settings): Promise<Origin> {
  const [{ KafkaIo }, { Leaders }, { KafkaSource }] = await Promise.all([
    import('../../backup/kafka/kafka-io.ts'),
    import('../../backup/kafka/leaders.ts'),
    import('../../backup/import/kafka-source.ts')
  ])
  const waitMs = given.has('timeoutMs') ? cluster.timeoutMs : undefined
  const leaders = new Leaders(new KafkaIo(cluster, { signal, waitMs, onWait: warn }))
  return {
    io: { ...clusterIo(cluster), recycle: bytes => leaders.buffers.recycle(bytes) },
    sourceOf: (onWarning, onStep) => new KafkaSource(leaders, { ...settings, onWarning, onStep })
  }
}

async function copy (run: Run): Promise<CreatedBackup> {
  const { sourceOf, store, io, signal, excluded, full, bytesPerSecond, archive, withoutArchive } = run
  const archives = new Archives(openStore)
  const archiveOf: ArchiveOf = async url =>
    await (archive === undefined ? archives.recorded(url ?? await noArchive()) : archives.get(archive))
  const bar = await showProgress('{step} {bar} {percentage}% {copied}', 100, { step: 'copying', copied: '' })
  let [copiedBytes, estimatedBytes] = [0, 0]
  // A managed Kafka may not tell its sizes.
  const percentage = (): number => estimatedBytes === 0 ? 0 : Math.min(99, 100 * copiedBytes / estimatedBytes)
  return await createBackup({
    source: sourceOf(
      warn,
      step => bar?.update(percentage(), { step }),
      withoutArchive === true ? undefined : archiveOf
    ),
    store,
    io,
    signal,
    excluded,
    full,
    bytesPerSecond,
    withoutArchive,
    archiveOf,
    onWarning: warn,
    onEstimate: bar && (bytes => {
      estimatedBytes = bytes
    }),
    onCopied: bytes => {
      copiedBytes += bytes
      bar?.update(percentage(), { copied: formatBytes(copiedBytes) })
    }
  }).then(backup => {
    bar?.update(100)
    return backup
  }).finally(() => {
    bar?.stop()
    archives.close()
  })
}

/** Reports a finished backup to the user and to the cluster, and then removes old ones. */
async function report (run: Run, { manifest, note, uploadedBytes, pauseMs, oldObjects }: CreatedBackup): Promise<void> {
  const { session, store, signal, keep, json } = run
  const { id, clusterId, createdMs, isFinal } = manifest
  const { bytes } = note
  const result = { id, clusterId, createdMs, bytes, uploadedBytes, pauseMs, isFinal }
  session.logger?.info(result, 'backup created')
  if (json !== true) printLine(`created backup ${id}: ${formatBytes(bytes)}, ${formatBytes(uploadedBytes)} uploaded`)
  else if (run.everyMs === undefined) printJson(result)
  else console.log(JSON.stringify(result))
  noteArchived(manifest)
  if (isFinal === false) printNote('note: this import is a rehearsal; to switch, stop all clients and add --final')
  if (!run.fromKafka) {
    await new ClusterAdmin(session.cluster).noteBackup(note).catch((error: Error) =>
      warn(`the backup is complete, but the cluster could not record it for its console and alerts: ${error.message}`)
    )
  }
  if (keep === undefined) return
  const pruned = await new Pruning(store, manifest, { signal, oldObjects }).run(keep).catch((error: unknown) => {
    const { text, code } = describeFailure(error)
    const remedy = code === exitCode.damaged ? '; delete that file, which no other backup needs' : ''
    throw new CliError(`backup ${id} is complete, but old backups could not be removed: ${text}${remedy}`, code)
  })
  printPruned(run, pruned)
}

function printPruned ({ json }: Run, { removed, spared, lockedCount, freedBytes, archived }: Pruned): void {
  const print = json === true ? printNote : printLine
  if (removed.length > 0) print(`removed ${plural(removed.length, 'old backup')}`)
  for (const { id, topics } of spared) {
    print(`kept backup ${id}, which is the last ${topics.length === 0 ? 'final import' : `with ${topics.join(', ')}`}`)
  }
  if (lockedCount > 0) print(`kept ${plural(lockedCount, 'old backup')} until the bucket's lock expires`)
  if (freedBytes > 0) print(`removed ${formatBytes(freedBytes)} of unused data`)
  if (archived !== undefined) warn(`unused data stays while an archived backup may need it: ${archived}`)
}
