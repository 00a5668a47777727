/**
 * Fails the reads of clients that wait for the disk of an unfit broker. A read cannot be cancelled, and responses leave
 * in order, so it would hold the client's whole connection although another broker leads by now.
 */
import type { FetchReader, ReadLease } from '../../net/kafka/fetch-reader.ts'

/** A read fails when this many checks have found it unfinished. */
const checksMax = 3
/** While this many failed reads still wait for the disk, new ones fail at once, so that retries cannot pile up. */
export const abandonedMax = 256
const stalled = new Error('the disk is stalled')

type Done<Result> = (error: Error | undefined, result: Result | undefined, position?: number) => void

const release = (lease: ReadLease<unknown>): void => lease.release()

export class StalledReads {
  readonly #open = new Set<{ checks: number, readonly done: Done<never> }>()
  #abandoned = 0

  watch (reader: FetchReader): FetchReader {
    return {
      ...reader,
      read: (directory, plan, bytesMax, minOneBatch, done) =>
        this.#run(over => reader.read(directory, plan, bytesMax, minOneBatch, over), done, release),
      readOrLend: (directory, plan, bytesMax, minOneBatch, done) =>
        this.#run(over => reader.readOrLend(directory, plan, bytesMax, minOneBatch, over), done, release),
      findTimestamp: (plan, done) => this.#run(over => reader.findTimestamp(plan, over as typeof done), done)
    }
  }

  /** Call it once a second. */
  check (isDiskUnfit: boolean): void {
    for (const read of this.#open) {
      if (++read.checks < checksMax || !isDiskUnfit) continue
      this.#open.delete(read)
      this.#abandoned++
      read.done(stalled, undefined)
    }
  }

  #run<Result> (start: (over: Done<Result>) => void, done: Done<Result>, drop?: (late: NoInfer<Result>) => void): void {
    if (this.#abandoned >= abandonedMax) return done(stalled, undefined)
    const read = { checks: 0, done, isOver: false }
    let isListed = false
    start((error, result, position) => {
      read.isOver = true
      if (!isListed || this.#open.delete(read)) return done(error, result, position)
      this.#abandoned--
      if (result !== undefined) drop?.(result)
    })
    // A read from the page cache has already ended, and a set that keeps becoming empty allocates each time.
    isListed = !read.isOver
    if (isListed) this.#open.add(read)
  }
}
