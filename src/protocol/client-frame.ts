/**
 * Reads and writes frames for clients. Unlike frame.ts, which documents the layout, this file does not load all APIs.
 */
import { assert } from '../base/assert.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from './api.ts'
import type { Reader } from './reader.ts'
import type { Writer } from './writer.ts'

/** The size of the length prefix of every frame. */
export const lengthBytes = 4

/** Appends a whole request frame. */
export function writeRequest<A extends AnyApi> (
  writer: Writer,
  api: A,
  version: number,
  header: { correlationId: number, clientId: string | null },
  request: RequestToWrite<A>
): void {
  const codec = api.codec(version)
  assert(codec !== undefined, 'requests are written in versions that we know')
  writer.beginFrame()
  writer.int16(api.key)
  writer.int16(version)
  writer.int32(header.correlationId)
  writer.nullableString(header.clientId)
  if (codec.flexible) writer.uvarint(0)
  codec.writeRequest(writer, request)
  writer.endFrame()
}

/** Reads a response, from just after its length prefix to its last byte. */
export function readResponse<A extends AnyApi> (
  reader: Reader,
  api: A,
  version: number
): { correlationId: number, response: ResponseToRead<A> } {
  const codec = api.codec(version)
  assert(codec !== undefined, 'responses are read in versions that we know')
  const correlationId = reader.int32()
  if (codec.flexible && !api.plainResponseHeader) reader.skipTags()
  const response = codec.readResponse(reader) as ResponseToRead<A>
  reader.expectEnd()
  return { correlationId, response }
}
