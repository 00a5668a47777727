/** The streaming HTTP responses: live tails of a topic, and exports of its messages. */
import { writeJson } from '../../../base/text/json-text.ts'
import { systemClock } from '../../../base/clock.ts'
import { ErrorCode } from '../../../domain/error-code.ts'
import { BrokerError } from '../../../client/errors/broker-error.ts'
import { sleep } from '../../../client/timers.ts'
import type { RouteContext } from '../../route-context.ts'
import { attachment, type Showing } from '../bytes.ts'
import { Contents } from '../contents.ts'
import { problemOf, Refusal } from '../problem.ts'
import type { Bytes } from '../schemas/common.ts'
import type { Message } from '../schemas/messages.ts'
import { requirePartitions } from '../survey/survey.ts'
import { arrivals } from './arrivals.ts'
import { formatCursor } from './cursor.ts'
import { filtersOf } from './filter.ts'
import { decodesFor, type Matching, searchBatches, showMessage, undecoded } from './matches.ts'
import { pace } from './pace.ts'
import { type Page, Search, type SearchQuery } from './search.ts'

/** How often an idle stream sends a keep-alive. Proxies close a response that is silent for about a minute. */
const heartbeatMs = 15_000
const growthMs = 5000
/** An export waits longer for the schema registry than a page does, because it is dearer to repeat. */
const exportWaitMs = 5000
const chunkLength = 64 * 1024
const exportChunkLength = 2 ** 20

/** Turns a generator into a response body. It pulls the next text only when the client has read the previous one. */
function streamOf (texts: AsyncGenerator<string, void>, heartbeat?: string): ReadableStream<Uint8Array> {
  let next: Promise<IteratorResult<string, void>> | undefined
  return new ReadableStream(
    {
      async pull (controller) {
        const beaten = new AbortController()
        next ??= texts.next()
        const result = await Promise.race([
          next,
          sleep(heartbeat === undefined ? Infinity : heartbeatMs, beaten.signal)
        ])
          .finally(() => beaten.abort())
        if (result !== undefined) next = undefined
        if (result?.done === true) controller.close()
        else controller.enqueue(Buffer.from(result?.value ?? heartbeat!))
      },
      cancel () {
        texts.return().catch(() => {})
      }
    },
    { highWaterMark: 0 }
  )
}

type TailQuery = SearchQuery & Showing & { readonly rate?: number | undefined }

export async function tail (context: RouteContext, topic: string, query: TailQuery): Promise<Response> {
  const from = query.from ?? (query.since === undefined ? 'latest' : undefined)
  const search = await Search.open(context, topic, { ...query, from })
  const { positions } = search
  // Fail now if a partition is unreachable, because the stream would never show that partition's messages.
  const missing = requirePartitions(search.topic, query.partition).find(partition => !positions.has(partition))
  if (missing !== undefined) {
    const detail = `partition ${missing} of ${topic} has no reachable leader; retry, or choose other partitions`
    throw new BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, detail)
  }
  return new Response(streamOf(tailEvents(context, search, query), ': still open\n\n'), {
    // `x-accel-buffering: no` keeps nginx from buffering the events.
    headers: { 'content-type': 'text/event-stream', 'cache-control': 'no-store', 'x-accel-buffering': 'no' }
  })
}

/** Formats a server-sent event. The JSON has no line breaks, so a message cannot end an event or forge one. */
const event = (name: string, data: object): string => `event: ${name}\ndata: ${writeJson(data)}\n\n`

async function* tailEvents (
  context: RouteContext,
  { topic, positions: first }: Search,
  query: TailQuery
): AsyncGenerator<string, void> {
  const { cluster, signal } = context
  const { rate = Infinity, isolation } = query
  const [filters, contents] = [filtersOf(query), new Contents(context, topic.name, query)]
  const positions = new Map(first)
  const id = (): string => `id: ${formatCursor(topic, positions)}\n`
  const options = { isolation, growthMs: query.partition === undefined ? growthMs : undefined }
  let [secondEndMs, count] = [0, 0]

  /** Yields events for new messages, and returns when more than `rate` of them match within one second. */
  async function* follow (): AsyncGenerator<string, void> {
    for await (const fetched of arrivals(cluster, topic.name, positions, signal, options)) {
      const { partition } = fetched
      let text = ''
      const skipped = new Map<string, Parameters<Matching['onSkip']>[0]>()
      const onSkip: Matching['onSkip'] = more =>
        skipped.set(more.code, { ...more, offsets: more.offsets + (skipped.get(more.code)?.offsets ?? 0) })
      const chunk = (): string => {
        const events = text + Array.from(skipped.values(), gap => event('skipped', gap)).join('')
        text = ''
        skipped.clear()
        contents.release()
        return `${events}${id()}\n`
      }
      for await (const { matches, nextOffset } of searchBatches(fetched, { filters, contents, onSkip })) {
        if (systemClock.monotonicMs() >= secondEndMs) [secondEndMs, count] = [systemClock.monotonicMs() + 1000, 0]
        for await (const message of matches) {
          if (++count > rate) return yield chunk()
          text += event('message', await showMessage({ ...message, partition }, contents))
          positions.set(partition, message.offset + 1)
          if (text.length >= chunkLength) yield chunk()
        }
        positions.set(partition, nextOffset)
      }
      if (text !== '' || skipped.size > 0) yield chunk()
      await pace(context, fetched.bytes.length)
    }
  }

  try {
    yield id() + event('ready', { partitions: [...positions.keys()] })
    for (yield* follow(); !signal.aborted; yield* follow()) {
      await sleep(secondEndMs - systemClock.monotonicMs(), signal)
      const latest = await Search.open(context, topic.name, { isolation, partition: query.partition, from: 'latest' })
      let offsets = 0
      for (const [partition, end] of latest.positions) {
        offsets += Math.max(0, end - (positions.get(partition) ?? end))
        positions.set(partition, end)
      }
      yield id() + event('skipped', { offsets, detail: `more than ${rate} messages matched within a second` })
    }
  } catch (error) {
    if (!signal.aborted) yield event('problem', problemOf(error))
  }
}

type ExportQuery = SearchQuery & Showing & {
  readonly format: 'ndjson' | 'csv'
  readonly limit?: number | undefined
  readonly undecoded?: 'fail' | 'skip' | undefined
}

export async function download (context: RouteContext, topic: string, query: ExportQuery): Promise<Response> {
  const { format, limit = Infinity } = query
  const contents = new Contents(context, topic, query, exportWaitMs)
  const search = await Search.open(context, topic, query, contents)
  const hasRegistry = context.registry !== undefined && contents.decodes
  // Exports of earlier versions, which had no registry, succeeded without the messages that they could not decode.
  const skips = query.undecoded === undefined ? !hasRegistry : query.undecoded === 'skip'
  const nextPage = async (left: number): Promise<Page> => {
    const page = await search.page(Math.min(left, 1000))
    const gap = page.incomplete.find(({ code }) => code !== undecoded || !skips)
    if (gap === undefined) return page
    const advice = gap.code === undecoded ? '; undecoded=skip leaves them out' : ''
    throw new Refusal(503, gap.code, `the export would be incomplete: ${gap.detail}${advice}`)
  }
  // Read the first page before responding, so that its failure can still be reported as an HTTP error status.
  const firstPage = await nextPage(limit)
  async function* lines (): AsyncGenerator<string, void> {
    if (format === 'csv') yield `${csvHead}${hasRegistry ? ',keyDecoded,valueDecoded,decodeError' : ''}\r\n`
    for (let [page, left] = [firstPage, limit];; page = await nextPage(left)) {
      let text = ''
      for (const found of page.items) {
        const message = await showMessage(found, contents)
        text += format === 'csv' ? csvLine(message, hasRegistry) : `${writeJson(message)}\n`
        if (text.length < exportChunkLength) continue
        yield text
        text = ''
        contents.release()
      }
      yield text
      contents.release()
      left -= page.items.length
      if (page.done || left === 0) return
    }
  }
  const type = format === 'csv' ? 'text/csv; charset=utf-8' : 'application/x-ndjson'
  const response = attachment(streamOf(lines()), type, `${topic}.${format}`)
  const maySkipLater = skips && !firstPage.done && firstPage.items.length < limit &&
    decodesFor(filtersOf(query), contents)
  const gap = firstPage.incomplete[0]?.code ?? (maySkipLater ? 'UNKNOWN' : undefined)
  if (gap !== undefined) response.headers.set('ringmq-incomplete', gap)
  return response
}

/** The CSV header row. It starts with a byte order mark, without which Excel does not read the file as UTF-8. */
const csvHead = '\uFEFFpartition,offset,timestamp,key,keyEncoding,value,valueEncoding,headers'

function csvLine ({ partition, offset, timestamp, key, value, headers }: Message, withDecoded: boolean): string {
  const cells = (bytes: Bytes | null): string[] =>
    bytes === null
      ? ['', 'null']
      : [
        csvCell(bytes.base64 ?? bytes.text ?? writeJson(bytes.json)),
        bytes.base64 === undefined ? 'text' : 'base64'
      ]
  const time = new Date(timestamp).toJSON() ?? ''
  const row = [partition, offset, time, ...cells(key), ...cells(value), csvCell(writeJson(headers))]
  if (withDecoded) {
    row.push(...[key, value].map(part => cells(part?.decoded ?? null)[0]!))
    row.push(csvCell(value?.decodeError ?? key?.decodeError ?? ''))
  }
  return `${row.join()}\r\n`
}

/**
 * Matches CSV cells that a spreadsheet could run as formulas, even with full-width signs or leading white space. They
 * get an apostrophe in front. Cells that already start with an apostrophe get one too, so the escaping can be undone.
 */
const needsApostrophe = /^(?:[\t\r\n']|[\s\p{Cc}]*[=+\-@＝＋－＠])/u
const csvCell = (text: string): string => `"${needsApostrophe.test(text) ? "'" : ''}${text.replaceAll('"', '""')}"`
