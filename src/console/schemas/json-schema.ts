/** Messages of JSON Schema are plain JSON. They are not validated, because validators turn a schema into code. */
import { isUtf8 } from 'node:buffer'
import { bufferOf } from '../../base/buffers.ts'
import { JsonText } from '../../base/text/json-text.ts'
import { type Codec, CodecError, codecLimits } from './codec.ts'
import { repaired } from './repaired-json.ts'

export const jsonCodec: Codec = {
  name: '',
  read (bytes) {
    // JSON has no zero byte, and a window begins with one.
    const end = bytes.indexOf(0)
    const own = bufferOf(end < 0 ? bytes : bytes.subarray(0, end))
    const text = own.toString()
    return {
      json: oneLine(text) ?? oneLine(repaired(text)) ?? notJson(),
      flaw: isUtf8(own) ? undefined : 'a string is not valid UTF-8, and has \uFFFD in place of some bytes',
      restBytes: bytes.length - own.length
    }
  },
  encode: json => Buffer.from(oneLine(json) ?? notJson())
}

function oneLine (json: string): string | undefined {
  if (json.length > codecLimits.messageLengthMax) throw new CodecError('it is too long')
  try {
    JSON.parse(json)
  } catch {
    return undefined
  }
  return /\s/.test(json) ? new JsonText(json).text : json
}

function notJson (): never {
  throw new CodecError('it is not JSON')
}
