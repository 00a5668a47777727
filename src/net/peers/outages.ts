/**
 * Tells a peer that has stopped from one that is frozen or cut off. Raft treats both alike, but clients do not: they
 * leave a stopped broker at once, and they wait for a silent one. The result is only a hint.
 */
import type { MemberId } from '../../base/ids.ts'
import type { Outage } from '../../replication/replica/link-messages.ts'
import { sweepMs } from './liveness.ts'

/** The threads' reports of what they have received may be this old. */
const reportMsMax = 2.5 * sweepMs

interface DownPeer {
  /** When a connection first found the peer absent during this outage. */
  absentSince?: number
  /** Whether the latest connection did. */
  isAbsent: boolean
  heardAt: number
}

export class Outages {
  readonly #down = new Map<MemberId, DownPeer>()

  begin (member: MemberId): void {
    this.#down.set(member, { isAbsent: false, heardAt: -Infinity })
  }

  end (member: MemberId): void {
    this.#down.delete(member)
  }

  /** Records how a connection to the peer has failed. */
  failed (member: MemberId, isAbsent: boolean, now: number): void {
    const peer = this.#down.get(member)
    if (peer === undefined) return
    peer.isAbsent = isAbsent
    if (isAbsent) peer.absentSince ??= now
  }

  /** Records that the peer's own connections still work. If its port refuses ours, a firewall does that. */
  heard (member: MemberId, now: number): void {
    const peer = this.#down.get(member)
    if (peer?.absentSince !== undefined && now - peer.absentSince > reportMsMax) peer.heardAt = now
  }

  list (now: number): Array<[MemberId, Outage]> {
    return Array.from(this.#down, ([member, { absentSince, isAbsent, heardAt }]) => {
      if (absentSince === undefined) return [member, 'silent']
      return [member, isAbsent && now - heardAt > reportMsMax ? 'absent' : 'unclear']
    })
  }
}
