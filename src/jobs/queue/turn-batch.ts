/** Collects the calls of one event loop turn, so that they share one request. */
import { realTimers } from '../../base/host/real-timers.ts'

export interface Call<In, Out> {
  readonly input: In
  readonly resolve: (output: Out) => void
  readonly reject: (error: unknown) => void
}

const callsMax = 1000
const bytesMax = 4 * 2 ** 20

export class TurnBatch<In, Out> {
  readonly #send: (inputs: In[]) => Promise<readonly Out[]>
  readonly #later: (flush: () => void) => void
  #calls: Array<Call<In, Out>> = []
  #bytes = 0

  /** @param send  returns an output for each input, in their order; its error fails all calls of the batch */
  constructor (
    send: (inputs: In[]) => Promise<readonly Out[]>,
    later: (flush: () => void) => void = flush => realTimers.setImmediate(flush)
  ) {
    this.#send = send
    this.#later = later
  }

  add (input: In, bytes = 0): Promise<Out> {
    return new Promise((resolve, reject) => {
      this.#calls.push({ input, resolve, reject })
      this.#bytes += bytes
      if (this.#calls.length === 1) this.#later(() => this.flush())
      else if (this.#calls.length === callsMax || this.#bytes >= bytesMax) this.flush()
    })
  }

  /** Removes the waiting calls, for a caller that sends and settles them itself. */
  take (): Array<Call<In, Out>> {
    const calls = this.#calls
    this.#calls = []
    this.#bytes = 0
    return calls
  }

  flush (): void {
    if (this.#calls.length === 0) return
    const calls = this.take()
    this.#send(calls.map(({ input }) => input)).then(
      outputs => {
        for (const [index, { resolve }] of calls.entries()) resolve(outputs[index]!)
      },
      error => {
        for (const { reject } of calls) reject(error)
      }
    )
  }
}
