/**
 * Checks the right of a beanstalkd command before its request goes to the leader. A denied command gets
 * `NOT_PERMITTED`. A command that names a job's id gets `NOT_FOUND` instead, so that it does not reveal the job.
 */
import { clusterResource, Operation, resourceText, ResourceType, tubeResource } from '../../protocol/domain/acl.ts'
import { ErrorCode, errorName } from '../../protocol/domain/error-code.ts'
import type { Reply } from '../../runtime/actor.ts'
import { type JobDone, jobRequests } from '../../actors/partition/jobs/messages.ts'
import type { Audit } from '../../security/audit.ts'
import type { Caller } from '../../security/caller.ts'
import type { Rights } from '../gateway/rights.ts'
import type { Command } from './command.ts'
import type { JobRequestBody, JobRequester, JobsIo } from './jobs-io.ts'

const claimRight = jobRequests['claim-jobs'].right

const denied: JobDone = {
  kind: 'job-done',
  correlation: 0,
  errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  isDone: false,
  isRepeated: false
}

export interface CommandRightsDependencies {
  readonly io: JobsIo
  readonly rights: Pick<Rights, 'allows' | 'shows'>
  readonly audit: Audit
}

export class CommandRights {
  readonly #caller: Caller
  readonly #dependencies: CommandRightsDependencies
  /** The tubes that the client's last reserve waited on: those that it watched and was allowed to read. */
  #claimed: readonly string[] = []

  constructor (caller: Caller, dependencies: CommandRightsDependencies) {
    this.#caller = caller
    this.#dependencies = dependencies
  }

  /** Whether the ACLs allow a command on `tube`. Commands that go to the queue's leader use {@link ask} instead. */
  allows ({ name, right }: Command, tube: string): boolean {
    return this.#allows(name, right as Operation, tube)
  }

  /** Sends a command's request to the leader if allowed, or else replies TOPIC_AUTHORIZATION_FAILED at once. */
  ask (command: Command, requester: JobRequester, part: number, request: JobRequestBody, waitMs: number): void {
    const allowed = this.#apply(command, request)
    if (allowed === undefined) requester.onReply(part, denied)
    else this.#dependencies.io.ask(this.#audited(command, allowed, requester), part, allowed, waitMs)
  }

  /** Whether the watched tubes that the client may read have changed since its last reserve was sent. */
  hasOtherTubes (watched: readonly string[]): boolean {
    const tubes = this.#readable(watched)
    return tubes.length !== this.#claimed.length || tubes.some((tube, index) => tube !== this.#claimed[index])
  }

  /** Returns the request to send, or undefined if it is denied. */
  #apply (command: Command, request: JobRequestBody): JobRequestBody | undefined {
    const { name, right = jobRequests[request.kind].right } = command
    const caller = this.#caller
    if (right === 'internal') return undefined
    if (right === 'cluster') {
      const { rights } = this.#dependencies
      return rights.allows(caller, name, Operation.Describe, ResourceType.Cluster, clusterResource)
        ? request
        : undefined
    }
    if (request.kind === 'claim-jobs') {
      // Every client begins by watching `default`, so a reserve skips the tubes that the client may not read.
      const tubes = this.#claimed = this.#readable(request.tubes)
      if (tubes.length > 0) return { ...request, tubes, caller }
      for (const tube of request.tubes) this.#allows(name, claimRight, tube)
      return undefined
    }
    if (right === 'by-leader' || tubeOf(request) === '') return { ...request, caller } as JobRequestBody
    return this.#allows(name, right, tubeOf(request)) ? request : undefined
  }

  #allows (name: string, operation: Operation, tube: string): boolean {
    return this.#dependencies.rights.allows(this.#caller, name, operation, ResourceType.Topic, tubeResource(tube))
  }

  #readable (tubes: readonly string[]): readonly string[] {
    const { rights } = this.#dependencies
    return tubes.filter(tube => rights.shows(this.#caller, claimRight, ResourceType.Topic, tubeResource(tube)))
  }

  /** Returns a requester that also records an administrative change in the audit log, with its outcome. */
  #audited ({ name: api, change }: Command, request: JobRequestBody, requester: JobRequester): JobRequester {
    if (change === undefined) return requester
    return {
      onReply: (part, reply) => {
        const resource = resourceText(ResourceType.Topic, tubeResource(tubeOf(request)))
        const detail = change(request as never)
        this.#dependencies.audit.change(this.#caller, { api, resource, detail, failure: failureOf(reply) })
        requester.onReply(part, reply)
      }
    }
  }
}

/** Returns the request's tube. Requests by job id or for all tubes give '', and the leader checks their rights. */
const tubeOf = (request: JobRequestBody): string =>
  request.kind === 'put-jobs' ? request.jobs[0]!.tube : (request as { readonly tube: string }).tube

function failureOf (reply: Reply | undefined): string | undefined {
  if (reply === undefined || reply.kind === 'undeliverable') return errorName(ErrorCode.REQUEST_TIMED_OUT)
  const { kind, errorCode, isDone } = reply as JobDone
  if (errorCode !== ErrorCode.NONE) return errorName(errorCode)
  return kind === 'job-done' && !isDone ? errorName(ErrorCode.RESOURCE_NOT_FOUND) : undefined
}
