/** One member of a group: what it told about itself, what it was assigned, and what it waits for. */
import type { ActorId } from '../../base/domain/ids.ts'
import type { Deadline } from '../../runtime/deadlines.ts'
import type { SavedMember } from './group-entry.ts'
import type { JoinGroup } from './messages.ts'

/** Who gets the answer to a request that has to wait. */
export interface Caller {
  readonly replyTo: ActorId
  readonly correlation: number
}

export const noBytes = new Uint8Array(0)

/** What a member, a newcomer or a group costs besides its strings and bytes: an estimate that keeps many tiny ones bounded too. */
export const objectBytes = 512
/** The same for a protocol of a member. */
const protocolBytes = 128

/** What a JoinGroup says of a member. */
type JoinSettings = Pick<SavedMember, 'sessionTimeoutMs' | 'rebalanceTimeoutMs' | 'protocols'>

export class Member {
  readonly memberId: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly session: Deadline
  sessionTimeoutMs = 0
  rebalanceTimeoutMs = 0
  /** Protocol name → metadata, in the order of preference. */
  protocols: ReadonlyMap<string, Uint8Array> = new Map()
  assignment: Uint8Array
  /** Its JoinGroup that waits for the others. */
  joining: Caller | null = null
  /** Its SyncGroup that waits for the leader's. */
  syncing: Caller | null = null
  /** Until its first JoinGroup is answered it sends no heartbeats, and its session deadline is the one of that request. */
  isNew = true

  constructor (saved: SavedMember, session: Deadline) {
    this.memberId = saved.memberId
    this.instanceId = saved.instanceId
    this.clientId = saved.clientId
    this.clientHost = saved.clientHost
    this.assignment = saved.assignment
    this.session = session
    this.update(saved)
  }

  update ({ sessionTimeoutMs, rebalanceTimeoutMs, protocols }: JoinSettings): void {
    this.sessionTimeoutMs = sessionTimeoutMs
    this.rebalanceTimeoutMs = rebalanceTimeoutMs
    this.protocols = new Map(protocols)
  }

  /** True when a JoinGroup tells nothing new: same protocols, in the same order, with the same metadata. */
  matches (join: JoinGroup): boolean {
    if (join.protocols.length !== this.protocols.size) return false
    let index = 0
    for (const [name, metadata] of this.protocols) {
      const other = join.protocols[index++]!
      if (other.name !== name || !equalBytes(other.metadata, metadata)) return false
    }
    return true
  }

  /** Keeps no session while it waits for an answer of ours: its connection shows that it lives, or its first JoinGroup has its own bound. */
  get isHeld (): boolean {
    return this.syncing !== null || (this.joining !== null && !this.isNew)
  }

  save (): SavedMember {
    const { memberId, instanceId, clientId, clientHost, sessionTimeoutMs, rebalanceTimeoutMs, protocols, assignment } =
      this
    return {
      memberId,
      instanceId,
      clientId,
      clientHost,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      protocols: [...protocols],
      assignment
    }
  }
}

/** Copies the bytes of a JoinGroup, which only lends them. */
export function joinSettingsOf ({ sessionTimeoutMs, rebalanceTimeoutMs, protocols }: JoinGroup): JoinSettings {
  return {
    sessionTimeoutMs,
    rebalanceTimeoutMs: Math.max(rebalanceTimeoutMs, 0),
    protocols: protocols.map(({ name, metadata }) => [name, new Uint8Array(metadata)])
  }
}

type Protocol = readonly [name: string, metadata: Uint8Array] | JoinGroup['protocols'][number]
type Joining = Pick<SavedMember, 'instanceId' | 'clientId' | 'clientHost'> & { readonly protocols: Iterable<Protocol> }

/** What a member costs by what its JoinGroup says. Its id is short, and a part of {@link objectBytes}. */
export function joinBytes ({ instanceId, clientId, clientHost, protocols }: Joining): number {
  let bytes = objectBytes + textBytes(instanceId, clientId, clientHost)
  for (const protocol of protocols) {
    const [name, metadata] = 'name' in protocol ? [protocol.name, protocol.metadata] : protocol
    bytes += protocolBytes + textBytes(name) + metadata.length
  }
  return bytes
}

export function memberBytes (member: Joining & Pick<SavedMember, 'assignment'>): number {
  return joinBytes(member) + member.assignment.length
}

/** As the log stores them. */
export function textBytes (...texts: ReadonlyArray<string | null | undefined>): number {
  return texts.reduce((bytes, text) => bytes + Buffer.byteLength(text ?? ''), 0)
}

function equalBytes (left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, index) => byte === right[index])
}
