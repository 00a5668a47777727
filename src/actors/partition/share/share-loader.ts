/**
 * Loads the code of share groups for a partition's first share request, or for the states that have moved here with it.
 * It holds the requests meanwhile, and takes all of the partition's messages about share groups.
 */
import type { ActorId } from '../../../base/ids.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Message, Outbox } from '../../../runtime/actor.ts'
import { shareLimits } from './limits.ts'
import type { ShareFailed, ShareRequest, ShareUnwatch } from './messages.ts'
import type { ShareIo, ShareServices } from './io.ts'
import type { ShareEvent, ShareGroups } from './share-groups.ts'
import type { MovedState } from './share-state.ts'
import { expectsReply, rejection } from '../messages.ts'

type PartitionIo = Omit<ShareIo, keyof ShareServices>

/** Creates the share groups of a partition. It resolves to undefined if their code cannot be loaded. */
export type LoadShareGroups = (io: PartitionIo) => Promise<ShareGroups | undefined>

export interface ShareLoaded extends Message {
  readonly kind: 'share-loaded'
  readonly groups: ShareGroups | undefined
}

export interface MovedShares {
  /** The states are valid only while the replica leads in this term. */
  readonly term: number
  readonly states: readonly MovedState[]
}

export interface ShareOwner {
  /** Called for each fetch and acknowledgement, with the network actor that has sent it. */
  readonly onTraffic: (gateway: ActorId, out: Outbox, now: number) => void
  /** Called after each event that may have ended the groups' work. */
  readonly onProgress: (out: Outbox, now: number) => void
}

export class ShareLoader {
  groups: ShareGroups | undefined
  readonly #load: LoadShareGroups
  readonly #io: PartitionIo
  readonly #owner: ShareOwner
  readonly #waiting: Array<ShareRequest | ShareUnwatch | ShareFailed> = []
  #isLoading = false
  #moved: MovedShares | undefined

  constructor (load: LoadShareGroups, io: PartitionIo, owner: ShareOwner) {
    this.#load = load
    this.#io = io
    this.#owner = owner
  }

  get isInUse (): boolean {
    return this.#isLoading || (this.groups?.count ?? 0) > 0
  }
  get isIdle (): boolean {
    return this.groups?.isIdle ?? !this.#isLoading
  }
  get awaitsAcknowledgements (): boolean {
    return this.groups?.awaitsAcknowledgements ?? this.#moved !== undefined
  }

  exportState (): MovedShares | undefined {
    const states = this.groups?.exportState() ?? []
    return states.length > 0 ? { term: this.#io.replica.term, states } : this.#moved
  }

  takeOver (moved: MovedShares, out: Outbox): void {
    this.#moved = moved
    this.#beginLoad(out)
  }

  /** @returns whether the message belongs to share groups */
  receive (any: Message | ShareLoaded, out: Outbox, now: number): boolean {
    const message = any as ShareRequest | ShareUnwatch | ShareFailed | ShareEvent | ShareLoaded
    switch (message.kind) {
      case 'share-acknowledge':
      case 'share-acquire':
        this.#owner.onTraffic(message.replyTo, out, now)
        this.#request(message, out, now)
        return true
      case 'share-watch':
      case 'share-unwatch':
      case 'share-failed':
      case 'share-skip':
      case 'share-describe-keys':
        this.#request(message, out, now)
        return true
      case 'share-state-checked':
      case 'share-state-opened':
      case 'share-read':
      case 'share-due':
        this.groups?.handle(message, out, now)
        break
      case 'share-loaded':
        this.#loaded(message, out, now)
        break
      default:
        return false
    }
    this.#owner.onProgress(out, now)
    return true
  }

  #request (request: ShareRequest | ShareUnwatch | ShareFailed, out: Outbox, now: number): void {
    if (this.groups !== undefined) this.groups.request(request, out, now)
    else if (this.#io.replica.role !== 'leader' || this.#waiting.length >= shareLimits.requestsMax) {
      reject(request, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
    } else if (request.kind === 'share-describe-keys' && request.isMonitor !== true && !this.#isLoading) {
      reject(request, ErrorCode.NONE, out)
    } else {
      this.#waiting.push(request)
      if (!this.#isLoading) this.#beginLoad(out)
    }
  }

  #loaded ({ groups }: ShareLoaded, out: Outbox, now: number): void {
    const { role, term } = this.#io.replica
    const moved = this.#moved
    if (moved !== undefined && role === 'leader' && term === moved.term) groups?.takeOver(moved.states, out, now)
    this.groups = groups
    this.#moved = undefined
    this.#isLoading = false
    for (const request of this.#waiting.splice(0)) {
      if (groups === undefined) reject(request, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
      else groups.request(request, out, now)
    }
  }

  #beginLoad (out: Outbox): void {
    this.#isLoading = true
    out.effect({
      run: post => {
        this.#load(this.#io).then(groups => post<ShareLoaded>({ kind: 'share-loaded', groups }))
      }
    })
  }
}

function reject (request: ShareRequest | ShareUnwatch | ShareFailed, errorCode: number, out: Outbox): void {
  if (expectsReply(request)) out.tell(request.replyTo, rejection(request, errorCode))
}
