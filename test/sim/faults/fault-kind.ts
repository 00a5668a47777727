/** What a kind of fault is: one entry of a table. */
import type { RandomSource } from '../../../src/base/prng.ts'
import type { ClientNetwork } from '../client-network.ts'
import type { PeerNetwork } from '../peer-network.ts'
import type { SimBroker } from '../sim-broker.ts'
import type { World } from '../world.ts'

export interface Battlefield {
  readonly world: World
  readonly brokers: readonly SimBroker[]
  readonly clients: ClientNetwork
  readonly peers: PeerNetwork
  readonly random: RandomSource
  /** What a script aims at: the other end of a cut link, and the folder of a partition. Else they are drawn. */
  readonly peer?: number | undefined
  readonly partition?: string | undefined
}

export interface FaultKind {
  readonly name: string
  /** Needs several brokers that talk to each other. */
  readonly multi?: boolean
  /** May cost one broker what was written and not synced. */
  readonly losesUnsynced?: boolean
  /** May cost all of them that. */
  readonly losesAllUnsynced?: boolean
  /** It is not one broker's trouble alone. */
  readonly everywhere?: boolean
  /** It happens once in a run at most: a majority always has what is committed. */
  readonly once?: boolean
  /** Only seeds that look into corners have it, see `lookIntoCorners` in swarm.ts. */
  readonly corner?: boolean
  /** Longest it lasts, in milliseconds. */
  readonly lastsMs: number
  /** The note which proves that the fault had an effect on its broker. Left out if it always has one. */
  readonly evidence?: string
  /**
   * Begins it at one broker, and returns how it ends. Ending it after the broker's run is over does no harm.
   * @param strength  from 0 to 1
   */
  begin(field: Battlefield, broker: SimBroker, strength: number): () => void
}
