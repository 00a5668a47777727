/** Implements the `ringmq archive` commands. */
import { Archives } from '../../backup/archives.ts'
import { returnChunks } from '../../backup/returned-chunks.ts'
import { hiddenText } from '../../client/admin/rebalancer.ts'
import { markerFolder } from '../../protocol/domain/archive.ts'
import { EndMarks } from '../../storage/objects/end-marks.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import type { Store } from '../../storage/objects/store.ts'
import type { Session } from '../client-session.ts'
import { CliError, exitCode, notFoundError, usageError } from '../failure.ts'
import { printLine, printNote, printResult, printWarning } from '../terminal/output.ts'
import { plural } from '../terminal/table.ts'
import { checkReplicas, countHidden, tieredTopics } from './replica-checks.ts'

export { replaceStore } from './replace-store.ts'

export interface CheckFlags {
  readonly json?: boolean
  readonly deep?: boolean
  readonly fromBackups?: string
  readonly archive?: string
}

/** A further round follows only if the last one has mended something. */
const roundsMax = 1000

export async function checkArchive (session: Session, flags: CheckFlags, names: readonly string[]): Promise<void> {
  const { fromBackups, archive: archiveUrl } = flags
  if (archiveUrl !== undefined && fromBackups === undefined) throw usageError('--archive needs --from-backups')
  const topics = await tieredTopics(session, names)
  const stores = new Archives(openStore)
  try {
    const backups = fromBackups === undefined ? undefined : await stores.get(fromBackups)
    let found = await checkReplicas(session, topics, flags.deep === true ? 'start-deep' : 'start')
    let { repaired, failures } = found
    const tried = new Set<string>()
    // One replica may have mended what another has reported, and a broker must confirm what comes from a backup.
    for (let round = 0; round < roundsMax && found.losses.length > 0; round++) {
      if (found.repaired === 0) {
        const untried = found.losses.filter(({ folder, name, start }) =>
          tried.size < tried.add(folder + name + start).size
        )
        if (backups === undefined || untried.length === 0) break
        const archive = await markedArchive(stores, archiveUrl, found.archive!)
        repaired += await returnChunks(backups, archive, found.archive!.clusterId, untried)
      }
      found = await checkReplicas(session, topics, 'start')
      repaired += found.repaired
      if (failures.length === 0) failures = found.failures
    }
    const partitions = topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
    const losses = found.losses.map(({ topic, partition, start, end, folder, name, message }) => {
      return { topic, partition, start, end, object: `${found.archive!.clusterId}/${folder}${name}`, message }
    })
    const errors = failures.map(({ text }) => text)
    for (const loss of flags.json === true ? [] : losses) printLine(`${loss.topic}-${loss.partition}: ${loss.message}`)
    for (const text of errors) printNote(text)
    const hiddenPartitions = names.length === 0 ? await countHidden(session) : 0
    const checked = plural(partitions, hiddenPartitions === 0 ? 'tiered partition' : 'visible tiered partition')
    const text = `${checked}: ${plural(repaired, 'object')} stored again, ${losses.length} lost`
    printResult(flags, text, {
      partitions,
      repaired,
      losses,
      errors,
      ...hiddenPartitions !== 0 && { hiddenPartitions }
    })
    if (hiddenPartitions === null) printWarning('cannot tell whether the client may describe all topics')
    else if (hiddenPartitions > 0) printWarning(hiddenText('the check', hiddenPartitions))
    if (losses.length > 0) {
      const remedy = backups === undefined ? 'try --from-backups' : 'the backups lack them too'
      throw new CliError(`the archive has lost messages; ${remedy}`, exitCode.damaged)
    }
    if (failures.length > 0) throw new CliError('the check is incomplete', failures[0]!.code)
  } finally {
    stores.close()
  }
}

export async function resumeRemoval (session: Session, flags: Pick<CheckFlags, 'json' | 'archive'>): Promise<void> {
  const { archive, failures: [failure] } = await checkReplicas(session, [], 'report')
  if (archive === undefined) throw new CliError(failure!.text, failure!.code)
  const stores = new Archives(openStore)
  try {
    const marks = await EndMarks.read(await markedArchive(stores, flags.archive, archive), `${archive.clusterId}/`)
    const folders = marks.suspended
    for (const folder of folders) await marks.accept(folder)
    printResult(flags, `removal resumes for ${plural(folders.length, 'partition')}`, { folders })
  } finally {
    stores.close()
  }
}

/** On this machine, the brokers' path may be an empty mount point. */
async function markedArchive (
  stores: Archives,
  named: string | undefined,
  { store, clusterId }: { readonly store: string, readonly clusterId: string }
): Promise<Store> {
  const archive = await stores.ofBrokers(named, store)
  if ((await Array.fromAsync(archive.list(`${clusterId}/${markerFolder}`))).length > 0) return archive
  throw notFoundError(`${archive.url} is not this cluster's archive; give its place with --archive`)
}
