/**
 * Reports damaged batches, which a leader finds in its own files and a follower in the leader's messages. A leader also
 * tries to transfer leadership to another replica, and has its files checked, which leads to their repair.
 */
import type { MemberId, Offset } from '../../base/ids.ts'
import type { Log } from '../../storage/log/log.ts'
import type { AppendEntries } from '../raft/messages.ts'
import type { Raft } from '../raft/raft.ts'
import { readsBetweenTries, UnreadableData } from './unreadable-data.ts'

export type OnDamage = (offset: Offset, from: MemberId) => void

/** A failed read may have begun far before the damage, so the check goes on for as much as a segment can hold. */
const checkedBytes = 2 ** 31

export class ReplicaDamage {
  readonly #onDamage: OnDamage
  readonly #log: Log
  /** The last term in which the leader sent damaged batches. */
  #term = 0
  /** The offset of the last read that returned damaged batches, and the number of consecutive such reads there. */
  #offset = -1
  #reads = 0
  #unreadable: UnreadableData | undefined

  /**
   * @param onDamage  receives the offset of the damaged batches and the member that holds them, once per leader or
   *   offset
   */
  constructor ({ onDamage, log }: { readonly onDamage: OnDamage, readonly log: Log }) {
    this.#onDamage = onDamage
    this.#log = log
  }

  /**
   * Records that this follower dropped a message with damaged batches, and reports the damage once per term. The leader
   * resends the batches as if they had been lost.
   */
  dropped ({ from, term, offset }: AppendEntries): void {
    if (term === this.#term) return
    this.#term = term
    this.#onDamage(offset, from)
  }

  /**
   * Records that a leader read damaged batches for a follower. One such read proves nothing, because the log may have
   * been truncated meanwhile. After a second one at the same offset, the damage is reported and the leader tries to
   * transfer leadership to a caught-up replica, which has its own copy.
   */
  read (offset: Offset, { self, leading }: Raft): void {
    this.#reads = offset === this.#offset ? this.#reads + 1 : 1
    this.#offset = offset
    if (this.#reads === 2) this.#found(offset, self)
    if (this.#reads % readsBetweenTries === 2) leading?.transferToAny()
  }

  /** Records a failed read of data that each new leader would try to read again; see {@link UnreadableData}. */
  readNamed (name: string, offset: Offset, raft: Raft): void {
    this.#unreadable ??= new UnreadableData()
    if (this.#unreadable.failed(name, raft)) this.#found(offset, raft.self)
  }

  #found (offset: Offset, self: MemberId): void {
    this.#onDamage(offset, self)
    this.#log.damage.suspect(offset, checkedBytes)
  }
}
