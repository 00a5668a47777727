/**
 * Chooses a copy of each log, and fills its holes from all others in the store. See docs/internals/backup.md.
 *
 * Manifests are read one at a time, and only while something is missing. Each damaged log remembers a few other copies
 * for its proofs. Memory therefore grows with the size of one manifest, and not with the number of backups or their
 * data.
 *
 * An older backup is considered only for a log that has no good copy, because one of an undone history may have the
 * highest term.
 */
import { BackupError, ifArchived, ifDamaged } from '../../storage/objects/backup-error.ts'
import type { LogEnd, Range } from '../../storage/objects/batches.ts'
import { isOnlySpare, type ListedBackup, readManifest } from '../catalog.ts'
import { forEach } from '../../base/overlap.ts'
import { copyTuning } from '../copy/tuning.ts'
import { type Loss, metadataLog } from '../losses.ts'
import type { Manifest, PartitionName } from '../manifest.ts'
import type { Store } from '../../storage/objects/store.ts'
import type { CheckedReader } from './checked-reader.ts'
import { heldByBackup, type Holdings, keyOf, without } from './holdings.ts'
import { LogAssembly } from './log-assembly.ts'
import { findContradiction } from './mixed-histories.ts'

export interface Sources {
  readonly reader: CheckedReader
  /** The sources whose copies may be chosen. Of equal copies, the first wins. */
  readonly choices: readonly Holdings[]
  /** All survivors and backups of the cluster, newest first. */
  readonly survivors: readonly Holdings[]
  readonly backups: readonly ListedBackup[]
  /** The backup that is being repaired. Only its snapshots may be replaced, and only by older ones. */
  readonly repaired?: Manifest
  /** The archive of tiered topics, if a salvage was given one. */
  readonly archive?: { readonly store: Store, readonly url: string } | undefined
  readonly warn: (text: string) => void
}

export interface WantedLog extends PartitionName {
  /** Whether this is a coordinator or the metadata, which have nothing but a snapshot. */
  readonly isSnapshot: boolean
}

export interface AssembledLog extends WantedLog {
  /** The copies that were considered, beginning with the one that would win if all were intact. */
  readonly candidates: LogAssembly[]
  /** Undefined if nothing is left. */
  winner?: LogAssembly | undefined
}

export async function assemble (sources: Sources, wanted: readonly WantedLog[]): Promise<AssembledLog[]> {
  const logs = wanted.map((log): AssembledLog => ({ ...log, candidates: [] }))
  await forEach(logs, copyTuning.chunksMax, async log => await openCandidates(sources, log))
  await fill(sources, logs.flatMap(({ candidates }) => candidates))
  await fill(sources, await addSubstitutes(sources, logs))
  for (const log of logs) log.winner = await chooseWinner(log)
  return logs
}

/** Opens the copies of a log, best first. Once one is whole, the others matter only for the losses that they list. */
async function openCandidates ({ reader, choices }: Sources, log: AssembledLog): Promise<void> {
  for (const held of ranked(choices.flatMap(holdings => holdings.get(keyOf(log)) ?? []))) {
    if (log.candidates.at(-1)?.isWhole !== true || held.losses?.length) {
      log.candidates.push(await LogAssembly.open(reader, held))
    }
  }
}

/** Adds candidates from older backups to the logs that have no good one, and returns those that it has added. */
async function addSubstitutes (sources: Sources, logs: readonly AssembledLog[]): Promise<LogAssembly[]> {
  const { reader, choices, backups, repaired } = sources
  const lacking = new Set(logs.filter(log => (log.isSnapshot || repaired === undefined) && !isSupplied(log)))
  const substitutes: LogAssembly[] = []
  for (const backup of backups.filter(({ id }) => repaired === undefined || id < repaired.id)) {
    if (lacking.size === 0) break
    const holdings = await holdingsOf(sources, backup)
    let contradiction: Promise<string | undefined> | undefined
    await forEach([...lacking].filter(log => holdings.has(keyOf(log))), copyTuning.chunksMax, async log => {
      const substitute = await LogAssembly.open(reader, holdings.get(keyOf(log))!)
      if (!isUsable(log, substitute)) return
      // The coordinators of another history would skip messages, and give transactions the outcomes of others.
      const isCoordinator = log.isSnapshot && log.topic !== metadataLog.topic
      if (isCoordinator && await (contradiction ??= findContradiction(reader, choices, holdings)) !== undefined) {
        return await warnOnce(
          sources,
          `the coordinators of backup ${backup.id} are not used: it contradicts ${await contradiction}`
        )
      }
      if (!substitute.isRemnant) lacking.delete(log)
      else if (log.candidates.some(candidate => isUsable(log, candidate))) return
      log.candidates.push(substitute)
      substitutes.push(substitute)
    })
  }
  return substitutes
}

async function chooseWinner (log: AssembledLog): Promise<LogAssembly | undefined> {
  const usable = await Array.fromAsync(
    log.candidates.filter(candidate => isUsable(log, candidate)),
    async candidate => ({
      candidate,
      copy: { end: candidate.chosen.copy.end, lastTerm: await candidate.lastTerm() },
      lost: candidate.holes
    })
  )
  const [best, ...others] = ranked(usable)
  // What only a backup has can still be replayed from it, whereas a survivor's later messages would be gone.
  const later = best?.candidate.chosen.source.kind !== 'backup'
    ? undefined
    : others.find(({ candidate: { chosen }, copy, lost }) =>
      chosen.source.kind === 'survivor' && copy.lastTerm === best.copy.lastTerm &&
      without({ start: best.copy.end, end: chosen.copy.visibleEnd }, lost).length > 0
    )
  // A partition without any batch still keeps its bounds, so that its offsets are not used again.
  return (later ?? best)?.candidate ?? log.candidates.find(({ state }) => !log.isSnapshot || state !== undefined)
}

/**
 * Lists the logs from a backup with another history. They are kept, because either side may be the undone one.
 * @param forgotten  the backups of which the cluster should have had a note
 */
export async function mixedHistories (
  sources: Sources,
  logs: readonly AssembledLog[],
  forgotten: readonly ListedBackup[] = []
): Promise<Loss[]> {
  const bySource = Map.groupBy(logs, ({ winner }) => winner?.chosen.source.name)
  const losses: Loss[] = []
  for (const backup of sources.backups.filter(({ id }) => bySource.has(id))) {
    const contradiction = await findContradiction(sources.reader, sources.choices, await holdingsOf(sources, backup))
    if (contradiction === undefined && !forgotten.includes(backup)) continue
    const reason = contradiction === undefined
      ? `the cluster had no note of backup ${backup.id}; this matters only if older data folders were put back after ` +
        'that backup, and otherwise the note was merely lost'
      : `backup ${backup.id} contradicts ${contradiction}`
    const text = `it may hold writes that a rollback has undone, because ${reason}`
    for (const { topic, partition } of bySource.get(backup.id)!) losses.push({ kind: 'newest', topic, partition, text })
  }
  return losses
}

/**
 * Sorts the copies of a log as Raft would elect them: by the highest last term, and then the highest end. Lost offsets
 * are subtracted from the end. Of equal copies, one without holes comes first.
 */
export function ranked<Log extends { readonly copy: LogEnd, readonly lost?: readonly Range[] }> (
  logs: readonly Log[]
): Log[] {
  const reach = ({ copy, lost = [] }: Log): number =>
    lost.reduce<number>((left, { start, end }) => start < copy.end ? left - (end - start) : left, copy.end)
  return logs.toSorted((a, b) => b.copy.lastTerm - a.copy.lastTerm || reach(b) - reach(a) || a.copy.end - b.copy.end)
}

function isUsable ({ isSnapshot }: WantedLog, { state, isVoid, chosen: { copy, losses = [] } }: LogAssembly): boolean {
  return (isSnapshot ? state !== undefined : !isVoid) && (copy.end > 0 || losses.length === 0)
}

/** A survivor's coordinator ends at its first damage, so it may be older than any backup's. */
function isSupplied (log: AssembledLog): boolean {
  const isCutShort = ({ chosen, losses }: LogAssembly): boolean =>
    log.isSnapshot && chosen.source.kind === 'survivor' && losses.length > 0
  return log.candidates.some(candidate => isUsable(log, candidate) && !candidate.isRemnant && !isCutShort(candidate))
}

/** A proof may lead through a copy that comes later, so after a refusal the sources are read in the other direction. */
async function fill (sources: Sources, logs: readonly LogAssembly[]): Promise<void> {
  const newestFirst = [...sources.survivors, ...sources.backups]
  const failures = new Map<LogAssembly, unknown>()
  for (const pass of [newestFirst, newestFirst.toReversed()]) {
    const refusing = new Set<LogAssembly>()
    for (const source of pass) {
      logs = logs.filter(({ isWhole }) => !isWhole)
      if (logs.length === 0) break
      let reading: Promise<Holdings> | undefined
      await forEach(logs, copyTuning.chunksMax, async log => {
        try {
          const holdings = 'id' in source ? await (reading ??= holdingsOf(sources, source)) : source
          const other = holdings.get(keyOf(log.chosen.copy))
          if (other !== undefined && !await log.fillFrom(other)) refusing.add(log)
        } catch (error) {
          if (!(error instanceof BackupError) || error.problem === 'unreachable') throw error
          failures.set(log, error)
        }
      })
    }
    logs = [...refusing]
  }
  // What the store cannot deliver now may still exist, so it must not become a loss.
  for (const [{ isWhole }, error] of failures) if (!isWhole) throw error
}

export async function holdingsOf (sources: Sources, backup: ListedBackup): Promise<Holdings> {
  const manifest = await intactManifest(sources, backup).catch(
    ifArchived(({ message }) =>
      warnOnce(sources, `backup ${backup.id} may have what is listed as lost, but is not used: ${message}`)
    )
  )
  return manifest === undefined ? new Map() : heldByBackup(manifest)
}

export async function intactManifest (
  { reader, warn }: Pick<Sources, 'reader' | 'warn'>,
  backup: ListedBackup
): Promise<Manifest | undefined> {
  const { id, name } = backup
  let warning = isOnlySpare(backup)
    ? `the manifest of backup ${id} is missing, so its spare copy ${reader.store.url}/${name} is used`
    : undefined
  const note = (text: string): undefined => {
    warning = text
  }
  const manifest = await readManifest(reader.store, backup, note)
    .catch(ifDamaged(({ message }) => note(`backup ${id} is not used: ${message}`)))
  if (warning !== undefined) await warnOnce({ reader, warn }, warning)
  return manifest
}

async function warnOnce ({ reader, warn }: Pick<Sources, 'reader' | 'warn'>, text: string): Promise<undefined> {
  await reader.once(text, async () => warn(text))
}
