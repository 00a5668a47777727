/**
 * The rules for schedules. The leader of the job queue filters the list, and decides about a schedule that is named
 * without its tube, and about the other tubes of a flow.
 */
import { Operation, tubeResource } from '../../../base/domain/acl.ts'
import { ErrorCode } from '../../../base/domain/error-code.ts'
import { audited, type Change, changeOf } from './changes.ts'
import { depending, named, type Need, needs, topic } from './needs.ts'
import { chain, type Response, type Rules, whole } from './rule.ts'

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

const changes = (verb: string) => (request: Place & { readonly name: string }): Change[] => [
  changeOf(topic, resourceOf(request), `${verb} the schedule ${request.name}`)
]

/** The client gets no error if there was no such schedule, but the audit log must not report a change. */
const unlessFound = (
  { schedules = [], isRepeated = false }: Response<'scheduleDelete'>,
  _context: unknown,
  changes: readonly Change[]
) =>
  schedules.length > 0 || isRepeated
    ? []
    : changes.map(({ name }) => ({ name, errorCode: ErrorCode.RESOURCE_NOT_FOUND }))

const read = needsOn(Operation.Read, Operation.Read)
const write = needsOn(Operation.Write, Operation.Write)
const alter = needsOn(Operation.Write, Operation.Alter)

export const scheduleRules: Rules<`schedule${'Set' | 'Delete' | 'List' | 'Control'}`> = {
  scheduleSet: chain<'scheduleSet'>(whole(needs(Operation.Write, resource), denial => denial), audited(changes('set'))),
  scheduleDelete: chain<'scheduleDelete'>(
    whole(needsOn(Operation.Write, Operation.Delete), denial => denial),
    audited(changes('delete'), unlessFound)
  ),
  scheduleList: whole<'scheduleList'>(read, denial => denial),
  scheduleControl: chain<'scheduleControl'>(
    whole<'scheduleControl'>(
      depending(({ action }) => action === 'show' ? read : action === 'trigger' ? write : alter),
      denial => denial
    ),
    audited<'scheduleControl'>(
      request => request.action === 'show' ? [] : changes(request.action)(request),
      unlessFound
    )
  )
}
