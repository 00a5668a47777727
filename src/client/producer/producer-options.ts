/** The options of producers, their validation, and the settings derived from them. */
import { keyPartition } from '../../base/encoding/murmur2.ts'
import type { Codec } from '../../protocol/record/compression.ts'
import {
  allowedDuration,
  type Bytes,
  type Duration,
  durationMs,
  type HeaderValue,
  type ProduceMessage,
  requireKnownOptions,
  requireObject,
  type Size,
  sizeBytes
} from '../arguments.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { SerializerOptions } from './serializers.ts'

/** The allowed values of each option. The first one is the default. */
const choices = {
  acks: ['all', 'leader', 'none'],
  partitioner: ['key', 'round-robin', 'random', 'manual'],
  compression: ['none', 'gzip', 'snappy', 'lz4', 'zstd']
} as const satisfies Record<string, readonly string[]>

/** Which replicas must acknowledge a message before `send` resolves. */
export type Acks = typeof choices.acks[number]
/** How a producer chooses the partition of a message. */
export type Partitioner = typeof choices.partitioner[number]
/**
 * Returns the partition of a message, from 0 to `partitionCount - 1`. It must be synchronous. If it throws or returns
 * anything else, the call that sends fails with `INVALID_ARGUMENT`.
 *
 * @example client.producer({ partitioner: ({ key, partitionCount }) => Number(key) % partitionCount })
 */
export type PartitionFunction = (message: MessageToPartition) => number
export type AnyPartitioner = Partitioner | PartitionFunction
/** How a producer compresses batches. */
export type Compression = typeof choices.compression[number] & keyof typeof Codec

/** A message as a {@link PartitionFunction} gets it, after any serializers. `partitionBy` gets your own values. */
export interface MessageToPartition {
  readonly topic: string
  /** The number of partitions that the topic has. */
  readonly partitionCount: number
  readonly key: Buffer | null
  readonly value: Bytes | null
  readonly headers: Readonly<Record<string, HeaderValue>>
}

/** Returns the text that selects the partition of a message. */
export type PartitionBy<Key, Value> = (message: ProduceMessage<Key, Value>) => string

/** Options of producers and consumers that run transactions. */
export interface TransactionIdOptions {
  /**
   * Identifies this producer's transactions to the cluster. A newer producer with the same id fences the older one. By
   * default the id is random.
   */
  readonly transactionalId?: string | undefined
  /**
   * The time limit for a transaction; 60 s by default. After that it is aborted, even if its callback is still running.
   * Brokers allow up to an hour by default.
   */
  readonly timeout?: Duration | undefined
}

/** Options of `client.producer()`. */
export interface ProducerOptions<Key = Bytes, Value = Bytes>
  extends TransactionIdOptions, SerializerOptions<Key, Value>
{
  /**
   * Which replicas must acknowledge a message before `send` resolves. `all`, the default, waits for a majority of
   * the replicas, or for `min.insync.replicas` if that is more, and is the only mode that stores each message exactly
   * once. `leader` waits for a majority too, but ignores `min.insync.replicas`. `none` does not wait, so losses go
   * unreported. Transactions always use `all`.
   */
  readonly acks?: Acks | undefined
  /**
   * How to choose the partition of a message that does not name one. `key`, the default, hashes the key as Kafka's Java
   * client does, and rotates messages without a key over the partitions. `round-robin` and `random` ignore the key.
   * `manual` rejects such messages. You can also pass a function of your own.
   */
  readonly partitioner?: Partitioner | PartitionFunction | undefined
  /**
   * Returns a text that is hashed in place of the key, such as a field of the value. The function gets each message
   * before the serializers do. It cannot be combined with a `partitioner`.
   */
  readonly partitionBy?: PartitionBy<Key, Value> | undefined
  /**
   * How long a message may wait for others to fill its batch; 0 by default. Messages that are sent in the same turn of
   * the event loop are batched even with 0.
   */
  readonly linger?: Duration | undefined
  /** The size at which a batch is full; 1,000,000 bytes by default. The topic's `max.message.bytes` also limits it. */
  readonly batchBytes?: Size | undefined
  /** How batches are compressed; `none` by default. */
  readonly compression?: Compression | undefined
  /** Batches below this size are not compressed; 1,024 bytes by default. */
  readonly compressionThreshold?: Size | undefined
}

export interface BatchSettings {
  readonly partitioner: AnyPartitioner
  readonly batchBytes: number
  readonly compression: Compression
  readonly compressionThreshold: number
}

export interface ProducerSettings extends BatchSettings {
  readonly transactionalId: string | undefined
  readonly transactionMs: number
  readonly acks: Acks
  readonly lingerMs: number
}

const optionNames = [
  'transactionalId',
  'timeout',
  'acks',
  'partitioner',
  'partitionBy',
  'linger',
  'batchBytes',
  'compression',
  'compressionThreshold',
  'serializers'
] as const satisfies ReadonlyArray<keyof ProducerOptions>
const idBytesMax = 1024
const defaultTransactionMs = 60_000
const allowedTimeout = "milliseconds, or a text such as '500ms', '90s' or '15m'; " +
  "from 1 ms to the brokers' limit, which is an hour by default"
const timerMsMax = 2 ** 31 - 1
const lingerMsMax = 60_000
/** The default size at which a batch is full. Larger batches would not improve throughput. */
const defaultBatchBytes = 1_000_000
const batchBytesMax = 2 ** 30
const defaultThreshold = 1024

/** Validates a producer's options and fills in the defaults. It throws INVALID_ARGUMENT for a bad option. */
export function producerSettings (options: ProducerOptions<never, never> = {}): ProducerSettings {
  requireObject('options', options, "{ compression: 'zstd' }")
  requireKnownOptions(options, optionNames)
  const { transactionalId, linger = 0 } = options
  const lingerMs = durationMs(linger)
  if (lingerMs === undefined || lingerMs > lingerMsMax) {
    throw invalidArgument('linger', linger, `${allowedDuration}; at most ${lingerMsMax / 1000} s`)
  }
  return {
    transactionalId,
    transactionMs: transactionMsOf(options),
    acks: chosen('acks', options.acks),
    partitioner: partitionerOf(options),
    compression: chosen('compression', options.compression),
    lingerMs,
    batchBytes: bytes('batchBytes', options.batchBytes, defaultBatchBytes, 1),
    compressionThreshold: bytes('compressionThreshold', options.compressionThreshold, defaultThreshold, 0)
  }
}

/** The partitioner of a producer with `partitionBy`. It gets that function's result as the key. */
const byText: PartitionFunction = ({ key, partitionCount }) => keyPartition(key!, partitionCount)

function partitionerOf ({ partitioner, partitionBy }: ProducerOptions<never, never>): AnyPartitioner {
  if (partitionBy === undefined) {
    return typeof partitioner === 'function' ? partitioner : chosen('partitioner', partitioner, ', or a function')
  }
  if (typeof partitionBy !== 'function') throw invalidArgument('partitionBy', partitionBy, 'a function')
  if (partitioner === undefined) return byText
  throw new RingMQError('INVALID_ARGUMENT', 'partitioner and partitionBy both choose the partition; use one')
}

const functionNames = new WeakMap<PartitionFunction, string>()
let functionCount = 0

/** Returns a text that is the same for equal settings. A partitioner function is equal only to itself. */
export function settingsText (settings: ProducerSettings): string {
  const { partitioner } = settings
  if (typeof partitioner !== 'function') return JSON.stringify(settings)
  if (!functionNames.has(partitioner)) functionNames.set(partitioner, `function ${++functionCount}`)
  return JSON.stringify({ ...settings, partitioner: functionNames.get(partitioner) })
}

/** Returns the transaction timeout in milliseconds. It throws INVALID_ARGUMENT for a bad id or timeout. */
export function transactionMsOf ({ transactionalId, timeout = defaultTransactionMs }: TransactionIdOptions): number {
  if (
    transactionalId !== undefined &&
    (typeof transactionalId !== 'string' || transactionalId === '' || Buffer.byteLength(transactionalId) > idBytesMax)
  ) {
    throw invalidArgument(
      'transactionalId',
      transactionalId,
      `a text of 1 to ${idBytesMax} bytes that is stable across restarts and unique among running producers`
    )
  }
  const ms = durationMs(timeout)
  if (ms === undefined || ms < 1 || ms > timerMsMax) throw invalidArgument('timeout', timeout, allowedTimeout)
  return ms
}

function chosen<Name extends keyof typeof choices> (
  name: Name,
  value: typeof choices[Name][number] = choices[name][0],
  alternative = ''
): typeof choices[Name][number] {
  const allowed: readonly string[] = choices[name]
  if (!allowed.includes(value)) throw invalidArgument(name, value, allowed.join(', ') + alternative)
  return value
}

function bytes (name: string, value: Size | undefined, defaultValue: number, min: number): number {
  const size = value === undefined ? defaultValue : sizeBytes(value)
  if (size !== undefined && size >= min && size <= batchBytesMax) return size
  throw invalidArgument(name, value, `whole bytes from ${min} to ${batchBytesMax}, or a text such as '1MB'`)
}
