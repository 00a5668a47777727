/** A *pipeline* is a client whose writes to several logs depend on each other, so that a bad cut separates them. */
import type { GroupView } from '../group-view.ts'
import type { Violate } from '../invariant.ts'
import type { Caller } from '../clients/caller.ts'

/** Returns a new client of a cluster. Its topic is the output topic by default. */
export type Connect = (name: string, topic?: string) => Caller
/** Adds to one of the numbers that a soak prints. */
export type Count = (name: string, more?: number) => void

export interface RestoredCluster {
  readonly connect: Connect
  /** Everything that was acknowledged before this time must have been restored. */
  readonly cutMs: number
  /** The job queue's log up to the cut. It is undefined if there was no job queue yet. */
  readonly jobs: GroupView | undefined
  readonly violate: Violate
  readonly count: Count
}

export interface Pipeline {
  /** Works in the original cluster for as long as that exists. */
  work(connect: Connect, pauseMs: number): Promise<never>
  check(cluster: RestoredCluster): Promise<void>
}
