/** Parses the flags that control how messages are sent. */
import type { Compression } from '../../client/producer/producer-options.ts'
import type { TopicWriterOptions } from '../../client/producer/topic-writer.ts'
import { Codec, zlib } from '../../protocol/record/compression.ts'
import { reject } from '../terminal/times.ts'

export function parseCompression (name: string): Compression {
  if (!Object.hasOwn(Codec, name)) reject('--compression', name, Object.keys(Codec).join(', '))
  return name as Compression
}

export function parseAcks (text: string): -1 | 0 | 1 {
  if (text === 'all') return -1
  return ([-1, 0, 1] as const).find(acks => String(acks) === text) ?? reject('--acks', text, 'all, 1, 0')
}

export function parseKeyHash (text: string): TopicWriterOptions['placeKey'] {
  if (text === 'murmur2') return undefined
  if (text !== 'crc32') reject('--key-hash', text, 'murmur2, crc32')
  const { crc32 } = zlib()
  return (key, count) => crc32(key) % count
}
