/** The keys that hold up messages in a share group, each with a link to the message that the others wait for. */
import type { VNode } from 'preact'
import type { GroupDetails } from '../../../api/schemas/groups.ts'
import { Action, MissingRight, onGroup, onTopic, Opener } from '../../components/action.tsx'
import { Card, Notice } from '../../components/basics.tsx'
import { BytesView, Excerpt } from '../../components/bytes.tsx'
import { Checkbox } from '../../components/fields.tsx'
import { Loaded } from '../../components/page.tsx'
import { actionsColumn, numberColumn, Table } from '../../components/table.tsx'
import { api, link } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { plural, sentence } from '../../text/format.ts'

type Blocked = GroupDetails['blockedKeys'][number]

/** The dialog for a skip shows this much of the key and the value. */
const skippedBytesMax = 4096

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
          wraps: true,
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
        actionsColumn(180, row =>
          <>
            <Opener label={`Retry now: ${placeOf(row)}`} dialog={<RetryNow group={name} blocked={row} />}>
              Retry now
            </Opener>
            <Opener label={`Skip ${placeOf(row)}`} dialog={<Skip group={name} blocked={row} />}>Skip</Opener>
          </>)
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

function RetryNow ({ group, blocked }: { group: string, blocked: Blocked }): VNode {
  const { topic, partition, offset } = blocked
  return <Action
    title={`Retry ${placeOf(blocked)}`}
    submit='End the wait'
    needs={onGroup('Read', group)}
    call={({ all }) =>
      api('POST /groups/:group/retry', { group, body: all ? { all: true } : { topic, partition, offset } })}
    done={({ retried }) => retried === 0 ? 'Nothing was waiting.' : `Ended the wait of ${plural(retried, 'message')}.`}>
    <p>If this message waits after a failure or a postponement, the next free member gets it now.</p>
    <Checkbox name='all' label="Also retry the group's other waiting messages" />
  </Action>
}

function Skip ({ group, blocked }: { group: string, blocked: Blocked }): VNode {
  const { topic, partition, offset, member, lastError } = blocked
  const query = { isolation: 'read-uncommitted', truncate: skippedBytesMax } as const
  const message = usePolled(
    api('GET /topics/:topic/partitions/:partition/messages/:offset', { topic, partition, offset, query }),
    { isBackground: true, isConstant: true }
  )
  const plan = usePolled(
    api('POST /groups/:group/skip', { group, body: { topic, partition, offset, dryRun: true } }),
    { isBackground: true, isConstant: true }
  )
  const letterTopic = message.problem?.status === 404 ? null : plan.data?.deadLetterTopic
  return <Action
    title={`Skip ${placeOf(blocked)}`}
    submit='Skip message'
    isDestructive
    needs={onGroup('Read', group)}
    call={({ drops }) =>
      api('POST /groups/:group/skip', { group, body: { topic, partition, offset, deadLetter: !drops } })}
    done={({ deadLetterTopic }) =>
      deadLetterTopic === null ? 'Skipped the message.' : `Skipped the message, and stored it in ${deadLetterTopic}.`}>
    {({ drops }) =>
      <>
        <p>The group gives up this message, and starts the next one of its key.</p>
        <Loaded from={message}>
          {({ key, value }) =>
            <>
              <BytesView label='Key' bytes={key} />
              <BytesView label='Value' bytes={value} />
            </>}
        </Loaded>
        {lastError !== null && <Notice tone='bad' title='Last error:'>{lastError}</Notice>}
        {member !== null &&
          <Notice tone='warning' title='A member is working on it.'>
            Its handler may still be running when the next message starts.
          </Notice>}
        <Loaded from={plan}>
          {({ deadLetterTopic }) =>
            letterTopic && !drops
              ? <>
                <Notice tone='info' title='A dead letter will be kept.'>You can redrive it from {letterTopic}.</Notice>
                <MissingRight right={onTopic('Write', letterTopic)} />
              </>
              : <Notice tone='warning' title='No dead letter will be kept.'>
                {deadLetterTopic === null && 'This group has no dead letters. '}It will not get the message again.
              </Notice>}
        </Loaded>
        {letterTopic !== null && <Checkbox name='drops' label='Store no dead letter' />}
      </>}
  </Action>
}
