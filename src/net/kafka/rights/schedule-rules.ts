/**
 * The rules for schedules. Only the leader of the job queue knows the tube of an existing schedule, so it decides about
 * replacing and deleting one, and it filters the list.
 */
import { Operation, tubeResource } from '../../../base/domain/acl.ts'
import { ErrorCode } from '../../../base/domain/error-code.ts'
import { audited, type Change, changeOf } from './changes.ts'
import { depending, named, type Need, needs, topic } from './needs.ts'
import { chain, type Rules, whole } from './rule.ts'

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

export const scheduleRules: Rules<`schedule${'Set' | 'Delete' | 'List'}`> = {
  scheduleSet: chain<'scheduleSet'>(whole(needs(Operation.Write, resource), denial => denial), audited(changes('set'))),
  scheduleDelete: chain<'scheduleDelete'>(
    whole(needsOn(Operation.Write, Operation.Delete), denial => denial),
    // The client gets no error if there was no such schedule, but the audit log must not report a deletion.
    audited(
      changes('delete'),
      ({ schedules = [] }, _context, changes) =>
        schedules.length > 0 ? [] : changes.map(({ name }) => ({ name, errorCode: ErrorCode.RESOURCE_NOT_FOUND }))
    )
  ),
  scheduleList: whole<'scheduleList'>(needsOn(Operation.Read, Operation.Read), denial => denial)
}
