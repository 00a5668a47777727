/** Counts the messages that might have matched a search, but could not be judged. */
import type { Gap } from '../schemas/common.ts'

export const undecoded = 'UNDECODED_MESSAGE'

export class Unjudged {
  /** The count and the first example of each cause. */
  readonly #byCode = new Map<string, { messages: number, readonly example: string }>()

  add (code: string, example: string, messages = 1): void {
    const known = this.#byCode.get(code)
    if (known === undefined) this.#byCode.set(code, { messages, example })
    else known.messages += messages
  }

  addAll (other: Unjudged | undefined): void {
    if (other !== undefined) {
      for (const [code, { example, messages }] of other.#byCode) this.add(code, example, messages)
    }
  }

  get gaps (): Array<Required<Gap>> {
    return Array.from(this.#byCode, ([code, { messages, example }]) => ({
      code,
      detail: `${messages} message${messages === 1 ? '' : 's'} could not be searched; see ${example}`,
      messages
    }))
  }
}

export const misfitKey = 'KEY_FITS_NO_SCHEMA'

export const misfitGaps = (detail: string | undefined): Gap[] =>
  detail === undefined ? [] : [{ code: misfitKey, detail }]
