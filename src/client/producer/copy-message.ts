/**
 * A program may reuse a message, its headers and its buffers as soon as a call returns. Usually the call has written
 * them to a batch by then. A message that must wait for anything is copied instead.
 */
import { isDate, isUint8Array } from '../../base/host/realms.ts'
import type { HeaderValue, RawMessage } from '../arguments.ts'
import type { WithHeaders } from './header-block.ts'
import { storedDelays } from './stored-delays.ts'

type Message = RawMessage & WithHeaders

/** The fields that a spread would miss if they are getters of a class. */
const fields = ['topic', 'key', 'value', 'headers', 'repeatedHeaders', 'partition', 'timestamp', 'offset', 'delay']

/** Returns a copy of a validated message that later changes to the original do not affect. */
export function copyMessage<M extends Message> (message: M): M {
  const copy = { ...message }
  for (const name of fields as Array<keyof M>) if (name in message) copy[name] = message[name]
  detachContent(copy)
  return copy
}

/** Replaces the bytes, headers and date in a shallow copy of a message with copies. */
export function detachContent (message: { -readonly [Name in keyof Message]: Message[Name] }): void {
  const { key, value, timestamp, headers, repeatedHeaders } = message
  if (typeof key === 'object') message.key = copyValue(key)
  if (typeof value === 'object') message.value = copyValue(value)
  if (timestamp !== undefined && isDate(timestamp)) message.timestamp = new Date(timestamp)
  if (headers === undefined) return
  const copies: Record<string, HeaderValue> = message.headers = copyHeaders(headers)
  if (repeatedHeaders === undefined) return
  const repeated = message.repeatedHeaders = copyHeaders(repeatedHeaders)
  for (const name in repeated) {
    // `HeaderBlock` recognises a repeated header that the program has not changed by the identity of its last value.
    const all = repeatedHeaders[name]
    if (Array.isArray(all) && name in headers && all.at(-1) === headers[name]) copies[name] = repeated[name]!.at(-1)!
  }
}

function copyHeaders<Headers extends Readonly<Record<string, HeaderValue>>> (headers: Headers): Headers {
  const copy = { ...headers }
  for (const name in headers) copy[name] = copyValue(headers[name]!)
  return copy
}

function copyValue<Value extends HeaderValue> (value: Value): Value {
  if (Array.isArray(value)) return value.map(copyValue) as HeaderValue as Value
  return isUint8Array(value) && !storedDelays.has(value) ? Buffer.from(value) as HeaderValue as Value : value
}
