import { ChurnMap } from './churn-map.ts'

interface Interned {
  readonly text: string
  readonly number: number
  readonly bytes: number
  uses: number
}

/** A reference-counted pool that gives each distinct string a small number above 0. Freed numbers are reused (LIFO). */
export class InternedTexts {
  readonly #byText = new ChurnMap<string, Interned>()
  #byNumber: Array<Interned | undefined> = [undefined]
  #free: number[] = []
  #bytes = 0

  get count (): number {
    return this.#byText.size
  }
  /** The total UTF-8 length of the distinct strings in the pool. */
  get bytes (): number {
    return this.#bytes
  }

  /** Returns the string with this number, or '' for the number 0. */
  text (number: number): string {
    return this.#byNumber[number]?.text ?? ''
  }

  /** Returns the number of a string and how many references it has, or undefined if it has none. */
  find (text: string): Readonly<Pick<Interned, 'number' | 'uses'>> | undefined {
    return this.#byText.get(text)
  }

  /** Returns the UTF-8 length of the string with this number. */
  bytesOf (number: number): number {
    return this.#byNumber[number]?.bytes ?? 0
  }

  /** Whether the string with this number has several references. */
  isShared (number: number): boolean {
    return (this.#byNumber[number]?.uses ?? 0) > 1
  }

  /** Adds a reference to the string, and returns the string's number. The empty string is always 0. */
  add (text: string): number {
    if (text === '') return 0
    let interned = this.#byText.get(text)
    if (interned === undefined) {
      interned = { text, number: this.#free.pop() ?? this.#byNumber.length, bytes: Buffer.byteLength(text), uses: 0 }
      this.#byText.set(text, this.#byNumber[interned.number] = interned)
      this.#bytes += interned.bytes
    }
    interned.uses++
    return interned.number
  }

  /** Releases one reference to the string with this number, and frees the string if that was the last. */
  remove (number: number): void {
    const interned = this.#byNumber[number]
    if (interned === undefined || --interned.uses > 0) return
    this.#byText.delete(interned.text)
    this.#bytes -= interned.bytes
    this.#byNumber[number] = undefined
    this.#free.push(number)
    if (this.#byText.size > 0) return
    this.#byNumber = [undefined]
    this.#free = []
  }
}
