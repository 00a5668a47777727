/** Shows a topic's partitions: their replicas, their message counts, and which one a message group is mapped to. */
import type { VNode } from 'preact'
import type { TopicDetails } from '../../../api/schemas/topics.ts'
import { Opener } from '../../components/action.tsx'
import { Badge, Card, Meter, Notice } from '../../components/basics.tsx'
import { AddressForm, Input, Row } from '../../components/fields.tsx'
import { Count } from '../../components/message-count.tsx'
import { Loaded } from '../../components/page.tsx'
import { actionsColumn, linkColumn, numberColumn, Table } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api, link } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { bytes, compact, count } from '../../text/format.ts'
import { Archive } from './tiering.tsx'
import { AddPartitions, ChangeLeader, MovePartition, ReleaseSlots } from './topic-actions.tsx'

type Partition = TopicDetails['partitions'][number]

const messagesOf = ({ stored }: Partition): number => stored?.count ?? 0

export function Partitions ({ topic }: { topic: TopicDetails }): VNode {
  const { name, partitions, skew } = topic
  const fullest = partitions.reduce((most, partition) => Math.max(most, messagesOf(partition)), 0)
  const partitionLink = ({ partition }: Partition): string => `${link('topics', name)}?partition=${partition}`
  const hasSlots = partitions.some(partition => Boolean(partition.slots))
  return <>
    {skew !== null && skew >= 2 && fullest >= 1000 && <Notice tone='warning' title='The partitions are skewed.'>
      The fullest has {compact(skew)}{' '}
      times the mean of the others. A few keys or message groups probably get most messages.
    </Notice>}
    <Card
      title='Partitions'
      hint={skew !== null && `The skew is ${compact(skew)}: the fullest partition divided by the mean of the others.`}
      actions={<Opener icon='plus' dialog={<AddPartitions topic={topic} />}>Add partitions</Opener>}>
      <Table<Partition>
        label='Partitions'
        rows={partitions}
        keyOf={row => row.partition}
        sort='Partition'
        columns={[
          linkColumn('Partition', row => row.partition, partitionLink, { width: 96 }),
          {
            title: 'Leader and replicas',
            width: 170,
            value: row => row.leader,
            cell: row => <Replicas partition={row} />
          },
          {
            title: 'Messages',
            value: messagesOf,
            cell: row =>
              <Meter share={messagesOf(row) / fullest}>
                <Count of={row.stored} />
              </Meter>
          },
          numberColumn('Start', row => row.start, { width: 96, isMinor: true }),
          numberColumn('End', row => row.end, { width: 104, isMinor: true }),
          numberColumn('Size', row => row.totalBytes, { width: 92, format: bytes, isMinor: true }),
          hasSlots && numberColumn('Slots', row => row.slots, { width: 70, isMinor: true }),
          actionsColumn(topic.partitions.some(({ replicas }) => replicas.length > 1) ? 156 : 88, row =>
            <>
              {row.inSync.length > 1 &&
                <Opener
                  label={`Leader of partition ${row.partition}`}
                  dialog={<ChangeLeader topic={name} partition={row} />}>
                  Leader
                </Opener>}
              <Opener label={`Move partition ${row.partition}`} dialog={<MovePartition topic={name} partition={row} />}>
                Move
              </Opener>
            </>)
        ]} />
    </Card>
    {topic.archive && <Archive topic={topic} />}
    {hasSlots && <SlotFinder topic={name} />}
  </>
}

function Replicas ({ partition: { leader, replicas, inSync, offline } }: { partition: Partition }): VNode {
  return <>
    {leader === null && <Badge tone='bad'>no leader</Badge>}
    {replicas.toSorted((a, b) => Number(b === leader) - Number(a === leader)).map(id =>
      id === leader
        ? <Badge key={id} tone='info'>{id} leads</Badge>
        : offline.includes(id)
        ? <Badge key={id} tone='bad'>{id} down</Badge>
        : inSync.includes(id)
        ? <Badge key={id}>{id}</Badge>
        : <Badge key={id} tone='warning'>{id} behind</Badge>
    )}
  </>
}

function SlotFinder ({ topic }: { topic: string }): VNode {
  const { messageGroup } = useAddress().query
  const place = usePolled(
    messageGroup === undefined
      ? undefined
      : api('GET /topics/:topic/message-groups/:messageGroup', { topic, messageGroup })
  )
  return <Card
    title='Ordering slots'
    hint='Each message group has a slot, and each slot a partition, so its messages stay in order.'
    actions={<Opener dialog={<ReleaseSlots topic={topic} />}>Release slots</Opener>}>
    <AddressForm
      answer={messageGroup !== undefined &&
        <Loaded from={place}>
          {({ slot, partition }) =>
            <p role='status' class='padded'>It has slot {slot}, on partition {count(partition)}.</p>}
        </Loaded>}>
      <Row>
        <Input name='messageGroup' label='Message group' initial={messageGroup} required />
        <div class='actions'>
          <button type='submit' class='button'>Find its partition</button>
        </div>
      </Row>
    </AddressForm>
  </Card>
}
