/**
 * A log level in shared memory. When one thread changes it, the loggers of all threads follow. It is a single byte on
 * which no other data depends, so plain reads and writes suffice.
 */
const ascending = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const

export type LogLevel = typeof ascending[number]

export function createSharedLevel (level: LogLevel): SharedArrayBuffer {
  const memory = new SharedArrayBuffer(1)
  new SharedLevel(memory).set(level)
  return memory
}

export class SharedLevel {
  readonly #byte: Uint8Array

  constructor (memory: SharedArrayBuffer) {
    this.#byte = new Uint8Array(memory)
  }

  get (): LogLevel {
    return ascending[this.#byte[0]!]!
  }

  set (level: LogLevel): void {
    this.#byte[0] = ascending.indexOf(level)
  }
}
