/**
 * A release stores everything twice, each time under another prefix of all names, and is restarted in between. The
 * early copy is in snapshots and `.rows` files; the late one is replayed from the logs.
 *
 * Today's brokers first run at the date of the writing, where clients go on with what they had begun, and then two days
 * later, when all that waited is due.
 */
import { globSync } from 'node:fs'
import type { Test } from 'tap'
import { sleep } from '../../support/cluster-client.ts'
import { until } from '../../support/until.ts'
import { setDate } from './shifted-date.ts'
import { type Clients, importPackage, type Installation } from './installation.ts'
import { longSilence, type Threshold, withThresholds } from './thresholds.ts'

export const prefixes = ['early', 'late'] as const
export type Prefix = typeof prefixes[number]

export interface Contents {
  readonly groups: Readonly<Record<string, { readonly state: string }>>
  readonly [part: string]: unknown
}

/** The notes beside a release's folders. */
export interface Holds<Handles> {
  readonly writtenAtMs: number
  /** What the brokers chose while each copy was stored, and what clients need to go on with it. */
  readonly handles: Readonly<Record<Prefix, Handles>>
  /** What the release's own clients saw. */
  readonly contents: Contents
}

type ReadContents<Handles> = (clients: Clients, handles: Holds<Handles>['handles']) => Promise<Contents>

/** One of the two copies, in running brokers. */
export interface Copy<Handles> extends Clients {
  readonly prefix: Prefix
  readonly handles: Handles
}
export type Checks<Handles> = Readonly<Record<string, (t: Test, copy: Copy<Handles>) => Promise<void>>>

export interface Writing<Handles> {
  /** The release's checkout. */
  readonly root: string
  /** They make the release write at once the files that it otherwise writes only for a large log. */
  readonly thresholds: readonly Threshold[]
  /** These thresholds and settings apply to both copies. */
  readonly always?: { readonly thresholds: readonly Threshold[], readonly env: Readonly<Record<string, string>> }
  /** False if the release derives from its election timeout how long a peer may be silent. */
  readonly hasFixedSilence?: boolean
  readonly store: (clients: Clients, prefix: Prefix) => Promise<Handles>
  readonly readContents: ReadContents<Handles>
}

/** Brokers write snapshots and files of aborted transactions in rounds of a second. */
const snapshotsMs = 5000
/** On a busy machine, the usual timeouts cause elections that fail the writing. */
const longTimeouts = { RINGMQ_RAFT_RTT_MILLISECOND: '400', RINGMQ_BROKER_SESSION_TIMEOUT: '60s' }
const twoDaysMs = 2 * 86_400_000

/** Starts the release's brokers and stores both copies. The brokers go on running. */
export async function storeCopies<Handles> (
  t: Test, brokers: Installation, writing: Writing<Handles>
): Promise<Holds<Handles>> {
  const { root, thresholds, always, hasFixedSilence = true, store, readContents } = writing
  const [release, roots] = [await importPackage(root), brokers.cluster.nodes.map(() => root)]
  const common = [...hasFixedSilence ? [longSilence] : [], ...always?.thresholds ?? []]
  const storeCopy = async (prefix: Prefix, thresholds: readonly Threshold[], env = {}): Promise<Handles> => {
    env = { ...env, ...always?.env, ...longTimeouts, ...withThresholds([...common, ...thresholds]) }
    await brokers.start({ roots, env })
    await using clients = await brokers.connect(release)
    return await store(clients, prefix)
  }
  const early = await storeCopy('early', thresholds, { RINGMQ_RAFT_SNAPSHOT_ENTRIES: '5' })
  await sleep(snapshotsMs)
  await brokers.stop()
  for (const ending of ['rows', 'aborted']) t.ok(globSync(`**/*.${ending}`, { cwd: brokers.folder }).length > 0, ending)

  const handles = { early, late: await storeCopy('late', []) }
  await using clients = await brokers.connect(release)
  const contents = await readContents(clients, handles)
  return { writtenAtMs: Date.now(), handles, contents }
}

export interface Reading<Handles> {
  readonly holds: Holds<Handles>
  readonly readContents: ReadContents<Handles>
  /** Runs before the checks, while the brokers hold only what the release stored. */
  readonly first?: (t: Test, clients: Clients) => Promise<void>
  readonly atOnce: Checks<Handles>
  /** Without these, the brokers do not start a second time. */
  readonly twoDaysLater?: Checks<Handles>
  /** Further settings of the brokers. */
  readonly env?: Readonly<Record<string, string>>
}

/** A restore into one broker changes the number of replicas, empties the groups and ends the transactions. */
export function lasting (contents: Contents): unknown {
  const changing = ['replicas', 'members', 'assignor', 'transactions', 'committed']
  return JSON.parse(JSON.stringify(contents, function (key, value) {
    return changing.includes(key) || (key === 'state' && 'members' in this) ? undefined : value
  }))
}

/** The checks use different topics and groups, so they run at the same time. */
export function runChecks<Handles> (t: Test, checks: Checks<Handles>, copies: ReadonlyArray<Copy<Handles>>): void {
  t.jobs = copies.length * Object.keys(checks).length
  for (const copy of copies) {
    for (const [name, run] of Object.entries(checks)) t.test(`${copy.prefix}: ${name}`, async t => await run(t, copy))
  }
}

/** Runs brokers whose folders hold both copies, at both dates. */
export async function checkCopies<Handles> (
  t: Test, brokers: Installation, { holds, readContents, first, atOnce, twoDaysLater, env }: Reading<Handles>
): Promise<void> {
  const start = async (t: Test, ageMs: number): Promise<Clients> => {
    // With the usual timeout, a busy machine spends most of the test in elections.
    const settings = { RINGMQ_RAFT_ELECTION_RTT: '30', RINGMQ_LOG_CLOCK_JUMP_WAIT: '0' }
    await brokers.start({ env: { ...setDate(holds.writtenAtMs + ageMs), ...settings, ...env } })
    const clients = await brokers.connect()
    t.teardown(clients[Symbol.asyncDispose])
    return clients
  }
  const check = (t: Test, checks: Checks<Handles>, clients: Clients): void =>
    runChecks(t, checks, prefixes.map(prefix => ({ ...clients, prefix, handles: holds.handles[prefix] })))

  await t.test('a minute later', async t => {
    const clients = await start(t, 60_000)
    let contents = holds.contents
    // As in Kafka, the list of groups leaves out those whose partition is between two leaders. A KIP-848 group
    // is in another state until its new coordinator has computed the assignment.
    await until(async () => {
      contents = await readContents(clients, holds.handles)
      return Object.entries(holds.contents.groups).every(([name, { state }]) => contents.groups[name]?.state === state)
    }, 'all groups are listed in their stored states').catch((error: unknown) => {
      throw brokers.cluster.withLogs(error)
    })
    t.strictSame(contents, holds.contents, 'all is as the release saw it')
    await first?.(t, clients)
    check(t, atOnce, clients)
  })
  await brokers.stop()
  if (twoDaysLater === undefined) return
  await t.test('two days later', async t => check(t, twoDaysLater, await start(t, twoDaysMs + 60_000)))
}
