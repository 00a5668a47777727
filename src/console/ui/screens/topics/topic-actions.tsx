/** The dialogs that create, change and delete topics. */
import type { VNode } from 'preact'
import type { Setting } from '../../../api/schemas/common.ts'
import type { TopicDetails } from '../../../api/schemas/topics.ts'
import { Action, onCluster, onTopic } from '../../components/action.tsx'
import { Facts, Notice } from '../../components/basics.tsx'
import { Checkbox, Input, numberOf, Row, Select, TextArea, type Values } from '../../components/fields.tsx'
import { SettingField } from '../../components/settings.tsx'
import { Count, countColumn, totalOf } from '../../components/message-count.tsx'
import { numberColumn, Table } from '../../components/table.tsx'
import { api, link, seen } from '../../state/api.ts'
import { useShown } from '../../state/shown.ts'
import { bytes, count, messages, plural } from '../../text/format.ts'
import { pairsOf } from '../../text/pairs.ts'

type Partition = TopicDetails['partitions'][number]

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

export function DeleteTopic ({ topic }: { topic: TopicDetails }): VNode {
  const { name } = topic
  return <Action
    title={`Delete ${name}`}
    submit='Delete topic'
    isDestructive
    confirm={name}
    needs={onTopic('Delete', name)}
    call={() => api('DELETE /topics/:topic', { topic: name })}
    done={() => `Deleted ${name}.`}
    next={() => link('topics')}>
    <Notice tone='warning'>
      This deletes the topic with all its messages, including delayed and archived ones. It cannot be undone.
    </Notice>
    <Facts
      facts={{
        Messages: <Count of={topic.stored} />,
        Size: bytes(topic.totalBytes),
        'Read by': topic.groups.map(({ group }) => group).join(', ') || 'No group'
      }} />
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
  const { name, partitions: { length } } = topic
  return <Action
    title={`Add partitions to ${name}`}
    submit='Add'
    needs={onTopic('Alter', name)}
    call={({ total, force }) =>
      api('POST /topics/:topic/partitions', {
        topic: name,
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
    call={({ deleteMessages, oldProducersStopped }) =>
      api('POST /topics/:topic/release-slots', {
        topic,
        body: { deleteMessages: deleteMessages !== undefined, oldProducersStopped: oldProducersStopped !== undefined }
      })}
    done={({ freed, kept }) =>
      `Released ${plural(freed, 'slot')}.${kept > 0 ? ` Producers have used ${count(kept)} meanwhile.` : ''}`}>
    <p>
      Added partitions then get their share of the message groups. Producers may keep running, but every group must have
      read all messages, and no delayed message may be waiting.
    </p>
    <Checkbox name='deleteMessages' label='Delete the messages, which a later group would read out of order' />
    <Checkbox
      name='oldProducersStopped'
      label='No ordered producer of an earlier version or another library is running' />
  </Action>
}

export function EditSetting ({ topic, setting: opened }: { topic: string, setting: Setting }): VNode {
  const [setting, reload] = useShown(
    opened,
    api('GET /topics/:topic', { topic }),
    ({ settings }) => settings.find(({ name }) => name === opened.name)
  )
  return <Action
    title={`Change ${setting.name}`}
    submit='Save'
    needs={onTopic('AlterConfigs', topic)}
    reload={reload}
    call={({ value }) =>
      api('PATCH /topics/:topic/settings', {
        topic,
        query: seen({ [setting.name]: setting.value }),
        body: { [setting.name]: value ?? null }
      })}
    done={() => `Changed ${setting.name}.`}>
    <SettingField setting={setting} />
  </Action>
}

export function MovePartition (
  { topic, partition: { partition, replicas } }: { topic: string, partition: Partition }
): VNode {
  const call = ({ to, count }: Values, dryRun?: true) =>
    api('PUT /moves/:topic/:partition', {
      topic,
      partition,
      body: { to: to!.match(/\d+/g)!.map(Number), replicas: numberOf(count), dryRun }
    })
  return <Action
    title={`Move partition ${partition} of ${topic}`}
    submit='Move'
    needs={onCluster('Alter')}
    call={values => call(values)}
    preview={values => call(values, true)}
    showPreview={({ moves: [move] }) =>
      move === undefined
        ? <p>Nothing changes.</p>
        : <Facts facts={{ From: move.from.join(', '), To: move.to.join(', ') }} />}
    done={() => 'The move has started. The Brokers screen shows it until it ends.'}>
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

export function ChangeLeader (
  { topic, partition: { partition, inSync, leader } }: { topic: string, partition: Partition }
): VNode {
  return <Action
    title={`Change the leader of partition ${partition}`}
    submit='Change leader'
    needs={onCluster('Alter')}
    call={({ broker }) =>
      api('PUT /topics/:topic/partitions/:partition/leader', { topic, partition, body: { broker: Number(broker) } })}
    done={(_result, { broker }) => `Broker ${broker} is now the preferred leader.`}>
    <Select
      name='broker'
      label='New leader'
      options={inSync.filter(id => id !== leader).map(id => [String(id), `Broker ${id}`] as const)} />
  </Action>
}
