/**
 * A frame consists of a big-endian int32 length, a header and a message.
 *
 * ```
 *  request   length:int32 key:int16 version:int16 correlationId:int32 clientId:nullable string [tags] message
 *  response  length:int32 correlationId:int32 [tags] message
 * ```
 * Flexible versions have the tags, except in the ApiVersions response. The client id keeps its non-compact encoding in
 * all versions. Request header version 0 (no client id) is not supported; only one API between old Kafka brokers used
 * it.
 */
import { assert } from '../base/assert.ts'
import type { AnyApi, Codec, ResponseOf } from './api.ts'
import { apiOf } from './apis.ts'
import type { Reader } from './reader.ts'
import type { Fields, ReadOf } from './schema.ts'
import type { Writer } from './writer.ts'

export { lengthBytes, readResponse, writeRequest } from './client-frame.ts'

export interface RequestHeader {
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string | null
  /** The API, or undefined if the key is unknown. */
  readonly api: AnyApi | undefined
  /** The codec that reads the request and writes its response, or undefined if the version is unknown. */
  readonly codec: Codec<any, any> | undefined
}

/**
 * Reads a request's header, and leaves the reader at the message.
 *
 * For an unknown API or version, only the first three fields are read, because the rest may have another layout.
 */
export function readRequestHeader (reader: Reader): RequestHeader {
  const apiKey = reader.int16()
  const apiVersion = reader.int16()
  const correlationId = reader.int32()
  const api = apiOf(apiKey)
  const codec = api?.codec(apiVersion)
  if (codec === undefined) return { apiKey, apiVersion, correlationId, clientId: null, api, codec }
  const clientId = reader.nullableString()
  if (codec.flexible) reader.skipTags()
  return { apiKey, apiVersion, correlationId, clientId, api, codec }
}

/**
 * Reads the message that follows a header. Trailing bytes are ignored, as in Kafka, because some clients send them:
 * librdkafka 2.1 and later sends three after a Metadata request.
 *
 * @throws ProtocolError  the message is malformed
 */
export function readRequest<Request extends Fields> (reader: Reader, codec: Codec<Request, any>): ReadOf<Request> {
  return codec.readRequest(reader)
}

/** Appends a whole response frame. */
export function writeResponse<A extends AnyApi> (
  writer: Writer,
  api: A,
  version: number,
  correlationId: number,
  response: ResponseOf<A>
): void {
  const codec = api.codec(version)
  assert(codec !== undefined, 'responses are written in versions that we advertise')
  writer.beginFrame()
  writer.int32(correlationId)
  if (codec.flexible && !api.plainResponseHeader) writer.uvarint(0)
  codec.writeResponse(writer, response)
  writer.endFrame()
}
