/** Loads the code of share groups for a partition's first share request, and holds the requests meanwhile. */
import { ErrorCode } from '../../../domain/error-code.ts'
import type { Message, Outbox } from '../../../runtime/actor.ts'
import { shareLimits } from '../share/limits.ts'
import type { ShareFailed, ShareRequest, ShareUnwatch } from '../share/messages.ts'
import type { SharePorts, ShareServices } from '../share/ports.ts'
import type { ShareGroups } from '../share/share-groups.ts'
import { expectsReply, rejection } from '../messages.ts'

type PartitionPorts = Omit<SharePorts, keyof ShareServices>

/** Creates the share groups of a partition. It resolves to undefined if their code cannot be loaded. */
export type LoadShareGroups = (ports: PartitionPorts) => Promise<ShareGroups | undefined>

export interface ShareLoaded extends Message {
  readonly kind: 'share-loaded'
  readonly groups: ShareGroups | undefined
}

export class ShareLoader {
  groups: ShareGroups | undefined
  readonly #load: LoadShareGroups
  readonly #ports: PartitionPorts
  readonly #waiting: Array<ShareRequest | ShareUnwatch | ShareFailed> = []

  constructor (load: LoadShareGroups, ports: PartitionPorts) {
    this.#load = load
    this.#ports = ports
  }

  get isInUse (): boolean {
    return (this.groups?.count ?? this.#waiting.length) > 0
  }

  request (request: ShareRequest | ShareUnwatch | ShareFailed, out: Outbox, now: number): void {
    if (this.groups !== undefined) this.groups.request(request, out, now)
    else if (this.#ports.replica.role !== 'leader' || this.#waiting.length >= shareLimits.requestsMax) {
      reject(request, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
    } else if (request.kind === 'share-describe-keys' && request.isMonitor !== true) {
      reject(request, ErrorCode.NONE, out)
    } else if (this.#waiting.push(request) === 1) {
      out.effect({
        run: post => {
          this.#load(this.#ports).then(groups => post<ShareLoaded>({ kind: 'share-loaded', groups }))
        }
      })
    }
  }

  loaded ({ groups }: ShareLoaded, out: Outbox, now: number): void {
    this.groups = groups
    for (const request of this.#waiting.splice(0)) {
      if (groups === undefined) reject(request, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
      else groups.request(request, out, now)
    }
  }
}

function reject (request: ShareRequest | ShareUnwatch | ShareFailed, errorCode: number, out: Outbox): void {
  if (expectsReply(request)) out.tell(request.replyTo, rejection(request, errorCode))
}
