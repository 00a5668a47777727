/** Parses the flags that control how messages are sent. */
import type { Compression } from '../../client/producer/producer-options.ts'
import type { TopicWriterOptions } from '../../client/producer/topic-writer.ts'
import { Codec, zlib } from '../../protocol/record/compression.ts'
import { CliError, exitCode } from '../failure.ts'

export function parseCompression (name: string): Compression {
  if (!Object.hasOwn(Codec, name)) {
    throw new CliError(
      `--compression: ${JSON.stringify(name)} is not allowed; allowed: ${Object.keys(Codec).join(', ')}`,
      exitCode.usage
    )
  }
  return name as Compression
}

export function parseAcks (text: string): -1 | 0 | 1 {
  const acks = ({ all: -1, '-1': -1, 1: 1, 0: 0 } as const)[text]
  if (acks === undefined) {
    throw new CliError(`--acks: ${JSON.stringify(text)} is not allowed; allowed: all, 1, 0`, exitCode.usage)
  }
  return acks
}

export function parseKeyHash (text: string): TopicWriterOptions['placeKey'] {
  if (text === 'murmur2') return undefined
  if (text !== 'crc32') {
    throw new CliError(`--key-hash: ${JSON.stringify(text)} is not allowed; allowed: murmur2, crc32`, exitCode.usage)
  }
  const { crc32 } = zlib()
  return (key, count) => crc32(key) % count
}
