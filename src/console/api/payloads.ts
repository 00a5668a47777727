/** Converts the keys and values of one request to bytes, and encodes those that name a subject of the registry. */
import type { RecordHeader } from '../../protocol/record/records.ts'
import { headerNames, type IdPlace, type Part } from '../schemas/wire.ts'
import type { RouteContext } from '../route-context.ts'
import { bytesFrom } from './bytes.ts'
import type { openEncoder } from './registry.ts'
import type { BySubject, NewMessage } from './schemas/messages.ts'
import { explainDenial } from './survey/rights.ts'

interface Encoded {
  readonly bytes: Uint8Array | string | null
  /** The header that names the schema, if there is one. */
  readonly headers: readonly RecordHeader[]
}

export const hasSubject = (given: NewMessage['value']): given is BySubject =>
  given !== null && typeof given !== 'string' && 'subject' in given

export function payloadsFor (context: RouteContext, topic: string) {
  let encode: ReturnType<typeof openEncoder> | undefined
  return async (given: NewMessage['value'], part: Part, index = 0, place?: IdPlace): Promise<Encoded> => {
    if (!hasSubject(given)) return { bytes: bytesFrom(given), headers: [] }
    // The registry is asked with the console's own login, so the broker's check of the send would come too late.
    if (encode === undefined) await explainDenial(context, 'Write', 'topic', topic)
    encode ??= (await import('./registry.ts')).openEncoder(context)
    const { bytes, header } = await encode(given, part, index, place)
    // A caller that has given up on a slow registry may send its request again.
    context.signal.throwIfAborted()
    return { bytes, headers: header === undefined ? [] : [{ key: headerNames[part], value: header }] }
  }
}
