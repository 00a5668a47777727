/** The screen for open transactions and for half messages, which stay hidden until their producer commits them. */
import type { VNode } from 'preact'
import type { HalfMessage, Transaction } from '../../api/schemas/pending.ts'
import { Action, onTopic, Opener } from '../components/action.tsx'
import { Badge, Card, Empty, Facts, Notice, Segments } from '../components/basics.tsx'
import { Drawer } from '../components/dialog.tsx'
import { Loaded, Page } from '../components/page.tsx'
import { Pager } from '../components/pager.tsx'
import {
  actionsColumn,
  Filter,
  linkColumn,
  LoadedTable,
  numberColumn,
  Table,
  timeColumn
} from '../components/table.tsx'
import { useAddress } from '../state/address.ts'
import { api, link, type Result, seen } from '../state/api.ts'
import { usePolled } from '../state/polling.ts'
import { useSearchedList } from '../state/search.ts'
import { useShown } from '../state/shown.ts'
import { bytes, dateTime, duration } from '../text/format.ts'
import { PendingExcerpt } from './delayed.tsx'

export function Transactions (): VNode {
  const { query, hrefWith } = useAddress()
  const open = useSearchedList(api('GET /transactions'))
  return <Page title='Transactions'>
    <Card
      title='Open transactions'
      hint='Read-committed consumers wait at the first message of an open transaction.'
      actions={<Filter label='Filter by id' />}>
      <LoadedTable<Transaction>
        label='Open transactions'
        from={open}
        keyOf={row => row.id}
        textOf={row => row.id}
        sort='Started'
        empty={
          <Empty icon='good' title='No transaction is open'>
            Most last only milliseconds. One that hangs appears here, and you can abort it.
          </Empty>
        }
        columns={[
          linkColumn('Transactional id', row => row.id, ({ id }) => hrefWith({ id })),
          { title: 'State', width: 120, cell: row => <State transaction={row} /> },
          { title: 'Topics', isMinor: true, value: row => row.topics.map(({ topic }) => topic).join(', ') },
          timeColumn('Started', row => row.startedMs, { width: 150, isMinor: true }),
          numberColumn('Timeout', row => row.timeoutMs, { format: duration, isMinor: true }),
          actionsColumn(88, row => <Abort transaction={row} />)
        ]} />
    </Card>
    <Halves />
    {query.id !== undefined && <TransactionDrawer id={query.id} />}
  </Page>
}

function State ({ transaction: { isHanging, state } }: { transaction: Transaction }): VNode {
  return isHanging ? <Badge tone='bad'>Hanging</Badge> : <Badge tone='info'>{state}</Badge>
}

function TransactionDrawer ({ id }: { id: string }): VNode {
  const details = usePolled(api('GET /transactions/:id', { id }))
  const footer = details.data?.state === 'Ongoing' && <Abort transaction={details.data} />
  return <Drawer title={`Transaction ${id}`} parameter='id' footer={footer}>
    <Loaded from={details}>{transaction => <Details transaction={transaction} />}</Loaded>
  </Drawer>
}

function Details ({ transaction }: { transaction: Result<'GET /transactions/:id'> }): VNode {
  return <>
    <Facts
      facts={{
        State: <State transaction={transaction} />,
        Started: dateTime(transaction.startedMs),
        Timeout: duration(transaction.timeoutMs),
        Producer: `${transaction.producerId}, epoch ${transaction.producerEpoch}`
      }} />
    <Table<(typeof transaction.held)[number]>
      label='Partitions of the transaction'
      rows={transaction.held}
      keyOf={row => `${row.topic} ${row.partition}`}
      empty={<p class='muted'>It holds back no partition.</p>}
      columns={[
        { title: 'Topic', value: row => row.topic },
        { title: 'Partition', width: 84, value: row => row.partition },
        numberColumn('First offset', row => row.firstOffset, { isMinor: true }),
        numberColumn(
          'Offsets held back',
          ({ end, stableEnd }) => end === null || stableEnd === null ? null : end - stableEnd,
          { width: 150 }
        )
      ]} />
  </>
}

function Abort ({ transaction }: { transaction: Transaction }): VNode {
  const dialog = <AbortTransaction opened={transaction} />
  return <Opener kind='danger' label={`Abort ${transaction.id}`} dialog={dialog}>Abort</Opener>
}

/** It aborts the transaction that the user has clicked on, although the preview may show the next one already. */
function AbortTransaction ({ opened }: { opened: Transaction }): VNode {
  const { id } = opened
  const details = api('GET /transactions/:id', { id })
  const [{ producerId, producerEpoch, startedMs }, reload] = useShown(
    opened,
    details,
    found => found.state === 'Ongoing' ? found : undefined
  )
  return <Action
    title={`Abort the transaction of ${id}`}
    submit='Abort'
    isDestructive
    needs={{ operation: 'Write', resourceType: 'TransactionalId', resourceName: id }}
    reload={reload}
    preview={() => details}
    call={() => api('POST /transactions/:id/abort', { id, query: seen({ producerId, producerEpoch, startedMs }) })}
    showPreview={transaction =>
      <>
        {transaction.startedMs !== opened.startedMs &&
          <Notice tone='warning' title='The transaction that you chose has ended.'>
            {transaction.state === 'Ongoing' && 'This is a later one of the same producer.'}
          </Notice>}
        <Details transaction={transaction} />
      </>}
    done={() => 'The transaction is aborted.'}>
    <p>Read-committed consumers will skip its messages and continue. Its producer gets an error.</p>
  </Action>
}

function Halves (): VNode {
  const { query, change } = useAddress()
  const shown = query.half === 'inDoubt' ? 'inDoubt' : 'all'
  const halves = usePolled(
    api('GET /half', { query: { inDoubt: shown === 'inDoubt' || undefined, cursor: query.cursor } })
  )
  return <Card
    title='Half messages'
    hint='Each waits for its producer. If that gives no answer, the message is in doubt, and you must decide.'
    actions={
      <Segments
        label='Half messages to show'
        value={shown}
        options={{ all: 'All', inDoubt: 'In doubt' }}
        onChange={half => change({ half, cursor: undefined })} />
    }>
    <Loaded from={halves}>
      {({ items, cursor }) =>
        <>
          <Table<HalfMessage>
            label='Half messages'
            rows={items}
            keyOf={half => half.id}
            empty={
              <Empty icon='good' title='Nothing to decide'>
                The SDK's <code>transactionProducer</code> sends half messages.
              </Empty>
            }
            columns={[
              { title: 'Transaction', value: half => half.transactionId },
              linkColumn('Topic', half => half.topic, half => link('topics', half.topic), { isMinor: true }),
              { title: 'Producer group', isMinor: true, value: half => half.group },
              {
                title: 'State',
                width: 110,
                cell: ({ state }) =>
                  state === 'inDoubt' ? <Badge tone='bad'>In doubt</Badge> : <Badge tone='info'>Prepared</Badge>
              },
              numberColumn('Checks', half => half.checks, { width: 80, isMinor: true }),
              actionsColumn(190, half =>
                <>
                  <Decide half={half} decision='commit' />
                  <Decide half={half} decision='rollback' />
                </>)
            ]} />
          <Pager cursor={cursor} />
        </>}
    </Loaded>
  </Card>
}

function Decide ({ half, decision }: { half: HalfMessage, decision: 'commit' | 'rollback' }): VNode {
  const { topic, id } = half
  const verb = decision === 'commit' ? 'Commit' : 'Roll back'
  const dialog = <Action
    title={`${verb} the half message`}
    submit={verb}
    isDestructive={decision === 'rollback'}
    needs={onTopic('Write', topic)}
    call={() => api('POST /topics/:topic/half/:id/:decision', { topic, id, decision })}
    done={() => decision === 'commit' ? 'The message is committed.' : 'The message is rolled back.'}>
    <p>
      {decision === 'commit' ? 'Consumers will get the message.' : 'Consumers will never get the message.'}{' '}
      This cannot be undone, so first look up the transaction in the producer's database.
    </p>
    <Facts
      facts={{
        Transaction: half.transactionId,
        Topic: topic,
        'Producer group': half.group,
        Id: id,
        Size: bytes(half.bytes)
      }} />
    <PendingExcerpt topic={topic} id={id} />
  </Action>
  return <Opener
    kind={decision === 'rollback' ? 'danger' : undefined}
    label={`${verb} ${half.transactionId}`}
    dialog={dialog}>
    {verb}
  </Opener>
}
