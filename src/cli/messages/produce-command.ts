/** `produce` sends one text N times, or each line of a file or of stdin as a message. */
import { systemClock } from '../../base/clock.ts'
import { formatBytes } from '../../base/text/units.ts'
import { TopicRouter } from '../../client/cluster/topic-router.ts'
import { duplicatesProblem, explainMissingTopic, hasDelayHeader } from '../../client/producer/message-ids.ts'
import { MessageTooLargeError } from '../../client/errors/message-too-large.ts'
import { TopicWriter } from '../../client/producer/topic-writer.ts'
import { settingVariable } from '../../config/config.ts'
import { placeOf, requireTopic, type Session } from '../client-session.ts'
import { CliError, describeFailure, exitCode, notFoundError, usageError } from '../failure.ts'
import { readLines, readWhole } from '../terminal/bodies.ts'
import type { Line } from '../terminal/lines.ts'
import { groupHeaders } from '../terminal/headers.ts'
import { checkInputFlags, type InputFile, openFile, readInput } from '../terminal/input.ts'
import { printNote, printResult } from '../terminal/output.ts'
import { showProgress } from '../terminal/progress.ts'
import { plural } from '../terminal/table.ts'
import { csvAsJson, oldestFirst } from './exported-lines.ts'
import { parseAcks, parseCompression, parseKeyHash } from './produce-arguments.ts'
import { type Envelope, envelopeOf, jsonLineParser, type ParseLine, type ProduceFlags } from './produce-input.ts'
import type { ProducerSink, SinkOptions } from './producer-sink.ts'
import { usesSchemas } from './schema-flags.ts'
import { parseSpan } from '../terminal/times.ts'
import { StopSignal } from '../terminal/stop-signal.ts'

/** The limit of a line, or of the input with --whole. */
const bytesMax = 64 * 2 ** 20

type Writer = TopicWriter | ProducerSink

export async function produce (session: Session, flags: ProduceFlags): Promise<void> {
  const { config, cluster, logger } = session
  const topic = requireTopic(config)
  const compression = parseCompression(flags.compression ?? 'none')
  const acks = parseAcks(flags.acks ?? 'all')
  const { whole = false, fromJson = false, fromCsv = false } = flags
  checkInputFlags(flags.message, flags)
  const isTombstone = flags.tombstone === true
  const hasInput = flags.file !== undefined || whole || fromCsv
  if (isTombstone && (flags.key === undefined || flags.message !== undefined || hasInput || fromJson)) {
    throw usageError('--tombstone needs --key, and excludes a message text and other input')
  }
  if (fromCsv && (flags.message !== undefined || whole || fromJson)) {
    throw usageError('--from-csv excludes a message text, --whole and --from-json')
  }
  const file = openFile(flags.file)
  const hasText = !hasInput && (isTombstone || config.message !== '' || flags.message !== undefined)
  const plain = envelopeOf(flags)
  if (flags.idempotencyKey !== undefined) {
    if (!(hasText || whole) || fromJson) {
      throw usageError('--idempotency-key names one message, so it needs a text or --whole, and excludes --from-json')
    }
    const headers = groupHeaders(plain.headers.map(({ key, value }) => [key, value]))
    if (flags.delay !== undefined || hasDelayHeader({ topic, value: null, headers })) {
      throw usageError(
        'ringmq.dedup drops no delayed message; instead of --idempotency-key, use delay send --delay-name'
      )
    }
    const known = await new TopicRouter(cluster).findFor('Write', topic, false).catch(error =>
      explainMissingTopic(topic, error)
    )
    const problem = duplicatesProblem(known, plain.timestamp)
    if (problem !== undefined) throw problem
  }
  const [envelope, parse] = usesSchemas(flags)
    ? await (await import('./message-encoder.ts')).openEncoder(session, flags, plain)
    : [plain, fromJson || fromCsv ? jsonLineParser() : undefined]
  if (flags.schemaRegistryUrl ?? session.registry ?? process.env[settingVariable('schemaRegistryUrl')]) {
    const { checkPlainParts } = await import('./message-encoder.ts')
    await checkPlainParts(session, flags, plain.key !== null && envelope.key === plain.key)
  }
  const startedMs = systemClock.monotonicMs()
  const failure = new AbortController()
  // With other acks, a retry could store a line twice.
  const isLasting = !hasText && file?.isPipe !== false && acks === -1
  const writer = await openWriter(isLasting ? session.lastingCluster() : cluster, {
    topic,
    partition: config.partition < 0 ? undefined : config.partition,
    placeKey: parseKeyHash(flags.keyHash ?? 'murmur2'),
    acks,
    compression,
    delay: flags.delay === undefined ? undefined : parseSpan('--delay', flags.delay),
    messageGroup: flags.messageGroup,
    onFailure: error => failure.abort(error)
  })
  const sender = new Sender(writer, envelope, parse)

  const stop = new StopSignal()
  try {
    if (hasText) await sendText(isTombstone ? null : Buffer.from(config.message), sender, config.count, stop.signal)
    else if (whole) {
      const input = readInput(file, stop.signal, 'all lines are one message')
      await sendText(await readWhole(input, { ...flags, bytesMax }), sender, config.count, stop.signal)
    } else if (file?.isPipe === false) await sendFile(file, flags, sender, config.count, stop.signal)
    else await sendPipe(file, flags, sender, config.count, AbortSignal.any([stop.signal, failure.signal]))
    await writer.flush()
    if (stop.code !== undefined) throw new CliError('stopped', stop.code)
  } catch (error) {
    // Send what the writer has already accepted, so that the error can say at which input line to resume.
    await writer.flush().catch(() => {})
    await writer.settle()
    const unit = hasText || whole || fromCsv ? undefined : sender.unit
    const { text, code } = stop.code !== undefined
      ? { text: 'stopped', code: stop.code }
      : describe(error, writer, isLasting ? session.lastingCluster() : cluster, config, unit)
    throw new CliError(`${text}; ${describeStored(writer, sender.messages, unit)}`, code)
  } finally {
    stop.release()
  }

  const seconds = Math.max((systemClock.monotonicMs() - startedMs) / 1000, 0.001)
  const { messages, bytes } = sender
  logger?.info({ topic, messages, bytes, seconds }, 'messages produced')
  const offsets = [...writer.lastOffsets].sort(([a], [b]) => a - b).map(([partition, offset]) =>
    `${partition}:${offset}`
  )
  const duplicates = writer instanceof TopicWriter ? writer.duplicates : 0
  printResult(
    flags,
    `produced ${plural(messages, 'message')} (${formatBytes(bytes)}) to ${topic} in ${seconds.toFixed(2)} s: ` +
      `${Math.round(messages / seconds)} messages/s, ${formatBytes(Math.round(bytes / seconds))}/s` +
      (offsets.length === 0
        ? ''
        : `; last offset by partition: ${offsets.slice(0, 10).join(' ')}${offsets.length > 10 ? ' …' : ''}`),
    { topic, messages, bytes, duplicates, lastOffsets: Object.fromEntries(writer.lastOffsets) }
  )
  if (duplicates > 0) {
    printNote(
      `note: ${duplicates} of them ${duplicates === 1 ? 'was a duplicate' : 'were duplicates'} and left out, ` +
        `as topic ${topic} has the setting ringmq.dedup`
    )
  }
}

async function openWriter (cluster: Session['cluster'], options: SinkOptions): Promise<Writer> {
  const { delay, messageGroup, partition, acks } = options
  const isPlain = delay === undefined && messageGroup === undefined
  if (!isPlain && acks !== -1) throw usageError('--delay and --message-group need --acks all')
  if (!isPlain && options.placeKey !== undefined) {
    throw usageError('--delay and --message-group need --key-hash murmur2')
  }
  if (messageGroup === '' || (messageGroup !== undefined && partition !== undefined)) {
    throw usageError('--message-group needs a name, and excludes --partition')
  }
  // Opening a TopicWriter validates the topic and the partition, so it is opened even if a ProducerSink is used.
  const writer = await TopicWriter.open(cluster, options).catch((error: unknown) => {
    throw error instanceof RangeError ? notFoundError(error.message) : error
  })
  return isPlain ? writer : new (await import('./producer-sink.ts')).ProducerSink(cluster, options)
}

function describe (
  error: unknown,
  writer: Writer,
  cluster: Session['cluster'],
  config: Session['config'],
  unit: string | undefined
): { readonly text: string, readonly code: number } {
  if (!(error instanceof MessageTooLargeError && writer instanceof TopicWriter)) {
    return describeFailure(error, { ...placeOf(config), ...cluster.brokerCount === 1 && { isCluster: false } })
  }
  const what = unit === undefined ? 'the message' : `${unit} ${error.ordinal}`
  return {
    text: `${what} is too long: it has ${error.bytes} bytes, ` +
      `and topic ${config.topic} accepts batches of at most ${writer.bytesMax} bytes (max.message.bytes)`,
    code: exitCode.rejected
  }
}

/** Describes how many messages were stored, and which input lines they are if that is certain. */
function describeStored (
  writer: Writer,
  offered: number,
  unit: string | undefined
): string {
  const { acks, acknowledged, unknownOutcomes } = writer
  const done = acks === 0 ? 'sent' : 'stored'
  if (acknowledged + unknownOutcomes === 0) return `no message is ${done}`
  // With several partitions, or a writer that continues after a failure, the stored lines may have gaps.
  const isInOrder = writer instanceof TopicWriter && writer.partitionsUsed === 1
  const areFirst = unit !== undefined && acknowledged > 0 && (isInOrder || acknowledged === offered)
  return `${acknowledged} ${acknowledged === 1 ? 'message is' : 'messages are'} ${done}${
    areFirst ? ` (${unit}s 1 to ${acknowledged})` : ''
  }` +
    (unknownOutcomes === 0 ? '' : `, and perhaps up to ${unknownOutcomes} more, which the broker did not acknowledge`)
}

async function sendText (value: Buffer | null, sender: Sender, count: number, signal: AbortSignal): Promise<void> {
  const messages = count < 0 ? 1 : count
  for (let i = 0; i < messages; i++) {
    if (sender.offer(value)) continue
    if (signal.aborted) return
    await sender.waitAndOffer(value)
  }
}

async function sendFile (
  file: InputFile,
  flags: ProduceFlags,
  sender: Sender,
  count: number,
  signal: AbortSignal
): Promise<void> {
  const bar = await showProgress('{bar} {percentage}%  {value}/{total} MiB  {eta_formatted} left', toMib(file.bytes))
  async function* input (): AsyncGenerator<Buffer> {
    let bytesRead = 0
    for await (const chunk of readInput(file, signal, '')) {
      yield chunk
      bar?.update(toMib(bytesRead += chunk.length))
    }
  }
  await sendLines(input(), flags, sender, count).finally(() => bar?.stop())
}

/** Throws the signal's reason as soon as it is aborted, because the next line may not come for hours. */
async function sendPipe (
  file: InputFile | undefined,
  flags: ProduceFlags,
  sender: Sender,
  count: number,
  signal: AbortSignal
): Promise<void> {
  const input = readInput(file, signal, 'one message per line')
  // A user may be typing, so each chunk is sent before the next one is read.
  await sendLines(input, flags, sender, count, () => sender.push()).catch((error: unknown) => {
    signal.throwIfAborted()
    throw error
  })
}

/** Passes messages to the writer, and counts them and their bytes. */
class Sender {
  readonly #writer: Writer
  readonly #envelope: Envelope
  readonly #parse: ParseLine | undefined
  nowMs = systemClock.wallMs()
  messages = 0
  bytes = 0
  /** What the messages count in the input, or undefined if they are sent in another order. */
  unit: 'line' | 'non-blank line' | undefined = 'line'
  #line = 0

  constructor (writer: Writer, envelope: Envelope, parse: ParseLine | undefined) {
    this.#writer = writer
    this.#envelope = envelope
    this.#parse = parse
  }

  get parsesLines (): boolean {
    return this.#parse !== undefined
  }

  offerLine ({ bytes, number }: Line): boolean {
    if (number < this.#line) this.unit = undefined
    else if (number !== this.messages + 1) this.unit &&= 'non-blank line'
    this.#line = number
    return this.offer(bytes)
  }

  offer (line: Uint8Array | null): boolean {
    if (this.#parse === undefined || line === null) return this.#offer(line, this.#envelope)
    const message = this.messages + 1
    return this.#offer(...this.#parse(line, { line: this.#line || message, message }, this.#envelope))
  }

  push (): void {
    if (this.#writer instanceof TopicWriter) this.#writer.push()
  }

  #offer (value: Uint8Array | null, envelope: Envelope): boolean {
    const isTaken = this.#writer instanceof TopicWriter
      ? this.#writer.offer(envelope.key, value, envelope.timestamp ?? this.nowMs, envelope.block)
      : this.#writer.offer(value, envelope)
    if (!isTaken) return false
    this.messages++
    this.bytes += value?.length ?? 0
    return true
  }

  async waitAndOffer (value: Uint8Array | null): Promise<void> {
    do await this.#writer.waitForCapacity()
    while (!this.offer(value))
    this.nowMs = systemClock.wallMs()
  }
}

/** Sends each line of `input`. It stops after `count` messages, unless that is negative. */
async function sendLines (
  input: AsyncIterable<Buffer>,
  { raw = false, fromJson = false, fromCsv = false }: ProduceFlags,
  sender: Sender,
  count: number,
  afterChunk?: () => void
): Promise<void> {
  if (count === 0) return
  const lines = fromCsv ? csvAsJson(input) : readLines(input, { bytesMax, raw, isParsed: sender.parsesLines })
  for await (const batch of fromCsv || fromJson ? oldestFirst(lines) : lines) {
    sender.nowMs = systemClock.wallMs()
    for (const line of batch) {
      if (!sender.offerLine(line)) await sender.waitAndOffer(line.bytes)
      if (sender.messages === count) return
    }
    afterChunk?.()
  }
}

const toMib = (bytes: number): number => Math.round(bytes / 2 ** 20 * 10) / 10
