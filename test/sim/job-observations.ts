/** What clients of the job queue were told, as the invariants hear of it. Times are of the world. */

/** Jobs that were put; their client knows their numbers. */
export interface JobsStored {
  /** The cluster. */
  readonly place: string
  readonly ids: readonly number[]
}

/** A job with an idempotency key was put, or there was one. */
export interface OwnJobStored {
  readonly place: string
  /** With its tube. */
  readonly ownId: string
  readonly id: number
  readonly isKnown: boolean
  readonly requestedMs: number
  readonly atMs: number
}

/** A worker has a job: the same object from its first word to its last one. */
export interface JobHeld {
  readonly place: string
  readonly id: number
  readonly token: number
  readonly worker: string
  readonly text: string
  /** When it was asked for: its time cannot have begun before. */
  readonly requestedMs: number
  readonly fromMs: number
  /** Its TTR by the fastest clock. */
  readonly ttrMs: number
  /** Until then nobody else may have it; earlier, once its worker has said what becomes of it. */
  untilMs: number
}

/** A pause of a tube was acknowledged. */
export interface TubePaused {
  readonly tube: string
  readonly pauseMs: number
  readonly requestedMs: number
}

/** The job was to be deleted by who had it. */
export interface JobDeleted {
  readonly place: string
  readonly id: number
  readonly token: number
  /** Undefined: nobody knows. */
  readonly isDone: boolean | undefined
  readonly requestedMs: number
  readonly atMs: number
}

/** When all is over, and nothing is left in any tube. */
export interface JobsEnded {
  readonly place: string
}
