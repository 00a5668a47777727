/** Wraps a password, key or token, so that it cannot leak by accident into logs, error messages or object dumps. */

const hidden = '[hidden]'

/**
 * Prints as `[hidden]` in text, in JSON and in `console.log`. A structured clone is empty, so a value that goes to
 * another thread must be revealed for the transfer and wrapped again on arrival.
 */
export class Secret<T = string> {
  readonly #value: T

  constructor (value: T) {
    this.#value = value
  }

  /** Returns the value. Call it only where the value is used, and do not store the result. */
  reveal (): T {
    return this.#value
  }

  toString (): string {
    return hidden
  }

  toJSON (): string {
    return hidden
  }

  [Symbol.for('nodejs.util.inspect.custom')] (): string {
    return hidden
  }
}
