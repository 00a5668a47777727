/** Implements --key, and counts the messages whose key it cannot judge. */
import type { Decoding } from '../../console/schemas/schema.ts'
import { TypedKey } from '../../console/schemas/typed-key.ts'
import { type Content, frameOf } from '../../console/schemas/wire.ts'
import { CliError, exitCode } from '../failure.ts'
import { printNote } from '../terminal/output.ts'
import { plural } from '../terminal/table.ts'
import type { MessageDecoder } from './message-decoder.ts'

const needsDecode = 'some keys seem to have a schema; add --decode'
const plainNeedsDecode = 'the key is stored as a binary number or with a window; add --decode'

export class KeySearch {
  readonly #key: TypedKey | undefined
  readonly #decoder: MessageDecoder | undefined
  /** A search without an end says at once what any other says at its end. */
  #warnsEarly: boolean
  #unjudged = 0
  #advice = needsDecode
  /** Stays unset for keys that may have no schema at all. */
  #failure: Decoding['outage'] | 'failed'

  constructor (
    { key, follow = false }: { key?: string | undefined, follow?: boolean | undefined },
    decoder: MessageDecoder | undefined
  ) {
    this.#key = key === undefined ? undefined : new TypedKey(key)
    this.#decoder = decoder
    this.#warnsEarly = follow
  }

  /**
   * Returns a promise only if it has to decode the key.
   * @param isRepeated  whether the search has met this message before
   */
  matches (content: Content, isRepeated = false): boolean | Promise<boolean> {
    const [key, decoder] = [this.#key, this.#decoder]
    if (key === undefined || key.hasBytes(content.key)) return true
    const frame = frameOf(content, 'key')
    const isPlain = key.hasPlainForm(content.key)
    if (decoder === undefined) {
      if (isPlain) this.#advice = plainNeedsDecode
      else if (frame === undefined) return false
      if (!isRepeated) this.#unjudged++
      this.#warnEarly(this.#advice)
      return false
    }
    if (isPlain || frame === undefined) return isPlain
    return decoder.decodeKey(frame).then(decoding => {
      const verdict = key.judge(decoding)
      this.#warnEarly(key.misfit)
      if (typeof verdict === 'boolean') return verdict
      if (!isRepeated) this.#unjudged++
      if (decoding.doubt === undefined) this.#failure ??= decoding.outage ?? 'failed'
      decoder.note('--key may miss messages', verdict)
      return false
    })
  }

  /** Reports what the search may have missed. @throws CliError */
  finish (): void {
    if (this.#key?.misfit !== undefined) printNote(`note: ${this.#key.misfit}`)
    if (this.#unjudged === 0) return
    const text = `the search is incomplete: ${plural(this.#unjudged, 'message')} could not be searched`
    if (this.#failure !== undefined) throw new CliError(text, exitCode[this.#failure])
    if (this.#decoder === undefined) throw new CliError(`${text}, because ${this.#advice}`)
    printNote(`note: ${text}`)
  }

  #warnEarly (reason: string | undefined): void {
    if (!this.#warnsEarly || reason === undefined) return
    this.#warnsEarly = false
    printNote(`note: --key may miss messages, because ${reason}`)
  }
}
