/** The routes for dead letters, which are the messages that a consumer group has given up on. */
import { isDenial } from '../../../client/errors/broker-error.ts'
import { timeoutSignal } from '../../../base/host/real-timers.ts'
import { shown } from '../../../client/errors/error.ts'
import { type AsyncChoice, DeadLetterBox } from '../../../client/retries/dead-letter-box.ts'
import { choiceOf } from '../../../client/retries/dead-letters.ts'
import type { DeadLetter } from '../../../client/retries/failed-message.ts'
import { findDeadLetters } from '../../../client/retries/find-dead-letters.ts'
import { type RetryNames, retryNames, retryOf, settlementIdOf } from '../../../client/retries/retry-names.ts'
import { TypedKey } from '../../schemas/typed-key.ts'
import { contentOf } from '../../schemas/wire.ts'
import { messageMemory, settlementMemory, unpackedBytesMax } from '../../memory-pool.ts'
import type { RouteContext } from '../../route-context.ts'
import { pageBytesMax, sizeOf } from '../bytes.ts'
import { Contents } from '../contents.ts'
import { chunksOf, cursorOf, keyIn, padded, pageOf } from '../paging.ts'
import { invalid, notFound, problemOf } from '../problem.ts'
import { route } from '../route.ts'
import type { Gap } from '../schemas/common.ts'
import * as schemas from '../schemas/dead-letters.ts'
import { misfitGaps, undecoded, Unjudged } from '../search/unjudged.ts'
import { requireSeen } from '../seen.ts'
import { explainDenial } from '../survey/rights.ts'
import { largest, Survey } from '../survey/survey.ts'

/** The time limit for counting dead letters, which reads them all. Partial counts are marked as incomplete. */
const countingMs = 5000
/** A redrive waits this long for those before it. */
const settlementWaitMs = 10 * 60_000
const patternsMax = 100
/** Each count may hold a decompressed batch. */
const countsAtOnce = 2

export const deadLetterRoutes = [
  route(schemas.listBoxes, async (context, { query }) => {
    const survey = new Survey(context)
    const found = await survey.allowed('Read', await boxesIn(survey), box => box.deadLetters, 'dead letters')
    const page = pageOf(found, retryOf, query)
    const items: schemas.DeadLetterBox[] = []
    const counts = Math.min(page.items.length, countsAtOnce)
    if (counts > 0) await messageMemory.reserve(context, counts * unpackedBytesMax)
    const timeout = timeoutSignal(countingMs)
    for (const some of chunksOf(page.items, countsAtOnce)) {
      items.push(...(await Promise.all(some.map(async names => await count(survey, names, timeout)))).flat())
    }
    return { ...page, items, total: page.total - page.items.length + items.length, incomplete: survey.gaps }
  }),

  route(schemas.getBox, async (context, { params }) => {
    const survey = new Survey(context)
    await messageMemory.reserve(context, unpackedBytesMax)
    const [box] = await count(survey, await find(context, params), timeoutSignal(countingMs))
    if (box === undefined) throw notFound('the dead letters can no longer be read')
    return { ...box, incomplete: survey.gaps }
  }),

  route(schemas.listLetters, async (context, { params, query }) => {
    const contents = new Contents(context, params.topic, query)
    const { isChosen, gaps } = choice(query, contents)
    const [after = ''] = query.cursor === undefined ? [] : keyIn(query.cursor)
    // Dead letters from different partitions arrive unsorted, so read them all to find the first ones after the cursor.
    const page: Array<{ key: string, bytes: number, letter: schemas.DeadLetter }> = []
    let [beyond, pageBytes] = ['z', 0]
    await messageMemory.reserve(context, unpackedBytesMax)
    for await (
      const letter of new DeadLetterBox(context.dependencies, await find(context, params)).letters(context.signal)
    ) {
      const key = placeOf(letter).map(part => padded(part)).reverse().join()
      if (key <= after || key >= beyond || !await isChosen(letter)) continue
      await contents.maybeYield()
      const item = await show(letter, contents)
      contents.release()
      const bytes =
        [item.key, item.value, item.key?.decoded, item.value?.decoded, ...item.headers.map(one => one.value)]
          .reduce((sum, part) => sum + Math.min(part?.size ?? 0, query.truncate ?? Infinity), 0) +
        sizeOf({ key: null, value: null, headers: item.headers.map(({ name }) => ({ key: name, value: null })) })
      page.splice(page.findLastIndex(other => other.key < key) + 1, 0, { key, bytes, letter: item })
      pageBytes += bytes
      while (page.length > query.limit || (pageBytes > pageBytesMax && page.length > 1)) {
        const last = page.pop()!
        beyond = last.key
        pageBytes -= last.bytes
      }
    }
    const cursor = beyond === 'z' ? null : cursorOf(page.at(-1)!.key)
    return { items: page.map(({ letter }) => letter), cursor, incomplete: gaps() }
  }),

  route(schemas.settleLetters, async (context, { params, query, body: { all = false, below, dryRun, ...filter } }) => {
    if (all === Object.values(filter).some(value => value !== undefined)) {
      throw invalid('choose the letters with either {"all": true} or a filter: ids, key, error or pattern')
    }
    const { isChosen: passes, gaps } = choice(filter, new Contents(context, params.topic, {}))
    const limits = below && new Map(below.map(({ partition, offset }) => [partition, offset]))
    const isChosen: AsyncChoice = async letter => {
      const [partition, offset] = placeOf(letter)
      return (limits === undefined || offset < (limits.get(partition) ?? 0)) && await passes(letter)
    }
    const names = await find(context, params)
    // A preview only reads, and must not promise what the caller may not do.
    await explainDenial(context, 'Write', 'topic', names.deadLetters)
    await explainDenial(context, 'Write', 'transactionalId', settlementIdOf(names))
    if (params.action === 'redrive') await explainDenial(context, 'Write', 'topic', names.retries)
    const box = new DeadLetterBox(context.dependencies, names)
    const preview = async () => {
      const ends = new Map<number, number>()
      let count = 0
      for await (const letter of box.letters(context.signal)) {
        if (!await isChosen(letter)) continue
        count++
        ends.set(...placeOf(letter))
      }
      return { count, below: Array.from(ends, ([partition, last]) => ({ partition, offset: last + 1 })) }
    }
    if (dryRun) await messageMemory.reserve(context, unpackedBytesMax)
    else await settlementMemory.reserve(context, unpackedBytesMax, { waitMs: settlementWaitMs })
    await requireSeen(query.seen, preview, 'some of these letters were redriven or dropped')
    const result = dryRun ? await preview() : { count: await box.settle(params.action, isChosen, context.signal) }
    return { executed: !dryRun, ...result, incomplete: gaps() }
  })
]

/** Returns the partition and offset of a letter in the dead-letter topic. */
const placeOf = ({ id }: DeadLetter) => id.split('-').map(Number) as [number, number]

/** Only its settings tell that a topic has dead letters, but the default name suggests it. */
async function boxesIn (survey: Survey, topic?: string): Promise<RetryNames[]> {
  return await findDeadLetters(survey.context.cluster, topic, async topics => {
    const likely = topics.map(({ name }) => name).filter(name => name.endsWith('.dlq'))
    await survey.allowed('DescribeConfigs', likely, String, 'dead letters')
    return await survey.allowed('DescribeConfigs', topics, ({ name }) => name)
  })
}

async function find (
  context: RouteContext,
  { topic, group }: Pick<RetryNames, 'topic' | 'group'>
): Promise<RetryNames> {
  const names = (await boxesIn(new Survey(context), topic)).find(names => names.group === group)
  const { deadLetters } = names ?? retryNames(topic, group)
  await explainDenial(context, 'Read', 'topic', deadLetters)
  if (names !== undefined) return names
  await explainDenial(context, 'DescribeConfigs', 'topic', deadLetters)
  throw notFound(`group ${shown(group)} has no dead letters of topic ${topic}`)
}

/** Masks the ids and numbers in an error, except status codes, so that errors with one cause can be grouped. */
const patternOf = (error: string | null): string =>
  (error ?? '').split('\n', 1)[0]!.slice(0, 200)
    .replace(/\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|\b(?=[a-f]*\d)[0-9a-f]{8,}\b/gi, '#')
    .replace(/(?<!(?:HTTP|status|code):? \d*)\d+/gi, '#').toWellFormed()

/** `gaps` counts the keys that `isChosen` could not judge. */
function choice (
  { ids, key, error, pattern }: Parameters<typeof choiceOf>[0] & { key?: string, pattern?: string },
  contents: Contents
): { isChosen: AsyncChoice, gaps: () => Gap[] } {
  const [passes, typed, unjudged] = [choiceOf({ ids, error }), new TypedKey(key ?? ''), new Unjudged()]
  const isChosen: AsyncChoice = async letter => {
    if (!passes(letter) || (pattern !== undefined && patternOf(letter.error) !== pattern)) return false
    if (key === undefined || typed.hasBytes(letter.key)) return true
    if (contents.decodes && typed.hasPlainForm(letter.key)) return true
    const verdict = typed.judge(await contents.decode(contentOf(letter), 'key') ?? {})
    if (typeof verdict === 'string') unjudged.add(undecoded, `the key of letter ${letter.id}: ${verdict}`)
    return verdict === true
  }
  return { isChosen, gaps: () => [...unjudged.gaps, ...misfitGaps(typed.misfit)] }
}

/** Counts a group's dead letters by kind of error. Returns an empty list if the caller may not read them. */
async function count (survey: Survey, names: RetryNames, timeout: AbortSignal): Promise<schemas.DeadLetterBox[]> {
  const { topic, group, deadLetters } = names
  const { dependencies, signal } = survey.context
  const errors = new Map<string, { -readonly [Name in keyof schemas.ErrorGroup]: schemas.ErrorGroup[Name] }>()
  let [count, lastMs] = [0, null as number | null]
  try {
    for await (const letter of new DeadLetterBox(dependencies, names).letters(AbortSignal.any([signal, timeout]))) {
      const [pattern, error, ms] = [patternOf(letter.error), letter.error ?? '', letter.lastFailure?.getTime() ?? null]
      count++
      lastMs = largest([lastMs, ms])
      if (!errors.has(pattern) && errors.size < patternsMax) {
        errors.set(pattern, { pattern, error, count: 0, firstMs: ms, lastMs: ms })
      }
      const same = errors.get(pattern)
      if (same === undefined) {
        survey.note(
          'TOO_MANY_PATTERNS',
          `${deadLetters} has more than the ${patternsMax} kinds of errors that are listed`
        )
        continue
      }
      same.count++
      if (ms !== null && ms < (same.firstMs ?? Infinity)) same.firstMs = ms
      if (ms !== null && ms >= (same.lastMs ?? 0)) Object.assign(same, { error, lastMs: ms })
    }
  } catch (error) {
    if (isDenial(error)) return []
    if (timeout.aborted) {
      survey.note(
        'TIMEOUT',
        `not all letters in ${deadLetters} were counted in ${
          countingMs / 1000
        } s; there are many, or a partition has no leader`
      )
    } else survey.note(problemOf(error).code ?? 'CORRUPT_MESSAGE', `${deadLetters}: ${problemOf(error).detail}`)
  }
  const sorted = [...errors.values()].sort((a, b) => b.count - a.count)
  return [{ topic, group, deadLetterTopic: deadLetters, count, lastMs, errors: sorted }]
}

async function show (letter: DeadLetter, contents: Contents): Promise<schemas.DeadLetter> {
  const { id, partition, offset, timestamp, attempts, error, firstFailure, lastFailure } = letter
  return {
    id,
    partition,
    offset,
    timestamp,
    ...await contents.show(contentOf(letter)),
    attempts,
    error,
    firstFailureMs: firstFailure?.getTime() ?? null,
    lastFailureMs: lastFailure?.getTime() ?? null
  }
}
