/** Converts the keys and values of one request to bytes, and encodes those that name a subject of the registry. */
import type { Part } from '../../schemas/wire.ts'
import type { RouteContext } from '../route-context.ts'
import { bytesFrom } from './bytes.ts'
import type { openEncoder } from './registry.ts'
import type { NewMessage } from './schemas/messages.ts'
import { explainDenial } from './survey/rights.ts'

export function payloadsFor (context: RouteContext, topic: string) {
  let encode: ReturnType<typeof openEncoder> | undefined
  return async (given: NewMessage['value'], part: Part, index = 0): Promise<Uint8Array | string | null> => {
    if (given === null || typeof given === 'string' || !('subject' in given)) return bytesFrom(given)
    // The registry is asked with the console's own login, so the broker's check of the send would come too late.
    if (encode === undefined) await explainDenial(context, 'Write', 'topic', topic)
    encode ??= (await import('./registry.ts')).openEncoder(context)
    const bytes = await encode(given, part, index)
    // A caller that has given up on a slow registry may send its request again.
    context.signal.throwIfAborted()
    return bytes
  }
}
