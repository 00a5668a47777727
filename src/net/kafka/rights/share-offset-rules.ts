/** The rules for the APIs that describe and change the offsets of share groups. */
import { Operation } from '../../../protocol/domain/acl.ts'
import { distinctBy } from '../requests/distinct.ts'
import { audited, changeOf } from './changes.ts'
import { group, needs, shows, topic } from './needs.ts'
import { deniedTopic } from './partition-entries.ts'
import { chain, each, type Element, type Request, type Response, type Rule, type Rules, sift, whole } from './rule.ts'

const { Read, Delete, Describe } = Operation

type Described = Response<'describeShareGroupOffsets'>
type RequestedTopic = Element<Element<Request<'describeShareGroupOffsets'>, 'groups'>, 'topics'>

const readsTopic = needs(Read, topic)
const describesTopic = needs(Describe, topic)
const showsTopic = shows(Describe, topic)

/** Denies the topics that a request names without the right to describe them, and hides them if it names none. */
const describesTopics: Rule<'describeShareGroupOffsets'> = next => (exchange, request, context) => {
  // The handler responds with one result for each distinct group, in this order.
  const checked = distinctBy(request.groups, ({ groupId }) => groupId).map(({ groupId, topics }) => {
    const sifted = sift<RequestedTopic>(exchange, topics ?? [], describesTopic, context)
    return { groupId, topics: sifted?.allowed ?? topics, sifted }
  })
  exchange.amend(({ groups }: Described): Described => ({
    groups: groups.map((entry, i) => {
      if (entry.topics === undefined) return entry
      const shown = entry.topics.filter(({ name }) => showsTopic(exchange, { name }, context))
      const merged = checked[i]!.sifted?.merge(shown, (one, denial) => deniedTopic(one, denial, { startOffset: -1 }))
      return { ...entry, topics: merged ?? shown }
    })
  }))
  return next(exchange, { groups: checked }, context)
}

export const shareOffsetRules: Rules<`${'describe' | 'alter' | 'delete'}ShareGroupOffsets`> = {
  describeShareGroupOffsets: chain(
    each('groups', 'groups', needs(Describe, group), ({ groupId }, denial) => ({ groupId, ...denial })),
    describesTopics
  ),
  alterShareGroupOffsets: chain(
    whole(needs(Read, group), denial => denial),
    each('topics', 'topics', readsTopic, (one, denial) => deniedTopic(one, denial)),
    audited(
      ({ groupId, topics }) =>
        topics.map(({ name, partitions }) => {
          const offsets = partitions.map(({ index, startOffset }) => `${index} to ${startOffset}`)
          return { ...changeOf(group, groupId, `set offsets in ${name}: ${offsets.join(', ')}`), name }
        }),
      ({ topics }) => topics!
    )
  ),
  deleteShareGroupOffsets: chain(
    whole(needs(Delete, group), denial => denial),
    each('topics', 'topics', readsTopic, ({ name }, denial) => ({ name, ...denial })),
    audited(
      ({ groupId, topics }) =>
        topics.map(({ name }) => ({ ...changeOf(group, groupId, `delete offsets in ${name}`), name })),
      ({ topics }) => topics!
    )
  )
}
