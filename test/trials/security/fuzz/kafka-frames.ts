/** Mutated requests of every API in every version. Their names are those of the broker's topics, groups and tubes. */
import { crc32c } from '@node-rs/crc32'
import type { AnyApi } from '../../../../src/protocol/api.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import { readRequest, readRequestHeader } from '../../../../src/protocol/frame.ts'
import { ProtocolError } from '../../../../src/protocol/protocol-error.ts'
import { Reader } from '../../../../src/protocol/reader.ts'
import type { AnyField, Fields } from '../../../../src/protocol/schema.ts'
import { buildBatch } from '../../../../src/protocol/record/records.ts'
import { requestFrame } from '../../../support/raw-client.ts'
import type { Message } from '../../../protocol/values.ts'
import type { Dice } from './dice.ts'
import { framed } from './wire.ts'

const samplesPerVersion = 24
const names = ['own', 'own', 'own', 'own', 'private', 'private', '', '__jobs', '*', 'User:tenant', '__proto__', 'ü\n\0']
const numbers = [0, 0, 0, 0, 1, 1, 2, 3, -1, -1, -2, 100, 30_000]
/** The offsets of a record batch's checksum, and of the bytes that it covers. */
const [crcAt, checkedFrom] = [17, 21]

export class KafkaFrames {
  /** For each API, requests without their length. */
  readonly #samples = new Map<AnyApi, Buffer[]>()
  readonly #apis = Object.values<AnyApi>(apis).filter(({ name }) => !name.startsWith('sasl'))
  readonly #dice: Dice
  readonly #topicIds: readonly string[]

  constructor (dice: Dice, topicIds: readonly string[]) {
    this.#dice = dice
    this.#topicIds = [...topicIds, '0'.repeat(32)]
    for (const api of this.#apis) {
      const [first, last] = api.versions
      const samples = Array.from({ length: (last - first + 1) * samplesPerVersion }, (_, index) => {
        const version = first + Math.floor(index / samplesPerVersion)
        return requestFrame(api, version, this.#struct(api.request as Fields, version)).subarray(4)
      })
      this.#samples.set(api, samples)
    }
  }

  /** Returns a mutated request that still decodes, so that the connection stays open. It is no long poll. */
  decodable (dice: Dice, api = dice.pick(this.#apis)): Buffer {
    for (;;) {
      const body = dice.mutate(dice.pick(this.#samples.get(api)!))
      const request = body.length >= 2 && body.readInt16BE() === api.key ? decode(body) : undefined
      if (request !== undefined && request.acks !== 0 && !(Number(request.maxWaitMs) > 10)) return framed(body)
    }
  }

  /** Returns a request that cannot be decoded, or whose length is false. */
  undecodable (dice: Dice): Buffer {
    for (;;) {
      const body = dice.mutate(dice.pick(this.#samples.get(dice.pick(this.#apis))!))
      if (dice.below(8) === 0) return Buffer.concat([dice.mutate(framed(body).subarray(0, 4)), body])
      if (decode(body) === undefined) return framed(body)
    }
  }

  #struct (fields: Fields, version: number): Message {
    const present = Object.entries(fields).filter(([, field]) => field.has(version))
    return Object.fromEntries(present.map(([name, field]) => [name, this.#value(name, field, version)]))
  }

  #value (name: string, field: AnyField, version: number): unknown {
    const dice = this.#dice
    const { type } = field
    if (name === 'acks') return dice.pick([1, -1])
    if (name === 'maxWaitMs') return 0
    if (field.isNullable(version) && dice.below(3) === 0) return null
    switch (type.kind) {
      case 'struct':
        return this.#struct(type.fields, version)
      case 'array':
        return Array.from({ length: dice.pick([0, 1, 1, 1, 2]) }, () => this.#value(name, type.element, version))
      case 'bool':
        return dice.below(2) === 0
      case 'string':
        return dice.pick(names)
      case 'uuid':
        return dice.pick(this.#topicIds)
      case 'byteString':
        return name === 'records' ? this.#batch() : dice.bytes(dice.below(12))
      case 'uint16':
        return dice.below(3)
      default:
        return type.kind === 'int8' ? dice.below(6) : dice.pick(numbers)
    }
  }

  /** The checksum of a mutated batch is made right again, so that the broker goes on to its records. */
  #batch (): Uint8Array {
    const dice = this.#dice
    const records = [0, 1].map(() => ({ timestamp: 1, key: dice.bytes(2), value: dice.bytes(5) }))
    const sound = buildBatch({ records })
    const batch = dice.below(3) === 0 ? Buffer.from(sound) : dice.mutate(sound)
    if (batch.length > checkedFrom) batch.writeUInt32BE(crc32c(batch.subarray(checkedFrom)), crcAt)
    return batch
  }
}

function decode (body: Buffer): Message | undefined {
  // Most mutations fail to decode, and their stack traces would take most of the fuzzer's time.
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0
  try {
    const reader = new Reader(body)
    const { api, apiVersion, codec } = readRequestHeader(reader)
    return codec === undefined || !api!.serves(apiVersion) ? undefined : readRequest(reader, codec) as Message
  } catch (error) {
    if (error instanceof ProtocolError) return undefined
    throw error
  } finally {
    Error.stackTraceLimit = stackTraceLimit
  }
}
