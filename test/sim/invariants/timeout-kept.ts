/** Without faults, a transaction ends soon after its timeout, however often its coordinator changes meanwhile. */
import type { GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'

/** For changes of leaders that hold up the abort and its markers. */
const slackMs = 6000

interface Progress {
  /** By producer id, when the first batch of its open transaction was committed. */
  readonly openMs: Map<number, number>
  /** How many of the committed entries were looked at. */
  seen: number
}

export class TimeoutKept implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  readonly #progress = new WeakMap<GroupView, Progress>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  moved (group: GroupView): void {
    let progress = this.#progress.get(group)
    if (progress === undefined) this.#progress.set(group, progress = { openMs: new Map(), seen: 0 })
    const { openMs } = progress
    for (; progress.seen < group.committed.length; progress.seen++) {
      const { isTransactional, producerId, marker } = group.committed[progress.seen]!
      if (isTransactional !== true) continue
      const sinceMs = openMs.get(producerId)
      if (marker === undefined) openMs.set(producerId, sinceMs ?? this.#promises.nowMs())
      else if (openMs.delete(producerId)) this.#ended(group, producerId, sinceMs!)
    }
  }

  #ended ({ name }: GroupView, producerId: number, sinceMs: number): void {
    const { nowMs, soundFromMs, transactionTimeoutMs: timeoutMs } = this.#promises
    if (nowMs() <= Math.max(sinceMs, soundFromMs()) + timeoutMs + slackMs) return
    const times = `open for ${Math.round(nowMs() - sinceMs)} ms, with a timeout of ${timeoutMs} ms`
    this.#violate('TimeoutKept', `${name}: a transaction of producer ${producerId} was ${times}`)
  }
}
