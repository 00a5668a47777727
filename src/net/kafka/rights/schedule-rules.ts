/**
 * The authorization rules for schedules. Some checks are left to the job queue's leader. It filters listings, and
 * checks the tube if the request names none, as well as any other tubes that a scheduled flow uses. It also ensures
 * that a client with only the Write permission deletes only its own schedules.
 */
import { Operation, tubeResource } from '../../../protocol/domain/acl.ts'
import { ErrorCode, errorName } from '../../../protocol/domain/error-code.ts'
import { changeOf } from './changes.ts'
import { depending, holds, named, type Need, needs, topic, unless } from './needs.ts'
import { chain, type Request, type Response, type Rule, type Rules, whole } from './rule.ts'

interface Place {
  readonly topic: string
  readonly tube: string
}

const resourceOf = (place: Place): string => place.topic === '' ? tubeResource(place.tube) : place.topic
const resource = named(topic, resourceOf)
const byLeader: Need<Place> = () => undefined

function needsOn (topicOperation: Operation, tubeOperation: Operation): Need<Place> {
  const [onTopic, onTube] = [needs(topicOperation, resource), needs(tubeOperation, resource)]
  return depending(place => place.topic !== '' ? onTopic : place.tube !== '' ? onTube : byLeader)
}

type ChangingApi = `schedule${'Set' | 'Delete' | 'Control'}`

/**
 * Audits a change once the response is ready, because the request may name the schedule without its tube.
 * @param verbOf  returns undefined for a request that changes nothing
 */
function audited<Name extends ChangingApi> (verbOf: (request: Request<Name>) => string | undefined): Rule<Name> {
  return next => (exchange, request, context) => {
    const verb = verbOf(request)
    if (verb === undefined) return next(exchange, request, context)
    const { topic: topicName, tube, name } = request as Request<ChangingApi>
    exchange.outlivesClient = true
    exchange.amend((response: Response<'scheduleDelete'>) => {
      const { errorCode, schedules: [found] = [], isRepeated = false } = response
      const place = resourceOf({ topic: topicName, tube: found?.tube ?? tube })
      const { resource, detail } = changeOf(topic, place, `${verb} the schedule ${name}`)
      // The client gets no error if there was no such schedule, but the audit log must not report a change.
      const outcome = errorCode || (found !== undefined || isRepeated ? ErrorCode.NONE : ErrorCode.RESOURCE_NOT_FOUND)
      const failure = outcome === ErrorCode.NONE ? undefined : errorName(outcome)
      context.gateway.audit.change(exchange.session.caller, { api: exchange.api.name, resource, detail, failure })
      return response
    })
    return next(exchange, request, context)
  }
}

const read = needsOn(Operation.Read, Operation.Read)
const write = needsOn(Operation.Write, Operation.Write)
const alter = needsOn(Operation.Write, Operation.Alter)

export const scheduleRules: Rules<ChangingApi | 'scheduleList'> = {
  scheduleSet: chain<'scheduleSet'>(whole(needs(Operation.Write, resource), denial => denial), audited(() => 'set')),
  scheduleDelete: chain<'scheduleDelete'>(
    whole(unless(holds(Operation.Write, resource), needsOn(Operation.Write, Operation.Delete)), denial => denial),
    audited(() => 'delete')
  ),
  scheduleList: whole<'scheduleList'>(read, denial => denial),
  scheduleControl: chain<'scheduleControl'>(
    whole<'scheduleControl'>(
      depending(({ action }) => action === 'show' ? read : action === 'trigger' || action === 'find' ? write : alter),
      denial => denial
    ),
    audited<'scheduleControl'>(({ action }) => action === 'show' || action === 'find' ? undefined : action)
  )
}
