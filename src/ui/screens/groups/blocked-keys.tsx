/** The keys that hold up messages in a share group, each with a link to the message that the others wait for. */
import type { VNode } from 'preact'
import type { GroupDetails } from '../../../console/api/schemas/groups.ts'
import { Card } from '../../components/basics.tsx'
import { Excerpt } from '../../components/bytes.tsx'
import { numberColumn, Table } from '../../components/table.tsx'
import { link } from '../../state/api.ts'
import { sentence } from '../../text/format.ts'

type Blocked = GroupDetails['blockedKeys'][number]

export function BlockedKeys ({ group: { blockedKeys, members } }: { group: GroupDetails }): VNode {
  const whyOf = ({ reason, member }: Blocked): string => {
    const holder = members.find(({ id }) => id === member)
    return sentence(holder === undefined ? reason : `${reason}: ${holder.clientId} at ${holder.host}`)
  }
  return <Card title='Keys that hold up messages' hint='Failing keys come first. The others are normal in a backlog.'>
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
          width: 200,
          cell: ({ topic, partition, offset }) =>
            <a href={`${link('topics', topic)}?order=oldest&partition=${partition}&offset=${offset}`}>
              {topic}/{partition} at {offset}
            </a>
        },
        {
          title: 'Why',
          cell: row => <span class={row.failingMs === null ? '' : 'toned bad'} title={whyOf(row)}>{whyOf(row)}</span>
        },
        numberColumn('Attempts', row => row.attempts, { width: 96, isMinor: true }),
        numberColumn('Waiting', row => row.waiting, { width: 96, isMinor: true })
      ]} />
  </Card>
}
