/** What programs can say about a producer, and what it comes to. */
import type { Codec } from '../../record/compression.ts'
import {
  allowedDuration,
  type Bytes,
  type Duration,
  durationMs,
  optionsProblem,
  requireObject,
  type Size,
  sizeBytes
} from '../arguments.ts'
import { invalidArgument } from '../errors/error.ts'
import type { SerializerOptions } from './serializers.ts'

/** The first of each is the default. */
const choices = {
  acks: ['all', 'leader', 'none'],
  partitioner: ['key', 'round-robin', 'random', 'manual'],
  compression: ['none', 'gzip', 'snappy', 'lz4', 'zstd']
} as const satisfies Record<string, readonly string[]>

/** Who must have a message before its `send` resolves. */
export type Acks = typeof choices.acks[number]
/** How a producer chooses the partition of a message. */
export type Partitioner = typeof choices.partitioner[number]
/** How a producer compresses batches. */
export type Compression = typeof choices.compression[number] & keyof typeof Codec

/** Options of whatever runs transactions. */
export interface TransactionIdOptions {
  /** Names this producer for the cluster, for its transactions. Of those with the same id only the one that started last can go on. By default it is random. */
  readonly transactionalId?: string | undefined
  /** Longest time for a transaction, 60 s by default: then it is aborted, whatever its work does. Brokers allow 15 minutes by default. */
  readonly timeout?: Duration | undefined
}

/** Options of `client.producer()`. */
export interface ProducerOptions<Key = Bytes, Value = Bytes>
  extends TransactionIdOptions, SerializerOptions<Key, Value>
{
  /**
   * Who must have a message before its `send` resolves: `all` replicas that are in sync, which is the default and the only one that stores
   * each message once; the partition's `leader`; or `none`, which tells nobody of a loss. Transactions always wait for all.
   */
  readonly acks?: Acks | undefined
  /**
   * Chooses the partition of messages that do not name one: by the hash of the `key`, as Kafka's Java client does, and without a key one
   * partition now and the next one later; `round-robin` and `random` ignore the key; `manual` refuses such messages.
   */
  readonly partitioner?: Partitioner | undefined
  /** Longest time for which a message waits for others to travel with; 0 by default. What is sent at once travels together without it. */
  readonly linger?: Duration | undefined
  /** Bytes at which a batch is full, 1,000,000 by default. The topic's `max.message.bytes` bounds it as well. */
  readonly batchBytes?: Size | undefined
  /** How batches are compressed; `none` by default. */
  readonly compression?: Compression | undefined
  /** Smaller batches are not compressed; 1,024 bytes by default. */
  readonly compressionThreshold?: Size | undefined
}

/** How messages become batches. */
export interface BatchSettings {
  readonly partitioner: Partitioner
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
  'linger',
  'batchBytes',
  'compression',
  'compressionThreshold',
  'serializers'
] as const satisfies ReadonlyArray<keyof ProducerOptions>
const idBytesMax = 1024
const defaultTransactionMs = 60_000
const allowedTimeout =
  "milliseconds, or a text such as '500ms', '90s' or '15m'; from 1 ms to the brokers' limit, which is 15 minutes by default"
const timerMsMax = 2 ** 31 - 1
const lingerMsMax = 60_000
/** Larger batches are not faster. */
const defaultBatchBytes = 1_000_000
const batchBytesMax = 2 ** 30
const defaultThreshold = 1024

/** @throws RingMQError  INVALID_ARGUMENT */
export function producerSettings (options: ProducerOptions<never, never> = {}): ProducerSettings {
  requireObject('options', options, "{ compression: 'zstd' }")
  const problem = optionsProblem(options, optionNames)
  if (problem !== undefined) throw problem
  const { transactionalId, linger = 0 } = options
  const lingerMs = durationMs(linger)
  if (lingerMs === undefined || lingerMs > lingerMsMax) {
    throw invalidArgument('linger', linger, `${allowedDuration}; at most ${lingerMsMax / 1000} s`)
  }
  return {
    transactionalId,
    transactionMs: transactionMsOf(options),
    acks: chosen('acks', options.acks),
    partitioner: chosen('partitioner', options.partitioner),
    compression: chosen('compression', options.compression),
    lingerMs,
    batchBytes: bytes('batchBytes', options.batchBytes, defaultBatchBytes, 1),
    compressionThreshold: bytes('compressionThreshold', options.compressionThreshold, defaultThreshold, 0)
  }
}

/** @throws RingMQError  INVALID_ARGUMENT */
export function transactionMsOf ({ transactionalId, timeout = defaultTransactionMs }: TransactionIdOptions): number {
  if (
    transactionalId !== undefined &&
    (typeof transactionalId !== 'string' || transactionalId === '' || Buffer.byteLength(transactionalId) > idBytesMax)
  ) {
    throw invalidArgument(
      'transactionalId',
      transactionalId,
      `a text of 1 to ${idBytesMax} bytes that is the same after a restart, and no other running producer's`
    )
  }
  const ms = durationMs(timeout)
  if (ms === undefined || ms < 1 || ms > timerMsMax) throw invalidArgument('timeout', timeout, allowedTimeout)
  return ms
}

function chosen<Name extends keyof typeof choices> (
  name: Name,
  value: typeof choices[Name][number] = choices[name][0]
): typeof choices[Name][number] {
  const allowed: readonly string[] = choices[name]
  if (!allowed.includes(value)) throw invalidArgument(name, value, allowed.join(', '))
  return value
}

function bytes (name: string, value: Size | undefined, defaultValue: number, min: number): number {
  const size = value === undefined ? defaultValue : sizeBytes(value)
  if (size !== undefined && size >= min && size <= batchBytesMax) return size
  throw invalidArgument(name, value, `whole bytes from ${min} to ${batchBytesMax}, or a text such as '1MB'`)
}
