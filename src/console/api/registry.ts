/** The console's use of the schema registry. This file is loaded for the first message that has a schema. */
import { writeJson } from '../../base/text/json-text.ts'
import { CodecError, FirstMessageError } from '../schemas/codec.ts'
import { Decoder } from '../schemas/decoder.ts'
import { RegistryError } from '../schemas/registry-client.ts'
import { type Encoder, Registry, registryLimits } from '../schemas/registry.ts'
import { encodeKey } from '../schemas/typed-key.ts'
import type { IdPlace, Part } from '../schemas/wire.ts'
import type { RouteContext } from '../route-context.ts'
import { conflict, invalid, notFound, Refusal } from './problem.ts'
import type { BySubject, Subjects } from './schemas/messages.ts'

const advice = 'start the brokers with schema_registry.url'
/** The most schemas in a batch that is sent by subject. */
const subjectsMax = 16
const subjectWaitMs = 2000
/** A schema's defaults can make the messages much larger than the request. */
const encodedBytesMax = 16 * 2 ** 20

let shared: Registry | undefined
const registryOf = ({ registry }: RouteContext): Registry | undefined => registry && (shared ??= new Registry(registry))

export const openDecoder = (context: RouteContext, topic: string, waitMs: number): Decoder =>
  new Decoder(registryOf(context) ?? advice, topic, waitMs)

export async function subjectsOf (context: RouteContext, topic: string): Promise<Subjects> {
  const find = async (part: Part) => await registryOf(context)?.subjectOf(topic, part, subjectWaitMs) ?? null
  const [key, value] = await Promise.all([find('key'), find('value')]).catch(({ message }: RegistryError) => {
    throw new Refusal(503, 'SCHEMA_REGISTRY_UNAVAILABLE', message)
  })
  return { key, value }
}

/** Returns a function that encodes the keys and values of one request. Both throw a Refusal. */
export function openEncoder (context: RouteContext) {
  const registry = registryOf(context)
  if (registry === undefined) throw conflict('NO_SCHEMA_REGISTRY', `a subject needs a schema registry; ${advice}`)
  const encoders = new Map<string, Encoder>()
  let heapBytes = 0
  let encodedBytes = 0
  return async (given: BySubject, part: Part, index: number, place?: IdPlace) => {
    const name = JSON.stringify([given.subject, given.version, given.messageType, place])
    try {
      if (!encoders.has(name)) {
        const encoder = await registry.encoder(given, place)
        heapBytes += encoder.heapBytes
        if (heapBytes > registryLimits.heapBytesMax) throw invalid('the schemas of this batch take too much memory')
        encoders.set(name, encoder)
      }
      if (encoders.size > subjectsMax) throw invalid(`a batch may use at most ${subjectsMax} schemas`)
      const [encode, json] = [encoders.get(name)!, 'text' in given ? given.text : writeJson(given.json)]
      const bytes = part === 'key' ? encodeKey(encode, json) : encode(json)
      encodedBytes += bytes.length
      if (encodedBytes <= encodedBytesMax) return { bytes, header: encode.header }
      throw new Refusal(413, 'MESSAGE_TOO_LARGE', `the encoded messages exceed ${encodedBytesMax / 2 ** 20} MiB`)
    } catch (error) {
      if (error instanceof CodecError) {
        const hint = error instanceof FirstMessageError ? '; choose the Protobuf message (messageType)' : ''
        throw invalid(`the ${part} of message ${index + 1} does not fit ${given.subject}: ${error.message}${hint}`)
      }
      if (!(error instanceof RegistryError)) throw error
      throw error.problem === 'notFound'
        ? notFound(error.message, 'SCHEMA_NOT_FOUND')
        : new Refusal(503, 'SCHEMA_REGISTRY_UNAVAILABLE', error.message)
    }
  }
}
