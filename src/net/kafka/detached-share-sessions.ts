/**
 * Keeps the share sessions whose connections closed while the client had unacknowledged records. franz-go closes a
 * connection after 30 idle seconds, even if a response waits in its buffer, and continues the session on a new one. If
 * the session were gone, it would drop the acknowledgements of those records.
 *
 * Every thread keeps a copy of such a session, for 32 lock durations and within about 10 MB. A request with exactly the
 * next epoch resumes it.
 */
import { lockDurationsMax } from '../../actors/partition/share/messages.ts'
import type { Message } from '../../base/effect.ts'
import { openShareSession, type SessionPartition, type ShareSession } from './share-session.ts'

/** The limits for one session and for a thread, in the units of {@link sizeOf}. */
const sessionSizeMax = 1000
const sizeMax = 50_000

interface Member {
  readonly groupId: string | null
  readonly memberId: string | null
}

type Kept = Pick<ShareSession, 'epoch' | 'lockMs' | 'openResponses'> & { readonly partitions: SessionPartition[] }

/** Tells every thread that a share session's connection has closed, because the next one may reach any of them. */
export interface ShareSessionDetached extends Message {
  readonly kind: 'share-session-detached'
  readonly key: string
  /** If absent, the message only removes an earlier session of the member. */
  readonly kept: Kept | undefined
}

const keyOf = ({ groupId, memberId }: Member): string => JSON.stringify([groupId, memberId])

/** A unit is about 200 bytes. */
const sizeOf = (key: string, { partitions, openResponses }: Kept): number =>
  openResponses.reduce((size, { parts }) => size + parts.length, partitions.length + Math.ceil(key.length / 100))

export function detach (session: ShareSession): ShareSessionDetached {
  const { epoch, lockMs, openResponses } = session
  const key = keyOf(session)
  const kept = { epoch, lockMs, openResponses, partitions: [...session.partitions.values()] }
  const isKept = openResponses.length > 0 && sizeOf(key, kept) <= sessionSizeMax
  return { kind: 'share-session-detached', key, kept: isKept ? kept : undefined }
}

export class DetachedShareSessions {
  /** Oldest first. */
  readonly #sessions = new Map<string, Kept & { readonly endsAt: number }>()
  #size = 0

  add ({ key, kept }: ShareSessionDetached, now: number): void {
    this.#delete(key)
    if (kept === undefined) return
    this.#sessions.set(key, { ...kept, endsAt: now + lockDurationsMax * kept.lockMs })
    this.#size += sizeOf(key, kept)
    while (this.#size > sizeMax) this.#delete(this.#sessions.keys().next().value!)
  }

  /**
   * Returns a copy of the session that the request continues. Any other epoch means that the broker has missed a
   * request, which may have added partitions. The original stays, because the client's rights are checked only later.
   */
  resume (request: Member & { readonly shareSessionEpoch: number }): ShareSession | undefined {
    const kept = this.#sessions.size === 0 ? undefined : this.#sessions.get(keyOf(request))
    if (kept?.epoch !== request.shareSessionEpoch - 1) return undefined
    return {
      ...openShareSession(request.groupId!, request.memberId!),
      epoch: kept.epoch,
      lockMs: kept.lockMs,
      openResponses: structuredClone(kept.openResponses),
      partitions: new Map(kept.partitions.map(partition => [partition.key, { ...partition }]))
    }
  }

  sweep (now: number): void {
    for (const [key, { endsAt }] of this.#sessions) if (endsAt <= now) this.#delete(key)
  }

  #delete (key: string): void {
    const kept = this.#sessions.get(key)
    if (kept !== undefined) this.#size -= sizeOf(key, kept)
    this.#sessions.delete(key)
  }
}
