/** One member of a group: its join settings, its assignment, and its waiting requests. */
import type { ActorId } from '../../../base/ids.ts'
import { type RandomSource, uuidHex } from '../../../base/prng.ts'
import type { Deadline } from '../../../runtime/deadlines.ts'
import type { SavedMember } from './group-entry.ts'
import type { JoinGroup } from './messages.ts'

/** The reply address of a request that has to wait. */
export interface Caller {
  readonly replyTo: ActorId
  readonly correlation: number
}

export const noBytes = new Uint8Array(0)

/**
 * The estimated fixed memory cost in bytes of a group, a member or a client that is about to join, excluding strings
 * and metadata. With this charge, the byte limit also bounds the number of tiny objects.
 */
export const objectBytes = 512
/** The estimated memory cost of one protocol of a member, excluding its name and metadata. */
const protocolBytes = 128
/** Client ids are truncated to this length when they become part of member ids, which are sent and stored often. */
const clientIdLengthMax = 255

/** The settings that a member sends in JoinGroup. */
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
  /** The member's JoinGroup, while it waits for the other members. */
  joining: Caller | null = null
  /** The member's SyncGroup, while it waits for the leader's assignment. */
  syncing: Caller | null = null
  /**
   * Whether the member's first JoinGroup is still waiting. A new member sends no heartbeats, and its session deadline
   * is the timeout of that request.
   */
  isNew = true
  /** Whether the member was taken over from an earlier coordinator, and has not renewed its session since. */
  isRestored = false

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

  /** Whether a JoinGroup changes nothing: it has the same protocols, in the same order, with the same metadata. */
  matches (join: JoinGroup): boolean {
    if (join.protocols.length !== this.protocols.size) return false
    let index = 0
    for (const [name, metadata] of this.protocols) {
      const other = join.protocols[index++]!
      if (other.name !== name || Buffer.compare(other.metadata, metadata) !== 0) return false
    }
    return true
  }

  /**
   * Whether the session timeout is paused because the member is waiting for the coordinator's response. A new member's
   * first JoinGroup does not pause it, because that request has its own timeout.
   */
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

export function newMemberId ({ instanceId, clientId }: JoinGroup, random: RandomSource): string {
  return `${(instanceId ?? clientId).slice(0, clientIdLengthMax)}-${uuidHex(random)}`
}

/** Returns the settings of a JoinGroup. The metadata is copied, because the request's buffer is reused. */
export function joinSettingsOf ({ sessionTimeoutMs, rebalanceTimeoutMs, protocols }: JoinGroup): JoinSettings {
  return {
    sessionTimeoutMs,
    rebalanceTimeoutMs: Math.max(rebalanceTimeoutMs, 0),
    protocols: protocols.map(({ name, metadata }) => [name, new Uint8Array(metadata)])
  }
}

type Protocol = readonly [name: string, metadata: Uint8Array] | JoinGroup['protocols'][number]
type Joining = Pick<SavedMember, 'instanceId' | 'clientId' | 'clientHost'> & { readonly protocols: Iterable<Protocol> }

/** Estimates a member's memory cost from its JoinGroup. The short member id is covered by {@link objectBytes}. */
export function joinBytes ({ instanceId, clientId, clientHost, protocols }: Joining): number {
  return objectBytes + textBytes(instanceId, clientId, clientHost) + protocolsBytes(protocols)
}

export function protocolsBytes (protocols: Iterable<Protocol>): number {
  let bytes = 0
  for (const protocol of protocols) {
    const [name, metadata] = 'name' in protocol ? [protocol.name, protocol.metadata] : protocol
    bytes += protocolBytes + textBytes(name) + metadata.length
  }
  return bytes
}

export function memberBytes (member: Joining & Pick<SavedMember, 'assignment'>): number {
  return joinBytes(member) + member.assignment.length
}

/** Returns the total size of the strings in UTF-8, which is how the log stores them. */
export function textBytes (...texts: ReadonlyArray<string | null | undefined>): number {
  return texts.reduce((bytes, text) => bytes + Buffer.byteLength(text ?? ''), 0)
}
