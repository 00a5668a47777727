/**
 * The file to which all consumers of a group append their events, as lines of `TIME CONSUMER EVENT ARGUMENTS…`. Each
 * line is one write, so the file has the events of all processes in their real order.
 */
import { closeSync, openSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'

/** The trial that a history belongs to. */
export interface HistoryOwner {
  readonly folder: string
  fail(error: unknown): void
  atEnd(cleanup: () => Promise<unknown>): void
}

export interface History {
  /** @throws if the event breaks a guarantee */
  add(consumer: string, event: string, args: readonly string[], atMs: number): void
}

const readIntervalMs = 100

export class HistoryFile {
  readonly descriptor: number
  /** The consumers that have reported their end. All their events have been judged. */
  readonly closed = new Set<string>()
  readonly #path: string
  readonly #history: History
  #incompleteLine = ''

  /** Passes each event to the history, and fails the trial at the first violation. */
  constructor (rig: HistoryOwner, group: string, history: History) {
    this.#path = join(rig.folder, `${group}.history`)
    this.#history = history
    this.descriptor = openSync(this.#path, 'a')
    const reading = openSync(this.#path, 'r')
    const timer = setInterval(() => this.#judge(rig, readFileSync(reading, 'latin1')), readIntervalMs)
    rig.atEnd(async () => {
      clearInterval(timer)
      closeSync(reading)
      closeSync(this.descriptor)
    })
  }

  /** Adds an event of the trial itself, such as a kill. */
  append (subject: string, event: string): void {
    writeSync(this.descriptor, `${Date.now()} ${subject} ${event}\n`)
  }

  #judge (rig: HistoryOwner, text: string): void {
    const lines = (this.#incompleteLine + text).split('\n')
    this.#incompleteLine = lines.pop()!
    for (const line of lines) {
      const [time, consumer = '', event = '', ...args] = line.split(' ')
      try {
        this.#history.add(consumer, event, args, Number(time))
        if (event === 'closed') this.closed.add(consumer)
      } catch (cause) {
        rig.fail(new Error(`${this.#path} has a violation at "${line}"`, { cause }))
      }
    }
  }
}
