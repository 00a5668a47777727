/**
 * The right that each beanstalkd command needs, and the check on the way to the leader. A denied command gets
 * `NOT_PERMITTED`. A command that names a job's id gets `NOT_FOUND` instead, so that it does not reveal the job.
 */
import { clusterResource, Operation, ResourceType, tubeResource } from '../../domain/acl.ts'
import { ErrorCode } from '../../domain/error-code.ts'
import type { Reply, RequestBody } from '../../runtime/actor.ts'
import type { ClaimJobs, JobDone } from '../../actors/jobs/messages.ts'
import type { Audit } from '../../security/audit.ts'
import type { Caller } from '../../security/caller.ts'
import type { Rights } from '../gateway/rights.ts'
import type { Command } from './commands.ts'
import type { JobRequestBody, JobRequester, JobsPort } from './jobs-port.ts'
import { tubeChange } from './tube-change.ts'

/**
 * An operation is needed on the tube that the command names or uses. The other rules are:
 * - `watched`: Read on one of the watched tubes. The others are skipped, as every client begins by watching `default`.
 * - `leader`: the leader decides, because only it knows the tubes; see actors/jobs/job-access.ts.
 * - `cluster`: Describe on the cluster.
 */
type Rule = Operation | 'watched' | 'leader' | 'cluster' | 'none'

const rules = {
  put: Operation.Write,
  watch: Operation.Read,
  'peek-ready': Operation.Read,
  'peek-delayed': Operation.Read,
  'peek-buried': Operation.Read,
  kick: Operation.Alter,
  'pause-tube': Operation.Alter,
  use: Operation.Describe,
  'stats-tube': Operation.Describe,
  reserve: 'watched',
  'reserve-with-timeout': 'watched',
  'reserve-job': 'leader',
  peek: 'leader',
  release: 'leader',
  bury: 'leader',
  touch: 'leader',
  delete: 'leader',
  'kick-job': 'leader',
  'stats-job': 'leader',
  'list-tubes': 'leader',
  stats: 'cluster',
  ignore: 'none',
  'list-tube-used': 'none',
  'list-tubes-watched': 'none',
  quit: 'none'
} as const satisfies Record<Command['name'], Rule>

const denied: JobDone = {
  kind: 'job-done',
  correlation: 0,
  errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  isDone: false,
  isRepeated: false
}

export interface CommandRightsParts {
  readonly port: JobsPort
  readonly rights: Pick<Rights, 'allows' | 'shows'>
  readonly audit: Audit
}

/** The rights of one connection. */
export class CommandRights {
  readonly #caller: Caller
  readonly #parts: CommandRightsParts
  /** The tubes of the last reserve. */
  #claimed: readonly string[] = []

  constructor (caller: Caller, parts: CommandRightsParts) {
    this.#caller = caller
    this.#parts = parts
  }

  /** Checks a command that sends no request to the leader. */
  allows (name: 'use' | 'watch', tube: string): boolean {
    return this.#allows(name, rules[name], tube)
  }

  /** As {@link JobsPort.ask}, for the command `name`. A denied request gets TOPIC_AUTHORIZATION_FAILED at once. */
  ask (name: Command['name'], requester: JobRequester, part: number, request: JobRequestBody, waitMs: number): void {
    const allowed = this.#apply(name, request)
    if (allowed === undefined) requester.onReply(part, denied)
    else this.#parts.port.ask(this.#audited(name, allowed, requester), part, allowed, waitMs)
  }

  /** Whether a reserve would now wait for other tubes than the last one does. */
  hasOtherTubes (watched: readonly string[]): boolean {
    const tubes = this.#readable(watched)
    return tubes.length !== this.#claimed.length || tubes.some((tube, index) => tube !== this.#claimed[index])
  }

  /** Returns the request to send, or undefined if it is denied. */
  #apply (name: Command['name'], request: JobRequestBody): JobRequestBody | undefined {
    const rule = rules[name]
    const caller = this.#caller
    switch (rule) {
      case 'none':
        return request
      case 'leader':
        return { ...request, caller } as JobRequestBody
      case 'cluster':
        return this.#parts.rights.allows(caller, name, Operation.Describe, ResourceType.Cluster, clusterResource)
          ? request
          : undefined
      case 'watched': {
        const claim = request as RequestBody<ClaimJobs>
        const tubes = this.#claimed = this.#readable(claim.tubes)
        if (tubes.length > 0) return { ...claim, tubes, caller }
        for (const tube of claim.tubes) this.#allows(name, Operation.Read, tube)
        return undefined
      }
      default: {
        const { tube } = request.kind === 'put-jobs' ? request.jobs[0]! : request as { readonly tube: string }
        return this.#allows(name, rule, tube) ? request : undefined
      }
    }
  }

  #allows (name: Command['name'], operation: Operation, tube: string): boolean {
    return this.#parts.rights.allows(this.#caller, name, operation, ResourceType.Topic, tubeResource(tube))
  }

  #readable (tubes: readonly string[]): readonly string[] {
    const { rights } = this.#parts
    return tubes.filter(tube => rights.shows(this.#caller, Operation.Read, ResourceType.Topic, tubeResource(tube)))
  }

  /** Kicks and pauses are administrative changes. */
  #audited (name: Command['name'], request: JobRequestBody, requester: JobRequester): JobRequester {
    if (request.kind !== 'kick-jobs' && request.kind !== 'pause-tube') return requester
    return {
      onReply: (part: number, reply: Reply | undefined) => {
        this.#parts.audit.change(this.#caller, tubeChange(name, request, reply))
        requester.onReply(part, reply)
      }
    }
  }
}
