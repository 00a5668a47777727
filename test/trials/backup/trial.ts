/**
 * Backs up three secured brokers under load and faults, and restores every backup into a new cluster. The checks use
 * only what the clients were told, and never read the backup or the source's files. The source stops before the first
 * restore, so that its load neither slows the restores down nor makes the later backups large.
 *
 * The backups run through the command line and as a user who has only the role `backup`. The first tenth of the backups
 * meet no fault, and no request may fail during them, even in kafkajs with its retries turned off. If an unplanned
 * election coincides with such a failure, the trial reports that and repeats the backup, at most twice in a run. During
 * the later backups, it kills brokers, moves partitions or kills the backup itself.
 *
 * Every backup is then restored into a new cluster of one to four brokers, some of which are killed while they restore.
 * Each client works in numbered steps. The restored cluster must contain all steps that were acknowledged before the
 * backup began, and none that began after it ended. The trial also checks the following:
 *
 * - **transactions:** Each is in all three of its partitions and in its group's offset, or nowhere.
 * - **committed offsets and finished jobs:** The output that was written before them is there.
 * - **compacted topics:** The table equals one that the client had written during the backup, even after tombstones
 *   were purged.
 * - **delayed messages:** Each arrives once or still waits. Those that wait below the log start still have their
 *   bodies.
 * - **jobs, flows and schedules:** A beanstalkd client gets the unfinished jobs, flows finish with their results, and
 *   schedules run on.
 * - **users and ACLs:** All are listed. The newest user can log in, and can use its own topic but not another.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Rig } from '../../system/stream-processors/rig.ts'
import { type Backup, Backups, type Fault } from './backups.ts'
import { flows, parcels } from './jobs.ts'
import { Loop, range, type Workload } from './load.ts'
import { shipments, tenants, transfers } from './messages.ts'
import { Operator, type StoreAccess } from './operator.ts'
import type { Report } from './report.ts'
import { Restores, type Target } from './restores.ts'
import { Site } from './site.ts'
import { tables } from './tables.ts'
import { reminders, renewals, schedules } from './timers.ts'

export interface Plan {
  readonly seed: number
  /** The threads of each source broker. */
  readonly threads: number
  /** The number of backups before the first fault; at least 1. */
  readonly calmBackups: number
  /** The fault of each further backup. */
  readonly faults: readonly Fault[]
  /** The cluster into which each backup is restored. */
  readonly targets: readonly Target[]
  /** A folder by default. */
  readonly store?: StoreAccess | undefined
}

/** A check spends much of its time waiting for elections, schedules and reserved jobs. */
const restoresAtOnce = 3

/** @throws if there are problems; the error names the folder that keeps the data and logs */
export async function runTrial (plan: Plan, report: Report): Promise<void> {
  const size = { seed: plan.seed, kills: 0, workers: 0, isSecured: true, flags: [`--threads=${plan.threads}`] }
  await Rig.run(size, async rig => {
    const store = plan.store ?? { url: join(rig.folder, 'store'), env: {} }
    const workloads = [shipments, transfers, tenants, tables, reminders, renewals, schedules, parcels, flows]
      .flatMap(create => create())
    const backups = (await makeBackups(rig, plan, store, workloads, report)).entries()
    await rig.cluster.close()
    const restores = new Restores(rig, store, workloads, report)
    await Promise.all(
      range(restoresAtOnce).map(async () => {
        for (const [index, backup] of backups) await restores.check(index + 1, backup, plan.targets[index]!)
      })
    )
    assert.ok(report.problems.length === 0, report.problems.slice(0, 10).join('\n'))
  })
}

async function makeBackups (
  rig: Rig,
  { calmBackups, faults }: Plan,
  store: StoreAccess,
  workloads: readonly Workload[],
  report: Report
): Promise<Backup[]> {
  report.print('the source has started')
  await using source = new Site(rig.cluster, rig.security!)
  const operator = await Operator.open(rig, store)
  await Promise.all(workloads.map(async workload => await workload.prepare(source)))
  const loops = workloads.map(({ name, pauseMs, step }) => new Loop(name, pauseMs, async n => await step(source, n)))
  const backups = new Backups(rig, source, operator, loops, report)
  const quick = loops.filter((_, index) => workloads[index]!.pauseMs < 500)
  try {
    await backups.makeCalmly(calmBackups)
    for (const fault of faults) {
      const before = quick.map(({ acknowledged }) => acknowledged)
      await backups.make(fault)
      // A client that is stuck would make all later checks trivial.
      for (const [index, loop] of quick.entries()) await loop.reaches(before[index]! + 1)
    }
  } catch (error) {
    report.fail('the source', error)
  }
  await Promise.all(loops.map(async loop => await loop.stop()))
  for (const denial of await rig.security!.denials()) report.fail('a right is missing', denial)
  return backups.made
}
