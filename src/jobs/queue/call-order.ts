/**
 * Makes a call wait until the earlier calls that it is related to have settled. A storage cannot do that, because one
 * call of the queue may take several requests, on several connections and with retries. relations.ts says which calls
 * are related. A call that has nothing to wait for starts at once.
 *
 * In an outage, the timeouts of a chain of calls must not add up. A call that has waited through more than half of a
 * call that found the storage unavailable therefore fails with the same error, without being sent.
 */
import { systemClock } from '../../base/clock.ts'
import { RingMQError } from '../../client/errors/error.ts'

/** A job's id, or a text that names something else that calls are about. */
export type Label = number | string

export interface Relations {
  /** The call waits for the earlier calls that have any of these labels. */
  readonly after: readonly Label[]
  /** The labels that the call has until it settles. */
  readonly labels?: readonly Label[]
  /** The labels that the call has only while it waits. */
  readonly whileWaiting?: readonly Label[]
  /** Whether the call is related to puts, and so must not overtake those that wait in the backlog. */
  readonly followsPuts?: boolean
  /** Whether the call may end a job. It then follows the earlier puts. */
  readonly mayEnd?: boolean
}

interface Outage {
  readonly error: RingMQError
  readonly halfTimeMs: number
}

/** Calls that have one label. Once a call waits for the group, later calls form the next, which includes this one. */
interface Group {
  readonly label: Label
  count: number
  /** The group that this one includes, until that has ended. */
  earlier: Group | undefined
  outage: Outage | undefined
  ended: PromiseWithResolvers<Outage | undefined> | undefined
}

export class CallOrder {
  /** The newest group of each label. The queue bounds the calls in flight, and so this map. */
  readonly #groups = new Map<Label, Group>()

  async run<T> (relations: Relations, call: () => Promise<T>): Promise<T> {
    const { labels = [], whileWaiting = [] } = relations
    const earlier = this.endOf(relations)
    const groups = labels.map(label => this.#join(label))
    let startMs = systemClock.monotonicMs()
    let outage: Outage | undefined
    try {
      if (earlier !== undefined) {
        const waiting = whileWaiting.map(label => this.#join(label))
        outage = (await earlier).find(found => found !== undefined && startMs <= found.halfTimeMs)
        for (const group of waiting) this.#leave(group, outage)
        if (outage !== undefined) throw outage.error
        startMs = systemClock.monotonicMs()
      }
      return await call()
    } catch (error) {
      if (error instanceof RingMQError && error.code === 'UNAVAILABLE') {
        outage ??= { error, halfTimeMs: (startMs + systemClock.monotonicMs()) / 2 }
      }
      throw error
    } finally {
      for (const group of groups) this.#leave(group, outage)
    }
  }

  /** Resolves when the related calls that are in flight now have settled. Returns undefined if there are none. */
  endOf ({ after }: Relations): Promise<Array<Outage | undefined>> | undefined {
    if (!after.some(label => this.#groups.has(label))) return undefined
    const groups = after.flatMap(label => this.#groups.get(label) ?? [])
    return Promise.all(groups.map(group => (group.ended ??= Promise.withResolvers()).promise))
  }

  /** Ends the waits for the calls that have this label now. */
  stopWaitingFor (label: Label): void {
    for (let group = this.#groups.get(label); group !== undefined; group = group.earlier) {
      group.ended?.resolve(undefined)
    }
  }

  #join (label: Label): Group {
    const newest = this.#groups.get(label)
    if (newest !== undefined && newest.ended === undefined) {
      newest.count++
      return newest
    }
    const count = newest === undefined ? 1 : 2
    const group: Group = { label, count, earlier: newest, outage: undefined, ended: undefined }
    newest?.ended!.promise.then(outage => {
      group.earlier = undefined
      this.#leave(group, outage)
    })
    this.#groups.set(label, group)
    return group
  }

  #leave (group: Group, outage: Outage | undefined): void {
    group.outage = outage ?? group.outage
    if (--group.count > 0) return
    if (this.#groups.get(group.label) === group) this.#groups.delete(group.label)
    group.ended?.resolve(group.outage)
  }
}
