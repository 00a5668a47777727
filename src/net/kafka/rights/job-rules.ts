/**
 * The rules for the job APIs, and for the APIs that report on security. Only the leader knows the tube of a job, so it
 * decides about the requests that name an id or a token, and it filters the list of tubes.
 */
import { Operation, tubeResource } from '../../../domain/acl.ts'
import { cancellations } from '../../../protocol/jobs.ts'
import { audited, changeOf } from './changes.ts'
import { cluster, depending, type Need, named, needs, type Resource, topic, unless } from './needs.ts'
import { chain, type Request, type Response, type Rule, type Rules, whole } from './rule.ts'

interface NamedTube {
  readonly tube: string
}

const tube: Resource<NamedTube> = named(topic, subject => tubeResource(subject.tube))

/** A denial names the tube, because a request can have several. The client has sent the name itself. */
function needsTube (operation: Operation): Need<NamedTube> {
  const need = needs(operation, tube)
  return (exchange, subject, context) => {
    const denial = need(exchange, subject, context)
    return denial && { ...denial, errorMessage: `${denial.errorMessage}: ${tubeResource(subject.tube)}` }
  }
}

/** A put is atomic, and a worker must not wait for ever on a tube that it cannot read, so one denial fails all. */
function every<Subject> (tubesOf: (subject: Subject) => readonly NamedTube[], need: Need<NamedTube>): Need<Subject> {
  return (exchange, subject, context) => {
    for (const one of tubesOf(subject)) {
      const denial = need(exchange, one, context)
      if (denial !== undefined) return denial
    }
    return undefined
  }
}

const [read, alter, describe] = [needsTube(Operation.Read), needsTube(Operation.Alter), needsTube(Operation.Describe)]
const describeCluster = needs(Operation.Describe, cluster)
const byLeader: Need<unknown> = () => undefined

/** Describes the change that a request makes, if it does not only list tubes. */
function changeIn ({ kick, pauseMs, isEndless }: Request<'jobTubes'>): string | undefined {
  if (kick > 0) return `kick up to ${kick} jobs`
  return pauseMs < 0 ? undefined : isEndless && pauseMs > 0 ? 'pause without end' : `pause for ${pauseMs} ms`
}

function limitsAsText ({ tube, retry, isStrict, ...limits }: Request<'jobLimits'>): string {
  const given = Object.entries(limits).filter(([, value]) => value !== 0)
  return given.length === 0
    ? 'remove the limits'
    : `limit ${given.map(([name, value]) => `${name}=${value}`).join(' ')}`
}

/** Only the response names the tube. The leader has recorded a denial itself. */
const auditedCancel: Rule<'jobCancel'> = next => (exchange, request, context) => {
  exchange.outlivesClient = true
  exchange.amend((response: Response<'jobCancel'>) => {
    if (cancellations[response.found ?? 0] !== 'cancelled') return response
    const { resource, detail } = changeOf(tube, tubeResource(response.tube!), `cancel job ${request.id}`)
    context.gateway.audit.change(exchange.session.caller, { api: exchange.api.name, resource, detail, isRoutine: true })
    return response
  })
  return next(exchange, request, context)
}

type JobApi =
  `job${'Put' | 'Reserve' | 'Finish' | 'Find' | 'Tubes' | 'Wait' | 'Limits' | 'Children' | 'Cancel'}` |
  'whoAmI' |
  'securityStatus' |
  'explainAccess'

export const jobRules: Rules<JobApi> = {
  jobPut: whole<'jobPut'>(every(({ jobs }) => jobs, needsTube(Operation.Write)), denial => denial),
  jobReserve: whole<'jobReserve'>(
    every(({ id, endsWait, tubes }) => id !== 0 || endsWait ? [] : tubes.map(name => ({ tube: name })), read),
    denial => denial
  ),
  jobFinish: next => next,
  jobCancel: auditedCancel,
  jobFind: whole<'jobFind'>(
    depending(({ id, withBody }) => id !== 0 ? byLeader : withBody ? read : describe),
    denial => denial
  ),
  jobTubes: chain<'jobTubes'>(
    whole<'jobTubes'>(
      depending(request => changeIn(request) !== undefined ? alter : request.tube === '' ? byLeader : describe),
      denial => denial
    ),
    audited<'jobTubes'>(request => {
      const detail = changeIn(request)
      return detail === undefined ? [] : [changeOf(tube, tubeResource(request.tube), detail)]
    })
  ),
  jobWait: next => next,
  jobChildren: next => next,
  jobLimits: chain<'jobLimits'>(
    whole<'jobLimits'>(alter, denial => denial),
    audited<'jobLimits'>(request => [changeOf(tube, tubeResource(request.tube), limitsAsText(request))])
  ),
  whoAmI: next => next,
  securityStatus: whole<'securityStatus'>(describeCluster, denial => denial),
  explainAccess: whole<'explainAccess'>(
    unless<Request<'explainAccess'>>(
      ({ session: { caller } }, { principal, host }) =>
        (principal ?? caller.principal) === caller.principal && (host ?? caller.host) === caller.host,
      describeCluster
    ),
    denial => denial
  )
}
