/** Describes a kick or a pause for the audit log. */
import type { JobDone, JobsKicked, KickJobs, PauseTube } from '../../actors/jobs/messages.ts'
import { resourceText, ResourceType, tubeResource } from '../../domain/acl.ts'
import { ErrorCode, errorName } from '../../domain/error-code.ts'
import type { Reply, RequestBody } from '../../runtime/actor.ts'
import type { Change } from '../../security/audit.ts'

/** @param reply  the leader's reply, if there was one */
export function tubeChange (api: string, request: RequestBody<KickJobs | PauseTube>, reply: Reply | undefined): Change {
  return {
    api,
    resource: resourceText(ResourceType.Topic, tubeResource(request.tube)),
    detail: request.kind === 'kick-jobs' ? `kick up to ${request.limit} jobs` : `pause for ${request.pauseMs} ms`,
    failure: failureOf(reply)
  }
}

function failureOf (reply: Reply | undefined): string | undefined {
  if (reply === undefined || reply.kind === 'undeliverable') return errorName(ErrorCode.REQUEST_TIMED_OUT)
  const done = reply as JobDone | JobsKicked
  if (done.errorCode !== ErrorCode.NONE) return errorName(done.errorCode)
  return done.kind === 'job-done' && !done.isDone ? errorName(ErrorCode.RESOURCE_NOT_FOUND) : undefined
}
