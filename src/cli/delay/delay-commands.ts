/** Implements `delay send`, `query`, `cancel`, `release`, `reschedule`, `list`, `stats` and `why`. */
import { systemClock } from '../../base/clock.ts'
import { isLongPast } from '../../base/text/moment.ts'
import { messagePriorityMax } from '../../protocol/domain/conditions.ts'
import { delayLevels } from '../../protocol/domain/delay-levels.ts'
import { splitContent } from '../../client/delayed/delayed-content.ts'
import { conditionsProblem, type DelayConditions } from '../../client/delayed/delay-conditions.ts'
import { partitionTotals, type PartitionTotals } from '../../client/delayed/delayed-list.ts'
import type { DelayedMessage, NamedDelay } from '../../client/delayed/delayed-message.ts'
import { type DelayLevel, DelayedProducer } from '../../client/delayed/delayed-producer.ts'
import { LazyParts } from '../../client/producer/lazy-parts.ts'
import { parseMessageId } from '../../client/delayed/message-id.ts'
import { clientOn } from '../../client/open-client.ts'
import type { TopicRouter } from '../../client/cluster/topic-router.ts'
import { type ClientFlags, requireTopic, type Session } from '../client-session.ts'
import { timelineOf } from '../../client/delayed/delayed-timeline.ts'
import { contentErrorText, messageAsText, messagesAsText, partitionsAsText, topicsAsText } from './delay-view.ts'
import { allChanges } from './all-changes.ts'
import { CliError, exitCode, usageError } from '../failure.ts'
import { groupHeaders, parseHeader } from '../terminal/headers.ts'
import { contentAsJson, contentAsText, printJson, printLine, printNote } from '../terminal/output.ts'
import { plural } from '../terminal/table.ts'
import { parseMoment, parseSpan, reject } from '../terminal/times.ts'
import { commandLine, shellWord } from '../command-line.ts'

export interface DelayFlags extends ClientFlags {
  readonly delayName?: readonly string[]
  readonly header?: readonly string[]
  readonly delay?: string
  readonly at?: string
  readonly level?: string
  readonly replace?: boolean
  readonly hold?: string
  readonly cancel?: string
  readonly release?: string
  readonly priority?: string
  readonly from?: string
  readonly until?: string
}

interface Opened {
  readonly producer: DelayedProducer
  readonly router: TopicRouter
}

const defaultCount = 100

/** Creates the producer. It contacts the cluster first, so that an unreachable one fails without long retries. */
async function open ({ cluster }: Session): Promise<Opened> {
  await cluster.brokers()
  const { delayed, router } = clientOn(cluster)
  return { producer: new DelayedProducer(new LazyParts(async () => delayed)), router }
}

export async function sendDelayed (session: Session, flags: DelayFlags): Promise<void> {
  const topic = requireTopic(session.config)
  const { at, level, delayName: names = [], message: value, key, json } = flags
  const needsNoTime = (flags.hold ?? flags.cancel ?? flags.release) !== undefined && (at ?? level) === undefined
  const after = flags.delay ?? (needsNoTime ? '0s' : undefined)
  if (value === undefined) throw usageError('no text given; write it after the topic')
  if (names.length > 1) throw usageError('a message can have only one name; use --delay-name once')
  if ([after, at, level].filter(given => given !== undefined).length !== 1) {
    throw usageError('specify the delivery time with either --delay DURATION or --at TIME')
  }
  const number = level === undefined
    ? undefined
    : delayLevels.findIndex((name, index) => level === name || level === String(index + 1)) + 1
  if (number === 0) reject('--level', level!, `1 to 18, or one of ${delayLevels.join(', ')}`)
  const atMs = at === undefined ? undefined : parseMoment('--at', at)
  const afterMs = after === undefined ? undefined : parseDelay(after)
  const partition = flags.partition === undefined || session.config.partition < 0 ? undefined : session.config.partition
  const message = { topic, partition, value, key, headers: groupHeaders((flags.header ?? []).map(parseHeader)) }
  const options = conditionsOf(flags)

  const { producer } = await open(session)
  const isNew = (await session.cluster.existingTopics([topic])).length === 0
  const { id, matched } = atMs !== undefined
    ? await producer.produceDelayedAt(message, atMs, options)
    : afterMs !== undefined
    ? await producer.produceDelayedAfter(message, afterMs, options)
    : await producer.produceDelayed(message, number as DelayLevel, options)
  // Without this note, a misspelt topic name would go unnoticed until the message is due.
  if (isNew) printNote(`there was no topic ${topic}: the broker created it`)
  const target = flags.cancel ?? flags.release
  if (matched === false && target !== undefined) {
    printNote(`no message with the name ${target} waits`)
  }
  show([{ ...await producer.query(id, { content: false }), ...matched !== undefined && { matched } }], json)
}

function conditionsOf (flags: DelayFlags): DelayConditions {
  const { replace, hold, cancel, release, priority } = flags
  if (priority !== undefined && !(/^\d+$/.test(priority) && Number(priority) <= messagePriorityMax)) {
    reject('--priority', priority, `a whole number from 0 to ${messagePriorityMax}`)
  }
  const conditions = {
    delayName: flags.delayName?.[0],
    replace,
    hold: hold === undefined ? undefined : parseDelay(hold, '--hold'),
    cancel,
    release,
    priority: priority === undefined ? undefined : Number(priority)
  }
  const problem = conditionsProblem(conditions, flags.at !== undefined)
  if (problem === undefined) return conditions
  throw usageError(problem.message.replace('delayName', '--delay-name'))
}

/** Parses a delay. It rejects only one too large to be sent, because the broker enforces the topic's maximum. */
function parseDelay (text: string, flag = '--delay'): number {
  const ms = parseSpan(flag, text)
  return Number.isSafeInteger(ms) ? ms : reject(flag, text, 'a duration up to the topic setting ringmq.delay.max')
}

export async function queryDelayed (session: Session, flags: DelayFlags, ids: readonly string[]): Promise<void> {
  const names = namesOf(session, flags, ids)
  const { producer } = await open(session)
  show(await Promise.all(names.map(async name => await producer.queryNamed(name))), flags.json)
}

export async function cancelDelayed (session: Session, flags: DelayFlags, ids: readonly string[]): Promise<void> {
  const names = namesOf(session, flags, ids)
  const { producer } = await open(session)
  await showChanged(names.map(name => producer.cancelNamed(name)), 'cancelled', flags.json)
}

export async function releaseDelayed (session: Session, flags: DelayFlags, ids: readonly string[]): Promise<void> {
  const names = namesOf(session, flags, ids)
  const { producer } = await open(session)
  await showChanged(names.map(name => producer.releaseNamed(name)), 'released', flags.json)
}

export async function rescheduleDelayed (session: Session, flags: DelayFlags, ids: readonly string[]): Promise<void> {
  const names = namesOf(session, flags, ids)
  const { at, delay: after } = flags
  if ((at === undefined) === (after === undefined)) {
    throw usageError('specify the delivery time with either --delay DURATION or --at TIME')
  }
  const atMs = at === undefined
    ? Math.round(systemClock.wallMs() + parseDelay(after!))
    : parseMoment('--at', at)
  if (isLongPast(atMs, systemClock.wallMs())) {
    throw usageError(`--at: ${at} is in the past; choose a later time, or --delay 0s to deliver the message now`)
  }
  const { producer } = await open(session)
  await showChanged(names.map(name => producer.rescheduleNamed(name, atMs)), 'rescheduled', flags.json)
}

export async function listDelayed (session: Session, flags: DelayFlags): Promise<void> {
  const topic = requireTopic(session.config)
  const from = flags.from === undefined ? undefined : parseMoment('--from', flags.from)
  const until = flags.until === undefined ? undefined : parseMoment('--until', flags.until)
  const count = session.config.count < 0 ? defaultCount : session.config.count
  const { producer } = await open(session)
  const found: DelayedMessage[] = []
  let isMore = false
  for await (const message of producer.list({ topic, from, until })) {
    isMore = found.length === count
    if (isMore) break
    found.push(message)
  }
  if (flags.json === true) printJson(found)
  else if (found.length === 0 && !isMore) {
    printLine(`no message of ${topic} waits${from === undefined && until === undefined ? '' : ' for that time'}`)
  } else console.log(messagesAsText(found, systemClock.wallMs()))
  if (isMore) {
    printNote(
      `there are more; see them with --count N, or the totals with: ${
        commandLine(`delay stats ${shellWord(topic, '--topic')}`, session.config)
      }`
    )
  }
}

export async function countDelayed (session: Session, { json }: DelayFlags): Promise<void> {
  const { router } = await open(session)
  const nowMs = systemClock.wallMs()
  const { topic: name } = session.config
  if (name !== '') {
    const partitions = await partitionTotals(router, await router.find(name, false))
    if (json === true) printJson({ topic: name, partitions })
    else console.log(partitionsAsText(partitions, nowMs))
    return
  }
  const totals: Array<{ readonly topic: string, readonly partitions: readonly PartitionTotals[] }> = []
  for (
    const topic of (await session.cluster.userTopics()).sort((a, b) => a.name < b.name ? -1 : 1)
  ) {
    const partitions = await partitionTotals(router, { ...topic, bytesMax: 0 })
    if (partitions.some(({ pending, delivered, cancelled, failed }) => pending + delivered + cancelled + failed > 0)) {
      totals.push({ topic: topic.name, partitions })
    }
  }
  if (json === true) printJson(totals)
  else if (totals.length === 0) {
    printLine(
      `there are no delayed messages yet; send one with: ${
        commandLine('delay send NAME TEXT --delay 10s', session.config)
      }`
    )
  } else console.log(topicsAsText(totals, nowMs))
}

export async function explainDelayed (session: Session, flags: DelayFlags, ids: readonly string[]): Promise<void> {
  const names = namesOf(session, flags, ids)
  const { producer } = await open(session)
  for (const name of names) {
    const message = await producer.queryNamed(name, { content: false })
    const life = await timelineOf(session.cluster, message, systemClock.wallMs())
    if (flags.json === true) printJson({ ...message, life })
    else {
      for (const line of [messageAsText(message, systemClock.wallMs()), ...life.map(line => `  ${line}`)]) {
        printLine(line)
      }
    }
  }
}

/** Returns the messages that the arguments identify, by id or by name. */
function namesOf (
  session: Session,
  { delayName: names = [] }: DelayFlags,
  ids: readonly string[]
): Array<string | NamedDelay> {
  const wrong = ids.find(id => parseMessageId(id) === undefined)
  if (wrong !== undefined) {
    throw usageError(
      `${
        JSON.stringify(wrong)
      } is not a delayed message id like 4f1c22ab-0-17; for a name use: --topic NAME --delay-name ${shellWord(wrong)}`
    )
  }
  if (ids.length + names.length === 0) {
    throw usageError('no message named; use its id, or --topic NAME --delay-name NAME')
  }
  return [...ids, ...names.map(delayName => ({ topic: requireTopic(session.config), delayName }))]
}

function show (messages: readonly DelayedMessage[], json: boolean | undefined): void {
  const parts = messages.map(splitContent)
  if (json === true) {
    const objects = parts.map(([message, content]) => ({ ...message, ...content && contentAsJson(content) }))
    return printJson(objects.length === 1 ? objects[0]! : objects)
  }
  for (const [message, content] of parts) {
    printLine(messageAsText(message, systemClock.wallMs()))
    if (content !== undefined) console.log(`  ${contentAsText(content)}`)
    if (message.contentError !== undefined) printNote(`note: ${contentErrorText(message.contentError)}`)
  }
}

/** Prints the messages that were changed, and throws a CliError that lists those that could no longer be. */
async function showChanged (
  changes: Array<Promise<DelayedMessage>>,
  change: 'rescheduled' | 'released' | 'cancelled',
  json: boolean | undefined
): Promise<void> {
  const messages = await allChanges(changes, json)
  const wanted = change === 'cancelled' ? change : 'waiting'
  const done = messages.filter(({ state }) => state === wanted)
  show(json === true ? messages : done, json)
  const left = messages.filter(({ state }) => state !== wanted)
  if (left.length > 0) {
    throw new CliError(
      `${plural(left.length, 'message')} cannot be ${change}: ${
        left.map(message => messageAsText(message, systemClock.wallMs())).join('; ')
      }`,
      exitCode.rejected
    )
  }
}
