/** The dialogs that create, change and delete topics. */
import type { VNode } from 'preact'
import type { TopicDetails } from '../../../api/schemas/topics.ts'
import { Action, onCluster, onTopic } from '../../components/action.tsx'
import { Facts, Notice } from '../../components/basics.tsx'
import { Checkbox, Input, numberOf, Row, Select, TextArea, type Values } from '../../components/fields.tsx'
import { SettingField } from '../../components/settings.tsx'
import { Count, countColumn, totalOf } from '../../components/message-count.tsx'
import { numberColumn, Table } from '../../components/table.tsx'
import { api, type Body, link, seen } from '../../state/api.ts'
import { useShown } from '../../state/shown.ts'
import { count, messages, plural } from '../../text/format.ts'
import { pairsOf } from '../../text/pairs.ts'
import { Contents, LaterMessages, retentionPreview, retentionSettings } from './losses.tsx'

type Partition = TopicDetails['partitions'][number]

export const useShownTopic = (topic: TopicDetails) =>
  useShown(topic, api('GET /topics/:topic', { topic: topic.name }), details => details)

/** Changes settings if they are still as shown. Each setting of the retention decides what the others delete. */
export function alterTopic ({ name, id, settings }: TopicDetails, body: Body<'PATCH /topics/:topic/settings'>) {
  const names = Object.keys(body).flatMap(name => retentionSettings.includes(name) ? retentionSettings : name)
  const shown = settings.filter(({ name }) => names.includes(name)).map(({ name, value }) => [name, value])
  return api('PATCH /topics/:topic/settings', { topic: name, query: seen({ id, ...Object.fromEntries(shown) }), body })
}

export function CreateTopic (): VNode {
  return <Action
    title='Create a topic'
    submit='Create'
    call={({ name, partitions, replicas, retention, cleanup, settings }) =>
      api('POST /topics', {
        body: {
          name: name!,
          partitions: numberOf(partitions),
          replicas: numberOf(replicas),
          settings: {
            ...retention && { 'retention.ms': retention },
            ...cleanup && { 'cleanup.policy': cleanup },
            ...Object.fromEntries(pairsOf(settings, '='))
          }
        }
      })}
    done={({ name, partitions }) =>
      `Created ${name}${partitions < 0 ? '' : ` with ${plural(partitions, 'partition')}`}.`}
    next={({ name }) => link('topics', name!)}>
    <Input
      name='name'
      label='Name'
      required
      pattern='[A-Za-z0-9._\-]{1,249}'
      hint='Letters, digits, dots, dashes and underscores.' />
    <Row>
      <Input
        name='partitions'
        label='Partitions'
        type='number'
        min={1}
        placeholder='Default'
        hint='Limits the consumers of a group.' />
      <Input
        name='replicas'
        label='Replicas'
        type='number'
        min={1}
        placeholder='Default'
        hint='At most one for each broker.' />
    </Row>
    <Row>
      <Input name='retention' label='Retention' placeholder='Default' hint='Such as 12h or 7d; -1 is for ever.' />
      <Select
        name='cleanup'
        label='Cleanup'
        options={[['', 'Default'], ['delete', 'Delete old messages'], ['compact', 'Keep the last of each key']]} />
    </Row>
    <TextArea
      name='settings'
      label='More settings'
      rows={2}
      placeholder='max.message.bytes=4MiB'
      hint='One name=value on each line.' />
  </Action>
}

export function DeleteTopic ({ topic }: { topic: string }): VNode {
  return <Action
    title={`Delete ${topic}`}
    submit='Delete topic'
    isDestructive
    confirm={topic}
    needs={onTopic('Delete', topic)}
    preview={() => api('GET /topics/:topic/contents', { topic })}
    showPreview={contents => <Contents {...contents} />}
    call={({ later }, { id, groups, schedules, written, delayed, halves }) =>
      api('DELETE /topics/:topic', {
        topic,
        query: seen({ id, groups, schedules, ...!later && { written, delayed, halves } })
      })}
    done={() => `Deleted ${topic}.`}
    next={() => link('topics')}>
    <Notice tone='warning'>
      This deletes the topic with its settings, its archive and all that is listed below. It cannot be undone.
    </Notice>
    <LaterMessages />
  </Action>
}

export function Truncate ({ topic }: { topic: string }): VNode {
  return <Action
    title={`Delete messages of ${topic}`}
    submit='Delete messages'
    isDestructive
    confirm={topic}
    needs={onTopic('Delete', topic)}
    preview={({ below, partition }) =>
      api('POST /topics/:topic/truncate', {
        topic,
        body: {
          below: numberOf(below) ?? 'end',
          partitions: partition === undefined ? undefined : [Number(partition)],
          count: true,
          dryRun: true
        }
      })}
    call={(_values, { id, changes }) =>
      api('POST /topics/:topic/truncate', {
        topic,
        query: seen({ id }),
        body: { below: changes.map(({ partition, after }) => ({ partition, offset: after })), count: true }
      })}
    showPreview={({ changes }) =>
      <Table<(typeof changes)[number]>
        label='Messages to delete'
        rows={changes}
        keyOf={change => change.partition}
        columns={[
          { title: 'Partition', value: change => change.partition },
          numberColumn('Starts at', change => change.before),
          numberColumn('Will start at', change => change.after),
          countColumn('Messages', change => change.deleted)
        ]} />}
    done={({ changes }) => `Messages deleted: ${messages(totalOf(changes.map(change => change.deleted)))}.`}>
    <Row>
      <Input name='below' label='First offset to keep' type='number' min={0} placeholder='Keep nothing' />
      <Input name='partition' label='Partition' type='number' min={0} placeholder='All' />
    </Row>
  </Action>
}

export function AddPartitions ({ topic }: { topic: TopicDetails }): VNode {
  const [{ name, id, partitions: { length } }, reload] = useShownTopic(topic)
  return <Action
    title={`Add partitions to ${name}`}
    submit='Add'
    needs={onTopic('Alter', name)}
    reload={reload}
    call={({ total, force }) =>
      api('POST /topics/:topic/partitions', {
        topic: name,
        query: seen({ id, partitions: length }),
        body: { total: Number(total), force: force !== undefined }
      })}
    done={(_result, { total }) => `The topic now has ${total} partitions.`}>
    <Input name='total' label='New number of partitions' type='number' min={length + 1} initial={length + 1} required />
    <Notice tone='info'>
      The topic has{' '}
      {plural(length, 'partition')}, and the number can never shrink. New messages of a key may go to another partition
      than the old ones.
    </Notice>
    <Checkbox name='force' label='Force it, even if moved keys break their order, compaction or deduplication' />
  </Action>
}

export function ReleaseSlots ({ topic }: { topic: string }): VNode {
  return <Action
    title={`Release the slots of ${topic}`}
    submit='Release slots'
    isDestructive
    confirm={topic}
    needs={onTopic('Alter', topic)}
    preview={() => api('GET /topics/:topic/contents', { topic })}
    showPreview={({ messages }, { deleteMessages }) =>
      <Facts facts={{ 'Messages to delete': deleteMessages ? <Count of={messages} /> : 'None' }} />}
    call={({ deleteMessages, later, oldProducersStopped }, { id, written }) =>
      api('POST /topics/:topic/release-slots', {
        topic,
        query: seen({ id, ...deleteMessages && !later && { written } }),
        body: { deleteMessages: deleteMessages !== undefined, oldProducersStopped: oldProducersStopped !== undefined }
      })}
    done={({ freed, kept }) =>
      `Released ${plural(freed, 'slot')}.${kept > 0 ? ` Producers have used ${count(kept)} meanwhile.` : ''}`}>
    {({ deleteMessages }) =>
      <>
        <p>
          Added partitions then get their share of the message groups. Producers may keep running, but every group must
          have read all messages, and no delayed message may be waiting.
        </p>
        <Checkbox name='deleteMessages' label='Delete the messages, which a later group would read out of order' />
        {deleteMessages && <LaterMessages />}
        <Checkbox
          name='oldProducersStopped'
          label='No ordered producer of an earlier version or another library is running' />
      </>}
  </Action>
}

export function EditSetting ({ topic: opened, name }: { topic: TopicDetails, name: string }): VNode {
  const [topic, reload] = useShownTopic(opened)
  const setting = topic.settings.find(setting => setting.name === name)!
  return <Action
    title={`Change ${name}`}
    submit='Save'
    needs={onTopic('AlterConfigs', topic.name)}
    reload={reload}
    {...retentionPreview(name, ({ value }) => value ?? setting.default ?? '', topic.name)}
    call={({ value }) => alterTopic(topic, { [name]: value ?? null })}
    done={() => `Changed ${name}.`}>
    <SettingField setting={setting} />
  </Action>
}

export function MovePartition (
  { topic, partition: { partition, replicas } }: { topic: string, partition: Partition }
): VNode {
  const bodyOf = ({ to, count }: Values) => ({ to: to!.match(/\d+/g)!.map(Number), replicas: numberOf(count) })
  return <Action
    title={`Move partition ${partition} of ${topic}`}
    submit='Move'
    needs={onCluster('Alter')}
    preview={values =>
      api('PUT /moves/:topic/:partition', { topic, partition, body: { ...bodyOf(values), dryRun: true } })}
    call={(values, { moves: [move] }) =>
      api('PUT /moves/:topic/:partition', {
        topic,
        partition,
        query: seen({ from: move?.from ?? bodyOf(values).to }),
        body: bodyOf(values)
      })}
    showPreview={({ moves: [move] }) =>
      move === undefined
        ? <p>Nothing changes.</p>
        : <Facts facts={{ From: move.from.join(', '), To: move.to.join(', ') }} />}
    done={({ moves }) =>
      moves.length === 0 ? 'Nothing has changed.' : 'The move has started. The Brokers screen shows it until it ends.'}>
    <Input
      name='to'
      label='Brokers'
      initial={replicas.join(', ')}
      required
      pattern=' *\d+([ ,]+\d+)* *'
      hint='Their ids, with the preferred leader first.' />
    <Input name='count' label='Replicas' type='number' min={1} hint='Needed only to lower their number.' />
  </Action>
}

export function ChangeLeader ({ topic, partition: opened }: { topic: string, partition: Partition }): VNode {
  const [{ partition, inSync, leader }, reload] = useShown(
    opened,
    api('GET /topics/:topic', { topic }),
    ({ partitions }) => partitions[opened.partition]
  )
  return <Action
    title={`Change the leader of partition ${partition}`}
    submit='Change leader'
    needs={onCluster('Alter')}
    reload={reload}
    call={({ broker }) =>
      api('PUT /topics/:topic/partitions/:partition/leader', {
        topic,
        partition,
        query: seen({ leader }),
        body: { broker: Number(broker) }
      })}
    done={(_result, { broker }) => `Broker ${broker} is now the preferred leader.`}>
    <Select
      key={leader}
      name='broker'
      label='New leader'
      options={inSync.filter(id => id !== leader).map(id => [String(id), `Broker ${id}`] as const)} />
  </Action>
}
