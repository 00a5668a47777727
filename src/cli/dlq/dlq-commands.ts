/** Implements `dlq list`, `show`, `redrive` and `drop`, for messages that consumers have given up on. */
import { systemClock } from '../../base/clock.ts'
import { writeJson } from '../../base/text/json-text.ts'
import { isDenial } from '../../client/errors/broker-error.ts'
import { clientOn } from '../../client/open-client.ts'
import { type AsyncChoice, type Choice, DeadLetterBox, type Settlement } from '../../client/retries/dead-letter-box.ts'
import { choiceOf, type DeadLetterFilter } from '../../client/retries/dead-letters.ts'
import type { DeadLetter } from '../../client/retries/failed-message.ts'
import { findDeadLetters } from '../../client/retries/find-dead-letters.ts'
import type { RetryNames } from '../../client/retries/retry-names.ts'
import { contentOf } from '../../console/schemas/wire.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { countsAsText, letterAsJson, letterAsText, type LetterCount, lettersAsText } from './dlq-view.ts'
import { idleFlag, notFoundError, usageError } from '../failure.ts'
import { openDecoder } from '../messages/decoding.ts'
import { KeySearch } from '../messages/key-search.ts'
import type { MessageDecoder } from '../messages/message-decoder.ts'
import { type SchemaFlags, usesSchemas } from '../messages/schema-flags.ts'
import { printJson, printLine, printNote } from '../terminal/output.ts'
import { plural } from '../terminal/table.ts'
import { commandLine, shellWord } from '../command-line.ts'
import { confirm } from '../terminal/confirm.ts'

export interface DlqFlags extends ClientFlags, SchemaFlags {
  readonly group?: string
  readonly error?: string
  readonly all?: boolean
}

const defaultCount = 100

export async function listDeadLetters (session: Session, flags: DlqFlags): Promise<void> {
  const { json, key, error, topic, group } = flags
  const found = await find(session, flags)
  const isOne = found.length === 1 && (topic !== undefined || group !== undefined)
  if (isOne) return await listLetters(session, found[0]!, flags)
  if (key !== undefined || error !== undefined || session.config.count >= 0 || usesSchemas(flags)) {
    return await listLetters(session, await oneWithLetters(session, flags, found), flags)
  }
  const counts: LetterCount[] = []
  for (const names of found) {
    const { topic, group, deadLetters } = names
    let [count, lastMs] = [0, 0]
    try {
      for await (const { lastFailure, timestamp } of new DeadLetterBox(clientOn(session.cluster), names).letters()) {
        count++
        lastMs = Math.max(lastMs, lastFailure?.getTime() ?? timestamp)
      }
      counts.push({ topic, group, deadLetters, count, lastFailure: count === 0 ? null : new Date(lastMs) })
    } catch (error) {
      if (!isDenial(error)) throw error
      printNote(`note: this leaves out ${deadLetters}, which the client may not read`)
    }
  }
  if (json === true) printJson(counts)
  else if (counts.length > 0) console.log(countsAsText(counts, systemClock.wallMs()))
  else printLine(`no group has a topic for dead letters${selectionText(flags)}${rightsText(session) || ' yet'}`)
}

async function listLetters (session: Session, names: RetryNames, flags: DlqFlags): Promise<void> {
  const [{ cluster, config }, { json, key, error }] = [session, flags]
  const decoder = await openDecoder(session, names.topic, flags)
  const count = config.count < 0 ? defaultCount : config.count
  const search = new KeySearch({ key }, decoder)
  const isChosen = withKey(choiceOf({ error }), search)
  const letters: DeadLetter[] = []
  let isMore = false
  for await (const letter of new DeadLetterBox(clientOn(cluster), names).letters()) {
    if (!await isChosen(letter)) continue
    isMore = letters.length === count
    if (isMore) break
    letters.push(letter)
  }
  if (json === true) await printAsJson(letters, decoder)
  else if (letters.length === 0 && !isMore) {
    printLine(
      `no dead letters of ${names.topic} for group ${names.group}${
        key === undefined && error === undefined ? '' : ' match the filter'
      }`
    )
  } else console.log(lettersAsText(await decoded(letters, decoder), systemClock.wallMs()))
  if (isMore) printNote('there are more; see them with --count N')
  search.finish()
}

function withKey (passes: Choice, search: KeySearch): AsyncChoice {
  return async letter => passes(letter) && await search.matches(contentOf(letter))
}

export async function showDeadLetters (session: Session, flags: DlqFlags, ids: readonly string[]): Promise<void> {
  const isChosen = choiceOf({ ids })
  const names = await oneWithLetters(session, flags, await find(session, flags))
  const letters: DeadLetter[] = []
  for await (const letter of new DeadLetterBox(clientOn(session.cluster), names).letters()) {
    if (isChosen(letter) && letters.push(letter) === ids.length) break
  }
  const decoder = await openDecoder(session, names.topic, flags)
  if (flags.json === true) await printAsJson(letters, decoder)
  else for (const line of (await decoded(letters, decoder)).flatMap(letterAsText)) printLine(line)
  const missing = ids.filter(id => !letters.some(letter => letter.id === id))
  if (missing.length > 0) throw notFoundError(`${names.deadLetters} has no dead letter ${missing.join(', ')}`)
}

async function printAsJson (letters: DeadLetter[], decoder: MessageDecoder | undefined): Promise<void> {
  if (decoder === undefined) return printJson(letters.map(letterAsJson))
  const objects = await Array.fromAsync(letters, async letter => ({
    ...letterAsJson(letter),
    ...(await decoder.decode(contentOf(letter))).fields
  }))
  console.log(writeJson(objects))
}

async function decoded (letters: DeadLetter[], decoder: MessageDecoder | undefined): Promise<DeadLetter[]> {
  if (decoder === undefined) return letters
  return await Array.fromAsync(letters, async letter => {
    const { key, value } = await decoder.decode(contentOf(letter))
    return { ...letter, key: key && Buffer.from(key), value: value && Buffer.from(value) }
  })
}

export async function settleDeadLetters (
  session: Session,
  flags: DlqFlags,
  settlement: Settlement,
  ids: readonly string[]
): Promise<void> {
  const { all = false, key, error } = flags
  const filter: DeadLetterFilter = { key, error, ...ids.length > 0 ? { ids } : {} }
  const isFiltered = Object.values(filter).some(value => value !== undefined)
  if (all === isFiltered) {
    throw usageError(`select dead letters with ${all ? 'either --all or a filter' : 'ids, --key, --error, or --all'}`)
  }
  if (key === undefined && usesSchemas(flags)) {
    throw idleFlag(flags.decode === true ? 'decode' : 'schema-registry-url', 'without --key')
  }
  const passes = choiceOf({ ...filter, key: undefined })
  // A team whose own dead letters are gone must not drop those of another by leaving out its group.
  const names = await (settlement === 'drop' ? one : oneWithLetters)(session, flags, await find(session, flags))
  const decoder = await openDecoder(session, names.topic, flags)
  const search = new KeySearch({ key }, decoder)
  const isChosen = withKey(passes, search)
  if (settlement === 'drop' && ids.length === 0) {
    await confirm(session, flags, `delete all ${all ? '' : 'matching '}dead letters${selectionText(names)}`)
  }
  const count = await new DeadLetterBox(clientOn(session.cluster), names).settle(settlement, isChosen)
  if (flags.json === true) {
    printJson({ topic: names.topic, group: names.group, [settlement === 'redrive' ? 'redriven' : 'dropped']: count })
  } else if (settlement === 'drop') {
    printLine(`dropped ${plural(count, 'dead letter')} of ${names.topic} for group ${names.group}`)
  } else printLine(`group ${names.group} tries ${plural(count, 'dead letter')} of ${names.topic} again`)
  search.finish()
}

async function find ({ cluster }: Session, { topic, group }: DlqFlags): Promise<RetryNames[]> {
  return (await findDeadLetters(cluster, topic)).filter(names => group === undefined || names.group === group)
}

const selectionText = ({ topic, group }: DlqFlags): string =>
  (topic === undefined ? '' : ` of ${topic}`) + (group === undefined ? '' : ` for group ${group}`)

/** Returns a caveat for "not found" messages, because a secured broker hides topics that the client may not see. */
const rightsText = ({ cluster }: Session): string => cluster.isSecured ? ' that this client may see' : ''

/**
 * Returns the one pair of topic and consumer group that the flags select.
 * @throws CliError  the flags do not select exactly one topic and group
 */
function one (session: Session, { topic, group }: DlqFlags, found: readonly RetryNames[]): RetryNames {
  if (topic === undefined && group === undefined) throw usageError('no topic named; use --topic NAME')
  if (found.length === 1) return found[0]!
  const wanted = selectionText({ topic, group })
  if (found.length === 0) {
    const command = commandLine('dlq list', session.config)
    throw notFoundError(`there are no dead letters${wanted}${rightsText(session)}; list them with: ${command}`)
  }
  const choices = found.slice(0, 5).map(names => `--topic ${shellWord(names.topic)} --group ${shellWord(names.group)}`)
  throw usageError(
    `there are several dead-letter topics${wanted}; choose one: ${choices.join(', or ')}${
      found.length > choices.length ? ', …' : ''
    }`
  )
}

/** Like {@link one}, but prefers the topic's only group that has dead letters. */
async function oneWithLetters (session: Session, flags: DlqFlags, found: readonly RetryNames[]): Promise<RetryNames> {
  const withLetters: RetryNames[] = []
  if (flags.topic !== undefined && found.length > 1) {
    for (const names of found) if (await mayHaveLetters(session, names)) withLetters.push(names)
  }
  return one(session, flags, withLetters.length === 1 ? withLetters : found)
}

async function mayHaveLetters ({ cluster }: Session, names: RetryNames): Promise<boolean> {
  const letters = new DeadLetterBox(clientOn(cluster), names).letters()
  try {
    return (await letters.next()).done !== true
  } catch (error) {
    if (!isDenial(error)) throw error
    return true
  } finally {
    await letters.return(undefined)
  }
}
