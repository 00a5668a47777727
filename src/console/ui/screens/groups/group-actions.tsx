/** The dialogs that reset and delete a group, and change its settings. */
import type { VNode } from 'preact'
import type { Setting } from '../../../api/schemas/common.ts'
import type { GroupDetails } from '../../../api/schemas/groups.ts'
import { Action, onGroup } from '../../components/action.tsx'
import { Notice } from '../../components/basics.tsx'
import { Input, momentOf, Row, Select, type Values } from '../../components/fields.tsx'
import { Count, countColumn, totalOf } from '../../components/message-count.tsx'
import { SettingField, useShownSetting } from '../../components/settings.tsx'
import { numberColumn, Table } from '../../components/table.tsx'
import { api, type Body, link, type Result, seen } from '../../state/api.ts'
import { useShown } from '../../state/shown.ts'
import { plural } from '../../text/format.ts'

type Reset = Result<'POST /groups/:group/reset'>

const targets = [
  ['earliest', 'The earliest message'],
  ['latest', 'The end'],
  ['ago', 'Some time ago'],
  ['time', 'A date and time'],
  ['offset', 'An offset'],
  ['shift', 'A shift from the current offset']
] as const

export function ResetOffsets ({ group: { name, type, topics } }: { group: GroupDetails }): VNode {
  return <Action
    title={`Reset the offsets of ${name}`}
    submit='Reset'
    isDestructive
    needs={onGroup('Read', name)}
    preview={values =>
      api('POST /groups/:group/reset', {
        group: name,
        body: {
          to: targetOf(values),
          topic: values.topic,
          partitions: values.partitions?.match(/\d+/g)?.map(Number),
          count: true,
          dryRun: true
        }
      })}
    call={(_values, { changes }) => {
      const moved = changes.filter(({ after }) => after !== null)
      return api('POST /groups/:group/reset', {
        group: name,
        query: seen({ committed: moved.map(({ before }) => before) }),
        body: { to: { offsets: moved.map(({ topic, partition, after }) => ({ topic, partition, offset: after! })) } }
      })
    }}
    showPreview={reset => <Changes reset={reset} isShared={type === 'share'} />}
    done={({ changes }) => `Reset ${plural(changes.length, 'partition')}.`}>
    {({ to, topic }) =>
      <>
        <Row>
          <Select name='to' label='Reset to' options={targets} />
          {to === 'ago' &&
            <Input name='ago' label='How long ago' initial='1h' required hint='Such as 15m, 1h or 2d.' />}
          {to === 'time' && <Input name='time' label='Date and time' type='datetime-local' step={1} required />}
          {to === 'offset' && <Input name='offset' label='Offset' type='number' min={0} required />}
          {to === 'shift' &&
            <Input
              name='shift'
              label='Shift'
              type='number'
              initial={1}
              required
              hint='1 skips a message; -10 repeats ten.' />}
        </Row>
        <Row>
          {topics.length === 0
            ? <Input name='topic' label='Topic' required />
            : <Select
              name='topic'
              label='Topic'
              hint={topic === undefined && to !== 'latest' && topics.some(({ isRetryTopic }) => isRetryTopic) &&
                'Retry topics keep their offsets.'}
              options={[['', 'All topics of the group'], ...topics.map(({ topic }) => topic)]} />}
          {topic !== undefined &&
            <Input name='partitions' label='Partitions' placeholder='All' pattern=' *\d+([ ,]+\d+)* *' />}
        </Row>
      </>}
  </Action>
}

function targetOf ({ to, ago = '', time, offset, shift }: Values): Body<'POST /groups/:group/reset'>['to'] {
  if (to === 'ago') return { ago }
  if (to === 'time') return { time: momentOf(time) ?? '' }
  if (to === 'offset') return { offset: Number(offset) }
  if (to === 'shift') return { shift: Number(shift) }
  return to === 'latest' ? 'latest' : 'earliest'
}

function Changes ({ reset: { members, changes }, isShared }: { reset: Reset, isShared: boolean }): VNode {
  const passedIf = (isChosen: (shift: number) => boolean): VNode =>
    <Count
      of={totalOf(changes.filter(({ before, after }) => isChosen(after! - before!)).map(({ passed }) => passed))} />
  return <>
    {members > 0 &&
      <Notice tone='warning' title={`The group has ${plural(members, 'member')}.`}>
        Stop its consumers first, or the reset is refused.
      </Notice>}
    <p>
      Messages to read again: <strong>{passedIf(shift => shift < 0)}</strong>. Messages to skip:{' '}
      <strong>{passedIf(shift => shift > 0)}</strong>.
      {isShared && ' The group will also get every later message again that it has already finished.'}
    </p>
    <Table<Reset['changes'][number]>
      label='New offsets'
      rows={changes}
      keyOf={change => `${change.topic} ${change.partition}`}
      columns={[
        { title: 'Topic', value: change => change.topic },
        { title: 'Partition', width: 84, value: change => change.partition },
        numberColumn('Now', change => change.before, { width: 100 }),
        numberColumn('After', change => change.after, { width: 100 }),
        { ...countColumn<Reset['changes'][number]>('Lag after', change => change.unread), width: 104, isMinor: true },
        changes.some(change => change.note !== '') && { title: 'Note', value: change => change.note }
      ]} />
  </>
}

export function EditSetting ({ group, setting: opened }: { group: string, setting: Setting }): VNode {
  const { name } = opened
  const [setting, reload] = useShownSetting(opened, api('GET /groups/:group/settings', { group }))
  return <Action
    title={`Change ${name}`}
    submit='Save'
    needs={onGroup('AlterConfigs', group)}
    reload={reload}
    call={({ value }) =>
      api('PATCH /groups/:group/settings', {
        group,
        query: seen({ [name]: setting.value }),
        body: { [name]: value ?? null }
      })}
    done={() => `Changed ${name}.`}>
    <SettingField setting={setting} />
  </Action>
}

export function DeleteGroup ({ group }: { group: GroupDetails }): VNode {
  const [{ name, topics, members, partitions }, reload] = useShown(
    group,
    api('GET /groups/:group', { group: group.name }),
    details => details
  )
  const rowsOf = (only: string | undefined) => partitions.filter(({ topic }) => topic === (only ?? topic))
  return <Action
    title={`Delete ${name}`}
    submit='Delete offsets'
    isDestructive
    needs={onGroup('Delete', name)}
    reload={reload}
    call={({ topic }) => {
      const query = seen({ offsets: rowsOf(topic).map(row => [row.topic, row.partition, row.committed]) })
      return topic === undefined
        ? api('DELETE /groups/:group', { group: name, query })
        : api('DELETE /groups/:group/offsets/:topic', { group: name, topic, query })
    }}
    done={(_result, { topic }) => topic === undefined ? `Deleted ${name}.` : `Deleted the offsets of ${topic}.`}
    next={() => link('groups')}>
    {({ topic }) =>
      <>
        <Select
          name='topic'
          label='What to delete'
          options={[
            ['', 'The whole group'],
            // The chosen topic stays an option after a reload, or the choice would fall back to the whole group.
            ...[...new Set([...group.topics, ...topics].map(({ topic }) => topic))]
              .map(topic => [topic, `Its offsets of ${topic}`] as const)
          ]} />
        <Notice tone='warning'>
          The group forgets its position in{' '}
          {plural(rowsOf(topic).length, 'partition')}. Its consumers will start from the beginning or the end, as they
          are configured.
          {members.length > 0 && ` Stop its ${plural(members.length, 'member')} first.`}
        </Notice>
        <Table<GroupDetails['partitions'][number]>
          label='Offsets to delete'
          rows={rowsOf(topic)}
          keyOf={row => `${row.topic} ${row.partition}`}
          columns={[
            { title: 'Topic', value: row => row.topic },
            { title: 'Partition', width: 84, value: row => row.partition },
            numberColumn('Offset', row => row.committed)
          ]} />
      </>}
  </Action>
}
