/**
 * Who asks for a group's offset gets the last one that was acknowledged, or one that was sent later. A commit whose
 * answer was lost may begin to count at any time, but once: when somebody has read it, nobody reads an older one any
 * more.
 */
import type { Commit, FetchedOffset } from '../group-observations.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class AcknowledgedCommitStays implements Invariant {
  readonly #violate: Violate
  /** By group and partition, in the order in which they were sent. */
  readonly #commits = new Map<string, Commit[]>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  commits (commit: Commit): void {
    const key = keyOf(commit)
    const commits = this.#commits.get(key)
    if (commits === undefined) this.#commits.set(key, [commit])
    else commits.push(commit)
  }

  offsetFetched (fetched: FetchedOffset): void {
    const { offset, sentMs, respondedMs } = fetched
    const commits = this.#commits.get(keyOf(fetched)) ?? []
    const found = commits.find(commit => commit.offset === offset)
    const where = `group ${fetched.group}, partition ${fetched.partition}`
    if (found === undefined && offset !== -1) {
      return this.#violate(
        'AcknowledgedCommitStays',
        `${where}: offset ${offset} was read, and nobody has committed it`
      )
    }
    if (found?.rejected === true) {
      return this.#violate('AcknowledgedCommitStays', `${where}: offset ${offset} was read, whose commit was refused`)
    }
    const countsFromMs = found?.countsFromMs ?? -1
    const newer = commits.findLast(commit => commit.countsFromMs < sentMs && commit.sentMs > countsFromMs)
    if (newer !== undefined) {
      this.#violate(
        'AcknowledgedCommitStays',
        `${where}: offset ${offset} was read, though ${newer.offset} was committed after it`
      )
    }
    if (found !== undefined) found.countsFromMs = Math.min(found.countsFromMs, respondedMs)
  }
}

function keyOf ({ group, partition }: { readonly group: string, readonly partition: number }): string {
  return `${group}/${partition}`
}
