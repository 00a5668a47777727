/** Damaged batches that a replica meets: a leader in its own files, a follower in what the leader sends. It reports them, and a leader looks for a way around. */
import type { MemberId, Offset } from '../base/domain/ids.ts'
import type { AppendEntries } from '../raft/messages.ts'
import type { Raft } from '../raft/raft.ts'

/** The leader reads the same batches with every heartbeat. It tries to hand over once in so many reads, because nothing is appended meanwhile. */
const readsBetweenTries = 64

export type OnDamage = (offset: Offset, from: MemberId) => void

export class ReplicaDamage {
  readonly #onDamage: OnDamage
  /** The term whose leader sent damaged batches last. */
  #term = 0
  /** Where batches were read last that turned out to be damaged, and how often in a row. */
  #offset = -1
  #reads = 0

  /** @param onDamage  is told where damaged batches begin and which member has them, once for each leader or offset */
  constructor (onDamage: OnDamage) {
    this.#onDamage = onDamage
  }

  /** A follower has dropped this message. The leader sends the batches again, as if they had been lost. */
  dropped ({ from, term, offset }: AppendEntries): void {
    if (term === this.#term) return
    this.#term = term
    this.#onDamage(offset, from)
  }

  /**
   * A leader has read damaged batches, for a follower or to deliver pending messages. A single read proves nothing: the log may have been cut
   * meanwhile. After the second one another replica that has all records is asked to lead, since it can read them.
   */
  read (offset: Offset, { self, leading }: Raft): void {
    this.#reads = offset === this.#offset ? this.#reads + 1 : 1
    this.#offset = offset
    if (this.#reads === 2) this.#onDamage(offset, self)
    if (this.#reads % readsBetweenTries === 2) leading?.transferToAny()
  }
}
