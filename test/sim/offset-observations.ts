/** What the responses to any client say about the offsets of one partition. */
import type { Entry } from './group-view.ts'

/** The replica that a request was sent to. */
export interface Asked {
  /** Names the client, the broker and the partition. */
  readonly who: string
  /** The replica's term when the request was sent. */
  readonly term: number
  /** Whether it was a leader then that had committed an entry of its term. */
  readonly isEstablished: boolean
  /** It had all offsets below this one committed and on its disk, from the request to the response. */
  readonly settledEnd: number
}

export interface EndTold extends Asked {
  readonly offset: number
  /** Whether it is a last stable offset. */
  readonly isStable: boolean
  /** The offset of the fetch; undefined for ListOffsets. */
  readonly position?: number
}

export interface StartTold extends Asked {
  readonly offset: number
}

/** The response to a search by time. */
export interface TimeFound extends Asked {
  readonly timestamp: number
  readonly committedOnly: boolean
  /** -1 if no message is that new. */
  readonly offset: number
}

export interface FetchSeen extends Asked {
  readonly position: number
  readonly committedOnly: boolean
  readonly batches: readonly Entry[]
  /** The high watermark or the last stable offset in the response, whichever limits this client. */
  readonly end: number
  /** Whether the fetch came back in time with nothing for any partition, which callers take for the end. */
  readonly seemsAtEnd: boolean
}

/** From OffsetForLeaderEpoch, or from the diverging epoch of a fetch. */
export interface EpochEndTold extends Asked {
  /** The epoch that the client sent. */
  readonly epoch: number
  readonly endOffset: number
  /** The offset of the fetch that diverges. */
  readonly position?: number
}

/** One partition of a fetch session, at a response. */
export interface SessionSeen extends Asked {
  readonly broker: number
  readonly atMs: number
  readonly position: number
  readonly committedOnly: boolean
  readonly needsLeader: boolean
  readonly isOmitted: boolean
  /** Whether the response names no partition at all. */
  readonly isEmpty: boolean
  /** The log start and the high watermark in the latest earlier response that named the partition. */
  readonly toldStart: number
  readonly toldEnd: number
}
