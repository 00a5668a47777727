/** The keys that hold up messages in a share group, each with a link to the message that the others wait for. */
import type { VNode } from 'preact'
import type { GroupDetails } from '../../../console/api/schemas/groups.ts'
import { Action, onGroup, Opener } from '../../components/action.tsx'
import { Card, Notice } from '../../components/basics.tsx'
import { Excerpt } from '../../components/bytes.tsx'
import { Checkbox } from '../../components/fields.tsx'
import { actionsColumn, numberColumn, Table } from '../../components/table.tsx'
import { api, link } from '../../state/api.ts'
import { plural, sentence } from '../../text/format.ts'

type Blocked = GroupDetails['blockedKeys'][number]

export function BlockedKeys ({ group }: { group: GroupDetails }): VNode {
  const { name, blockedKeys, members } = group
  const whyOf = ({ reason, member }: Blocked): string => {
    const holder = members.find(({ id }) => id === member)
    return sentence(holder === undefined ? reason : `${reason}: ${holder.clientId} at ${holder.host}`)
  }
  return <Card title='Keys that hold up messages' hint={hintOf(group)}>
    <Table<Blocked>
      label='Blocked keys'
      rows={blockedKeys}
      keyOf={row => `${row.topic} ${row.partition} ${row.offset}`}
      columns={[
        {
          title: 'Key',
          cell: ({ key }) =>
            key === undefined
              ? <span class='muted' title='You lack Read on the topic, or the message is gone.'>Not readable</span>
              : <Excerpt bytes={key} />
        },
        {
          title: 'First message',
          width: 170,
          isMinor: true,
          cell: ({ topic, partition, offset }) =>
            <a href={`${link('topics', topic)}?order=oldest&partition=${partition}&offset=${offset}`}>
              {topic}/{partition} at {offset}
            </a>
        },
        {
          title: 'Why',
          wraps: true,
          cell: row => <div class={row.failingMs === null ? '' : 'toned bad'} title={whyOf(row)}>{whyOf(row)}</div>
        },
        blockedKeys.some(({ lastError }) => lastError !== null) && {
          title: 'Last error',
          wraps: true,
          isMinor: true,
          cell: ({ lastError }) => lastError
        },
        numberColumn('Attempts', row => row.attempts, { width: 96, isMinor: true }),
        numberColumn('Waiting', row => row.waiting, { width: 96, isMinor: true }),
        actionsColumn(88, row =>
          <Opener
            label={`Skip ${placeOf(row)}`}
            dialog={<Skip group={name} blocked={row} />}>
            Skip
          </Opener>)
      ]} />
  </Card>
}

const placeOf = ({ topic, partition, offset }: Blocked): string => `offset ${offset} of ${topic}/${partition}`

function hintOf ({ omittedKeys, parked }: GroupDetails): string {
  const sum = (field: 'keys' | 'messages'): number => parked.reduce((sum, one) => sum + one[field], 0)
  return [
    'Failing and slow keys come first. The others are normal in a backlog.',
    omittedKeys > 0 && `The list omits ${plural(omittedKeys, 'more key')}.`,
    parked.length > 0 &&
    `So that other keys go on, the group has parked ${plural(sum('messages'), 'message')} of ` +
      `${plural(sum('keys'), 'key')}.`
  ].filter(Boolean).join(' ')
}

function Skip ({ group, blocked }: { group: string, blocked: Blocked }): VNode {
  const { topic, partition, offset, member, lastError } = blocked
  return <Action
    title={`Skip ${placeOf(blocked)}`}
    submit='Skip message'
    isDestructive
    needs={onGroup('Read', group)}
    call={({ drops }) =>
      api('POST /groups/:group/skip', { group, body: { topic, partition, offset, deadLetter: !drops } })}
    done={({ deadLetterTopic }) =>
      deadLetterTopic === null ? 'Skipped the message.' : `Skipped the message, and stored it in ${deadLetterTopic}.`}>
    <p>
      The group gives up this message, and starts the next one of its key. If the group has dead letters, the message
      first becomes one.
    </p>
    {lastError !== null && <Notice tone='bad' title='Last error:'>{lastError}</Notice>}
    {member !== null &&
      <Notice tone='warning' title='A member is working on it.'>
        Its handler may still be running when the next message starts.
      </Notice>}
    <Checkbox name='drops' label='Store no dead letter' />
  </Action>
}
