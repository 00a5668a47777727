/** The streaming HTTP responses: live tails of a topic, and exports of its messages. */
import { systemClock } from '../../../base/clock.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { BrokerError } from '../../../client/errors/broker-error.ts'
import type { FetchedBatches } from '../../../client/reader/fetched-messages.ts'
import { topicRecreated } from '../../../client/reader/partition-fetcher.ts'
import { sleep } from '../../../client/timers.ts'
import { maybeCollectGarbage, messageMemory, unpackedBytesMax } from '../../memory-pool.ts'
import type { RouteContext } from '../../route-context.ts'
import { attachment, pageBytesMax, type Showing } from '../bytes.ts'
import { Contents } from '../contents.ts'
import { Output } from '../output.ts'
import { problemOf, Refusal } from '../problem.ts'
import type { Gap } from '../schemas/common.ts'
import { heartbeatMs, openTransaction } from '../schemas/endpoint.ts'
import type { ExportSummary } from '../schemas/messages.ts'
import { requirePartitions } from '../survey/survey.ts'
import { arrivals } from './arrivals.ts'
import { addCsvLine, csvHead } from './csv.ts'
import { formatCursor } from './cursor.ts'
import { filtersOf } from './filter.ts'
import { decodesFor, type Found, searchBatches, showMessage } from './matches.ts'
import { throttleRead } from './read-budget.ts'
import { Search, type SearchQuery } from './search.ts'
import { misfitGaps, misfitKey, undecoded, Unjudged } from './unjudged.ts'

const growthMs = 5000
/** An export waits longer for the schema registry than a page does, because it is dearer to repeat. */
const exportWaitMs = 5000

/** Turns a generator into a response body. It pulls the next chunk only when the client has read the previous one. */
function streamOf (chunks: AsyncGenerator<Buffer, void>, heartbeat?: string): ReadableStream<Uint8Array> {
  let next: Promise<IteratorResult<Buffer, void>> | undefined
  return new ReadableStream(
    {
      async pull (controller) {
        const beaten = new AbortController()
        next ??= chunks.next()
        const result = await Promise.race([
          next,
          sleep(heartbeat === undefined ? Infinity : heartbeatMs, beaten.signal)
        ])
          .finally(() => beaten.abort())
        if (result !== undefined) next = undefined
        if (result?.done === true) controller.close()
        else controller.enqueue(result?.value ?? Buffer.from(heartbeat!))
      },
      cancel () {
        chunks.return().catch(() => {})
      }
    },
    { highWaterMark: 0 }
  )
}

type TailQuery = SearchQuery & Showing & { readonly rate?: number | undefined }

export async function tail (context: RouteContext, topic: string, query: TailQuery): Promise<Response> {
  // A partition that a cursor lacks was added since, so all of its messages are new.
  const from = query.from ?? ((query.since ?? query.cursor) === undefined ? 'latest' : undefined)
  const search = await Search.open(context, topic, { ...query, from })
  const { positions } = search
  // Fail now if a partition is unreachable, because the stream would never show that partition's messages.
  const missing = requirePartitions(search.topic, query.partition).find(partition => !positions.has(partition))
  if (missing !== undefined) {
    const detail = `partition ${missing} of ${topic} has no reachable leader; retry, or choose other partitions`
    throw new BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, detail)
  }
  return new Response(streamOf(tailEvents(context, search, query), 'event: heartbeat\ndata: {}\n\n'), {
    // `x-accel-buffering: no` keeps nginx from buffering the events.
    headers: { 'content-type': 'text/event-stream', 'cache-control': 'no-store', 'x-accel-buffering': 'no' }
  })
}

async function* tailEvents (
  context: RouteContext,
  { topic, positions: first, deletedOffsets }: Search,
  query: TailQuery
): AsyncGenerator<Buffer, void> {
  const { cluster, signal } = context
  const { rate = Infinity, isolation } = query
  const [filters, contents] = [filtersOf(query), new Contents(context, topic.name, query)]
  const positions = new Map(first)
  const id = (): string => `id: ${formatCursor(topic, positions)}\n`
  /**
   * Each event has the position after it as its id, so a stream that is cut anywhere continues exactly there. The JSON
   * has no line breaks, so a message cannot end an event or forge one.
   */
  const addEvent = (output: Output, name: string, data: object, prefix = id()): Output =>
    output.add(`${prefix}event: ${name}\ndata: `).addJson(data).add('\n\n')
  const options = { isolation, growthMs: query.partition === undefined ? growthMs : undefined }
  let [secondEndMs, count, hasWarned] = [0, 0, false]

  /** Writes the events for fetched batches from the partition's position on, up to the size of a page. */
  async function read (fetched: FetchedBatches, output: Output): Promise<'end' | 'full' | 'rate'> {
    const { partition } = fetched
    let unjudged = new Unjudged()
    const onSkip: Unjudged['add'] = (...skip) => unjudged.add(...skip)
    const addSkipped = (more: readonly Gap[] = []): void => {
      for (const gap of [...unjudged.gaps, ...more]) addEvent(output, 'skipped', { ...gap, offsets: gap.messages ?? 0 })
      unjudged = new Unjudged()
    }
    const rest = { ...fetched, offset: positions.get(partition)! }
    try {
      for await (const { matches, nextOffset } of searchBatches(rest, { filters, contents, onSkip })) {
        if (systemClock.monotonicMs() >= secondEndMs) [secondEndMs, count] = [systemClock.monotonicMs() + 1000, 0]
        for await (const message of matches) {
          positions.set(partition, message.offset)
          addSkipped()
          if (output.bytes >= pageBytesMax) return 'full'
          if (++count > rate) return 'rate'
          const shown = await showMessage({ ...message, partition }, contents)
          contents.release()
          positions.set(partition, message.offset + 1)
          addEvent(output, 'message', shown)
        }
        positions.set(partition, nextOffset)
        if (output.bytes >= pageBytesMax) return 'full'
      }
      return 'end'
    } finally {
      const misfits = hasWarned ? [] : filters.flatMap(({ key }) => misfitGaps(key?.misfit))
      hasWarned ||= misfits.length > 0
      addSkipped(misfits)
    }
  }

  /** Yields events for new messages, and returns when more than `rate` of them match within one second. */
  async function* follow (): AsyncGenerator<Buffer, void> {
    for await (const fetched of arrivals(cluster, topic.name, positions, signal, options)) {
      positions.set(fetched.partition, fetched.offset)
      for (let stop = 'full'; stop === 'full';) {
        await messageMemory.reserve(context, unpackedBytesMax, { waitMs: Infinity })
        maybeCollectGarbage()
        const output = new Output()
        stop = await read(fetched, output)
        messageMemory.keep(context, output.bytes)
        yield* output.chunks()
        messageMemory.keep(context, 0)
        if (stop === 'rate') return
      }
      await throttleRead(context, fetched.bytes.length)
    }
  }

  const event = (name: string, data: object) => addEvent(new Output(), name, data).chunks()
  const skipped = (offsets: number, detail: string) => offsets > 0 ? event('skipped', { offsets, detail }) : []
  try {
    yield* skipped(deletedOffsets, 'they were deleted before the stream continued')
    yield* event('ready', { partitions: [...positions.keys()] })
    for (yield* follow(); !signal.aborted; yield* follow()) {
      await sleep(secondEndMs - systemClock.monotonicMs(), signal)
      const latest = await Search.open(context, topic.name, { isolation, partition: query.partition, from: 'latest' })
      if (latest.topic.id !== topic.id) throw topicRecreated(topic.name)
      let offsets = 0
      for (const [partition, end] of latest.positions) {
        // The end that a new leader reports can lie before what was already sent.
        const position = positions.get(partition) ?? 0
        offsets += Math.max(0, end - position)
        positions.set(partition, Math.max(position, end))
      }
      yield* skipped(offsets, `more than ${rate} messages matched within a second`)
    }
  } catch (error) {
    // It has no id, because the positions may have passed messages that were never sent.
    if (!signal.aborted) yield* addEvent(new Output(), 'problem', problemOf(error), '').chunks()
  }
}

/** These gaps fail no export. A busy transactional producer has a transaction open nearly all the time. */
const tolerated = [misfitKey, openTransaction]
const skippable = [undecoded, 'MESSAGE_TOO_LARGE']

type ExportQuery = SearchQuery & Showing & {
  readonly format: 'ndjson' | 'csv'
  readonly limit?: number | undefined
  readonly undecoded: 'fail' | 'skip'
  readonly summary?: boolean | undefined
}

export async function download (context: RouteContext, topic: string, query: ExportQuery): Promise<Response> {
  const { format, limit = Infinity } = query
  const contents = new Contents(context, topic, query, exportWaitMs)
  const search = await Search.open(context, topic, { ...query, reportsHidden: true }, contents)
  const hasRegistry = context.registry !== undefined && contents.decodes
  const skips = query.undecoded === 'skip'
  const nextPage = async (left: number, waitMs?: number) => {
    const output = new Output()
    const write = async (found: Found): Promise<boolean> => {
      const message = await showMessage(found, contents)
      if (format === 'csv') addCsvLine(output, message, hasRegistry)
      else output.addJson(message).add('\n')
      contents.release()
      return output.bytes < pageBytesMax
    }
    const { items: { length }, done, incomplete } = await search.page(Math.min(left, 1000), write, waitMs)
    messageMemory.keep(context, output.bytes + search.heldBytes)
    const gap = incomplete.find(({ code }) => !tolerated.includes(code) && !(skips && skippable.includes(code)))
    if (gap === undefined) return { output, length, done, left: done ? 0 : left - length, incomplete }
    const advice = skippable.includes(gap.code) ? '; undecoded=skip leaves them out' : ''
    throw new Refusal(503, gap.code, `the export would be incomplete: ${gap.detail}${advice}`)
  }
  // Read the first page before responding, so that its failure can still be reported as an HTTP error status.
  const firstPage = await nextPage(limit)
  async function* chunks (): AsyncGenerator<Buffer, void> {
    if (format === 'csv') yield Buffer.from(csvHead(hasRegistry))
    let summary: ExportSummary
    try {
      let [page, messages] = [firstPage, 0]
      for (;; page = await nextPage(page.left, Infinity)) {
        yield* page.output.chunks()
        messages += page.length
        if (page.left === 0) break
      }
      summary = { messages, done: page.done, incomplete: page.incomplete }
    } catch (error) {
      if (!query.summary) throw error
      summary = { problem: problemOf(error) }
    }
    if (query.summary) yield Buffer.from(JSON.stringify(summary))
  }
  const type = format === 'csv' ? 'text/csv; charset=utf-8' : 'application/x-ndjson'
  const response = attachment(streamOf(chunks()), type, `${topic}.${format}`)
  const maySkipLater = skips && firstPage.left > 0 &&
    (decodesFor(filtersOf(query), contents) || Boolean(query.json?.length))
  const gap = (firstPage.incomplete[0] ?? search.hidden[0])?.code ?? (maySkipLater ? 'UNKNOWN' : undefined)
  if (gap !== undefined) response.headers.set('ringmq-incomplete', gap)
  const skipped = firstPage.incomplete[0]?.messages
  if (skipped !== undefined) response.headers.set('ringmq-skipped', `${skipped}${maySkipLater ? '+' : ''}`)
  return response
}
