/** Implements `group list`, `describe`, `reset-offsets` and `delete`. */
import { systemClock } from '../../base/clock.ts'
import { suggestion } from '../../base/text/nearest.ts'
import { BrokerError } from '../../client/errors/broker-error.ts'
import { retrying } from '../../client/deadlines.ts'
import { byPartition, type Group, GroupAdmin, type GroupOffset, memberErrors } from '../../client/admin/group-admin.ts'
import { positionsOf, readLag } from '../../client/admin/group-lag.ts'
import { readRetries } from '../../client/admin/group-retries.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { CliError, exitCode, noSuchPartition, notFoundError, usageError } from '../failure.ts'
import { reject } from '../terminal/times.ts'
import { changesAsText, expiryNotes, groupAsJson, groupAsText, groupsAsJson, groupsAsText } from './group-view.ts'
import {
  defaultTopics,
  planReset,
  type ResetPartition,
  resetPartitionsOf,
  type Target
} from '../../client/admin/offset-reset.ts'
import { parseTarget, parseTopic, type TargetFlags, type TopicChoice } from './offset-reset.ts'
import { printJson, printLine, printNote, printResult } from '../terminal/output.ts'
import { plural } from '../terminal/table.ts'
import { commandLine, shellWord } from '../command-line.ts'
import { confirm } from '../terminal/confirm.ts'

export interface GroupFlags extends Omit<ClientFlags, 'topic'>, TargetFlags {
  readonly group?: readonly string[]
  readonly topic?: readonly string[]
  readonly allTopics?: boolean
  readonly state?: readonly string[]
  readonly exactAges?: boolean
  readonly share?: boolean
  readonly dryRun?: boolean
  readonly execute?: boolean
}

/** The group states of both the classic and the consumer protocol. */
const states = ['Empty', 'Stable', 'PreparingRebalance', 'CompletingRebalance', 'Assigning', 'Reconciling', 'Dead']

export async function listGroups ({ config, cluster }: Session, { state = [], json }: GroupFlags): Promise<void> {
  const wanted = state.flatMap(text => text.split(',')).map(text => text.trim().toLowerCase())
  const wrong = wanted.find(text => !states.some(known => known.toLowerCase() === text))
  if (wrong !== undefined) reject('--state', wrong, states.join(', '))
  const groups = (await new GroupAdmin(cluster).list()).filter(({ state }) =>
    wanted.length === 0 || wanted.includes(state.toLowerCase())
  )
  if (json === true) return printJson(groupsAsJson(groups))
  if (groups.length > 0) return console.log(groupsAsText(groups))
  printLine(
    wanted.length > 0
      ? `no group is in this state; see all: ${commandLine('group list', config)}`
      : `no groups ${cluster.isSecured ? 'that this client may see' : 'yet'}; a group begins with its first consumer`
  )
}

export async function describeGroups (
  session: Session,
  { group: names = [], json, exactAges = json }: GroupFlags
): Promise<void> {
  if (names.length === 0 || names.includes('')) {
    throw usageError('no group named; write one or more names after the command')
  }
  const admin = new GroupAdmin(session.cluster)
  const shown = []
  for (const name of new Set(names)) {
    const group = await findGroup(session, admin, name)
    const offsets = await admin.offsets(name, group.type)
    const lag = await readLag(session.cluster, positionsOf(group, offsets), systemClock.wallMs(), exactAges)
    if (lag.hidden.length > 0) {
      printNote(`note: the lag of ${name} leaves out ${lag.hidden.join(', ')}, which the client may not describe`)
    }
    if (lag.partitions.some(({ isAgeEstimated }) => isAgeEstimated)) {
      printNote(`note: ${name} has archived messages to read, which may be older than shown; see --exact-ages`)
    }
    const expiries = group.type === 'share' ? [] : await admin.expiries(name)
    shown.push({ group, lag, expiries, retries: await readRetries(session.cluster, group, offsets) })
  }
  if (json === true) {
    return printJson(shown.map(({ group, lag, retries, expiries }) => groupAsJson(group, lag, retries, expiries)))
  }
  console.log(shown.map(({ group, lag, retries }) => groupAsText(group, lag, retries)).join('\n\n'))
  for (const { group: { id, type, members = [] }, lag, expiries } of shown) {
    for (const note of expiryNotes(id, expiries)) printNote(note)
    if (type !== 'share' || members.length === 0 || !lag.partitions.some(({ lag }) => (lag ?? 0) > 0)) continue
    printNote(
      `see which keys hold up messages: ${commandLine(`group keys ${shellWord(id, '--group')}`, session.config)}`
    )
  }
}

export async function resetOffsets (session: Session, flags: GroupFlags): Promise<void> {
  const { cluster } = session
  const name = oneGroup(flags)
  const target = parseTarget(flags, systemClock.wallMs())
  const choices = flags.topic?.map(parseTopic)
  if ((choices === undefined) === (flags.allTopics !== true)) {
    throw usageError('specify either --topic TOPIC or --all-topics')
  }
  const execute = flags.execute === true
  if (execute && flags.dryRun === true) throw usageError('--dry-run and --execute exclude each other')

  const admin = new GroupAdmin(cluster)
  const group = await admin.find(name)
  if (group === undefined && choices === undefined) await findGroup(session, admin, name)
  if (group !== undefined) requireNoMembers(session, group, 'set offsets')
  const type = group?.type ?? (flags.share === true ? 'share' : 'classic')
  if (flags.share === true && type !== 'share') throw notShared(name)
  const committed = await admin.offsets(name, group?.type)
  const partitions = await retrying(
    cluster.timeoutMs,
    () =>
      partitionsToReset(
        session,
        choices ?? allTopics(name, committed, target),
        committed,
        target,
        choices === undefined
      ),
    error => error instanceof BrokerError && error.canRetry
  )
  if (partitions.length === 0) {
    throw notFoundError(`group ${name} has no committed offsets; name a topic with --topic TOPIC`)
  }
  const changes = partitions.map(partition => planReset(target, partition)).sort(byPartition)
  const offsets = changes.flatMap(({ topic, partition, after }) =>
    after === null ? [] : [{ topic, partition, offset: after }]
  )

  if (execute && offsets.length > 0) {
    await withoutMembers(session, name, 'set offsets', () => admin.commit(name, offsets, type))
  }
  if (flags.json === true) printJson({ group: name, executed: execute, changes })
  else console.log(changesAsText(changes))
  if (group === undefined && offsets.length > 0) {
    printNote(`note: there ${execute ? 'was' : 'is'} no group ${name} yet; it begins with these offsets`)
  }
  if (group?.type === 'share') printNote('note: the group gets all messages from these offsets on, even finished ones')
  printResult(
    flags,
    execute
      ? `set ${plural(offsets.length, 'offset')} of group ${name}`
      : 'nothing was changed; run the command again with --execute to set these offsets'
  )
}

/** @param skipsGone  whether partitions that no longer exist are skipped instead of causing an error */
async function partitionsToReset (
  { cluster, config }: Session,
  choices: readonly TopicChoice[],
  committed: readonly GroupOffset[],
  target: Target,
  skipsGone: boolean
): Promise<ResetPartition[]> {
  const topics = new Map(
    (await cluster.existingTopics([...new Set(choices.map(({ topic }) => topic))])).map(topic => [topic.name, topic])
  )
  const found = await Promise.all(choices.map(async ({ topic: name, partitions }) => {
    const topic = topics.get(name)
    if (topic === undefined) {
      if (skipsGone) return []
      throw notFoundError(`there is no topic ${name}; list the topics: ${commandLine('topic list', config)}`)
    }
    const missing = partitions?.find(index => topic.partitions[index] === undefined)
    if (missing !== undefined && !skipsGone) throw noSuchPartition(name, missing, topic.partitions.length)
    const plan = async (info: typeof topic) => await resetPartitionsOf(cluster, info, partitions, committed, target)
    // A broker asks for a retry while it downloads the archived messages of that time.
    return await (target.kind === 'time' ? cluster.askLeaders(name, plan) : plan(topic))
  }))
  return [...new Map(found.flat().map(one => [`${one.topic}/${one.partition}`, one])).values()]
}

function allTopics (group: string, offsets: readonly GroupOffset[], target: Target): TopicChoice[] {
  const byTopic = Map.groupBy(offsets, ({ topic }) => topic)
  return defaultTopics(group, [...byTopic.keys()], target)
    .map(topic => ({ topic, partitions: byTopic.get(topic)!.map(({ partition }) => partition) }))
}

export async function deleteGroup (session: Session, flags: GroupFlags): Promise<void> {
  const name = oneGroup(flags)
  const choices = flags.topic?.map(parseTopic)
  const admin = new GroupAdmin(session.cluster)
  const group = await findGroup(session, admin, name)
  const scope = flags.topic?.join(' and ') ?? 'all its topics'
  await confirm(session, flags, `make group ${name} forget which messages of ${scope} it has yet to read`)
  if (choices !== undefined) return printResult(flags, await deleteOffsets(session, admin, group, choices))
  requireNoMembers(session, group, 'delete it')
  await withoutMembers(session, name, 'delete it', () => admin.delete(name))
  printResult(flags, `deleted group ${name}`)
}

/** Deletes committed offsets and returns a summary. It fails if a member of the group subscribes to the topics. */
async function deleteOffsets (
  session: Session,
  admin: GroupAdmin,
  group: Group,
  choices: readonly TopicChoice[]
): Promise<string> {
  const { id: name, type } = group
  if (type === 'share') {
    if (choices.some(({ partitions }) => partitions !== undefined)) {
      throw usageError("a share group's offsets can be deleted only for a whole topic")
    }
    requireNoMembers(session, group, 'delete offsets')
  }
  const offsets = (await admin.offsets(name, type)).filter(({ topic, partition }) =>
    choices.some(choice => choice.topic === topic && choice.partitions?.includes(partition) !== false)
  )
  const topics = choices.map(({ topic }) => topic).join(', ')
  if (offsets.length === 0) {
    throw notFoundError(
      `group ${name} has no committed offsets of ${topics}; see ${
        commandLine(`group describe ${shellWord(name, '--group')}`, session.config)
      }`
    )
  }
  try {
    await admin.deleteOffsets(name, offsets, type)
  } catch (error) {
    const code = error instanceof BrokerError ? error.code : ''
    if (code === 'GROUP_SUBSCRIBED_TO_TOPIC') {
      throw new CliError(
        `members of group ${name} read ${topics}; ${stopFirst(session, name, 'delete these offsets')}`,
        exitCode.rejected
      )
    }
    if (code === 'UNKNOWN_TOPIC_OR_PARTITION') {
      throw notFoundError(
        `${topics}: deleted, at least in part; brokers drop the offsets of deleted topics by themselves`
      )
    }
    throw error
  }
  return `deleted ${plural(offsets.length, 'committed offset')} of group ${name}`
}

export const notShared = (name: string): CliError =>
  new CliError(`group ${name} is a consumer group, not a share group`, exitCode.rejected)

export function oneGroup ({ group = [] }: GroupFlags): string {
  if (group.length !== 1 || group[0] === '') {
    throw usageError(`${group.length > 1 ? 'more than one group' : 'no group'} named; write one name after the command`)
  }
  return group[0]!
}

export async function findGroup ({ config }: Session, admin: GroupAdmin, name: string): Promise<Group> {
  const group = await admin.find(name)
  if (group !== undefined) return group
  const others = (await admin.list()).map(({ id }) => id)
  throw notFoundError(`there is no group ${name}${suggestion(name, others)}; see ${commandLine('group list', config)}`)
}

function requireNoMembers (session: Session, { id, state, members }: Group, purpose: string): void {
  if (state === 'Empty') return
  const clients = [...new Set(members?.map(({ clientId, host }) => `${clientId} on ${host}`))]
  const listed = clients.length === 0 ? '' : ` (${clients.slice(0, 3).join(', ')}${clients.length > 3 ? ', …' : ''})`
  throw new CliError(
    `group ${id} has ${members === undefined ? 'members' : plural(members.length, 'member')}${listed}; ${
      stopFirst(session, id, purpose)
    }`,
    exitCode.rejected
  )
}

const stopFirst = ({ config }: Session, name: string, purpose: string): string =>
  `stop its consumers first to ${purpose} (a killed consumer is a member until its session expires); see ${
    commandLine(`group describe ${shellWord(name, '--group')}`, config)
  }`

/** Runs an operation that requires an empty group, and explains the error if a member has joined in the meantime. */
async function withoutMembers (
  session: Session,
  name: string,
  purpose: string,
  act: () => Promise<unknown>
): Promise<void> {
  try {
    await act()
  } catch (error) {
    if (!(error instanceof BrokerError) || !memberErrors.includes(error.code)) throw error
    throw new CliError(
      `a consumer has joined group ${name} meanwhile; ${stopFirst(session, name, purpose)}`,
      exitCode.rejected
    )
  }
}
