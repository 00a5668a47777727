/** Delayed messages: the topics that have some, their due times, and the history of one message. */
import type { VNode } from 'preact'
import { useLayoutEffect, useState } from 'preact/hooks'
import type { DelayedMessage, DelayedTotals, ListedMessage } from '../../api/schemas/pending.ts'
import { Action, onTopic, Opener } from '../components/action.tsx'
import { Badge, Card, Empty, Facts, Notice, Time, type Tone } from '../components/basics.tsx'
import { BytesView, Excerpt, excerptBytes, Headers, shownMax } from '../components/bytes.tsx'
import { closeDialog, Drawer } from '../components/dialog.tsx'
import { AddressForm, Input, momentOf, Row, Select } from '../components/fields.tsx'
import { History } from '../components/history.tsx'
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
import { api, link, seen } from '../state/api.ts'
import { usePolled } from '../state/polling.ts'
import { useSearchedList } from '../state/search.ts'
import { useShown } from '../state/shown.ts'
import { bytes, count, dateTime, duration, plural, sentence } from '../text/format.ts'
import { delayedPlots } from './plots.ts'

const noneWaiting = <Empty icon='clock' title='No message is waiting'>
  A delayed message stays hidden until it is due, and a held one until it is released. To send one, choose “Produce
  message” on a topic's page and fill in a delay or a hold.
</Empty>

const defaultPriority = 1024
const tones: Readonly<Record<string, Tone>> = { waiting: 'info', held: 'warning', delivered: 'good', expired: 'bad' }
const isPending = ({ state }: { state: string }): boolean => state === 'waiting' || state === 'held'
const dueLabel = (state: string): string => state === 'held' ? 'Expires at' : 'Due at'

export function DelayedTopics (): VNode {
  const totals = useSearchedList(api('GET /delayed'))
  return <Page title='Delayed messages' about='Open a topic to cancel, reschedule or release its messages.'>
    <Card>
      <div class='toolbar'>
        <Filter label='Filter topics' />
      </div>
      <LoadedTable<DelayedTotals>
        label='Topics with delayed messages'
        from={totals}
        keyOf={row => row.topic}
        textOf={row => row.topic}
        sort='Topic'
        empty={noneWaiting}
        columns={[
          linkColumn('Topic', row => row.topic, row => link('topics', row.topic, 'delayed')),
          numberColumn('Waiting', row => row.pending, { width: 92 }),
          numberColumn('Size', row => row.pendingBytes, { format: bytes, isMinor: true }),
          numberColumn('Delivered', row => row.delivered, { isMinor: true }),
          numberColumn('Cancelled', row => row.cancelled, { isMinor: true }),
          timeColumn('Next due', row => row.nextDueMs, { width: 140, isNumber: true, isMinor: true }),
          numberColumn('Lateness', row => row.lateMs, {
            width: 120,
            cell: ({ lateMs }) =>
              lateMs >= 1000
                ? <Badge tone='bad'>{duration(lateMs)} late</Badge>
                : <Badge tone='good'>On time</Badge>
          })
        ]} />
    </Card>
    <History plots={delayedPlots} />
  </Page>
}

export function DelayedMessages ({ topic }: { topic: string }): VNode {
  const { query, hrefWith } = useAddress()
  const asked = { cursor: query.cursor, content: true, truncate: excerptBytes }
  const list = usePolled(api('GET /topics/:topic/delayed', { topic, query: asked }))
  const totals = list.data?.totals
  return <Card
    title='Delayed messages'
    hint={totals &&
      `${count(totals.pending)} waiting${
        totals.lateMs >= 1000 ? `; the next is ${duration(totals.lateMs)} late` : ''
      }.`}>
    <AddressForm>
      <Row>
        <Input name='id' label='Message id or name' placeholder='Such as 4f1c22ab-0-17 or expiry-17' required />
        <div class='actions'>
          <button type='submit' class='button'>Show history</button>
        </div>
      </Row>
    </AddressForm>
    <Loaded from={list}>
      {({ items, cursor }) =>
        <>
          <Table<ListedMessage>
            label='Delayed messages'
            rows={items}
            keyOf={message => message.id!}
            empty={noneWaiting}
            columns={[
              {
                title: 'Id',
                cell: ({ id }) =>
                  <a href={hrefWith({ id })}>
                    <code>{id}</code>
                  </a>
              },
              { title: 'Name', isMinor: true, value: message => message.delayName ?? '' },
              { title: 'Key', isMinor: true, cell: ({ key }) => key !== undefined && <Excerpt bytes={key} /> },
              { title: 'Value', isMinor: true, cell: ({ value }) => value !== undefined && <Excerpt bytes={value} /> },
              {
                title: 'Due',
                width: items.some(({ state }) => state === 'held') ? 224 : 140,
                value: message => message.dueMs,
                cell: ({ state, dueMs }) =>
                  <>
                    {state === 'held' && <>
                      <Badge tone={tones.held}>held</Badge>expires{' '}
                    </>}
                    <Time ms={dueMs} />
                  </>
              },
              items.some(({ priority }) => priority !== undefined) &&
              numberColumn('Priority', message => message.priority ?? defaultPriority, { width: 80, isMinor: true }),
              numberColumn('Size', message => message.bytes, { width: 88, format: bytes, isMinor: true }),
              {
                ...actionsColumn<DelayedMessage>(196, message => <Actions topic={topic} message={message} />),
                isMinor: true
              }
            ]} />
          <Pager cursor={cursor} />
        </>}
    </Loaded>
    {query.id !== undefined && <DelayedDrawer key={query.id} topic={topic} id={query.id} />}
  </Card>
}

function DelayedDrawer ({ topic, id }: { topic: string, id: string }): VNode {
  // A name finds a message only while it waits, so the drawer follows the message by its id.
  const [name, setName] = useState<string>()
  const [found, setFound] = useState(/^([0-9a-f]{8}-\d+-\d+$|name:)/.test(id) ? id : `name:${id}`)
  const path = { topic, id: found }
  const details = usePolled(api('GET /topics/:topic/delayed/:id', { ...path, query: { truncate: shownMax } }))
  useLayoutEffect(() => {
    setFound(details.data?.id ?? found)
    setName(details.data?.delayName ?? name)
  }, [details.data])
  const footer = details.data && isPending(details.data) && <Actions topic={topic} message={details.data} />
  return <Drawer title={`Delayed message ${id}`} parameter='id' footer={footer}>
    {name !== undefined && <Namesakes topic={topic} name={name} id={found} />}
    <Loaded from={details}>
      {({ state, partition, dueMs, delayName, deliveredOffset, afterReleaseMs, history, ...message }) =>
        <>
          <Facts
            facts={{
              State: <Badge tone={tones[state]}>{state}</Badge>,
              Partition: partition,
              [dueLabel(state)]: dueMs !== null && dateTime(dueMs),
              'Delay after release': afterReleaseMs !== undefined && duration(afterReleaseMs),
              Priority: message.priority !== undefined && count(message.priority),
              Size: bytes(message.bytes),
              Name: delayName,
              Cancels: message.cancels,
              Releases: message.releases,
              'Delivered at': deliveredOffset !== null &&
                <a href={`${link('topics', topic)}?message=${partition}-${deliveredOffset}`}>
                  Offset {deliveredOffset}
                </a>
            }} />
          {message.headers && <>
            <BytesView label='Value' bytes={message.value ?? null} />
            <BytesView label='Key' bytes={message.key ?? null} />
            <Headers headers={message.headers} />
          </>}
          <ContentError code={message.contentError} />
          <div class='part'>
            <h3>History</h3>
            <ol class='steps'>
              {history.map((step, index) => <li key={index}>{sentence(step)}</li>)}
              {isPending({ state }) && <li>
                {state === 'held' ? 'Unless it is released, it expires' : 'It is due'} <Time ms={dueMs} />.
              </li>}
            </ol>
          </div>
        </>}
    </Loaded>
  </Drawer>
}

function ContentError ({ code }: { code: string | undefined }): VNode | null {
  const reason = code === 'TOPIC_AUTHORIZATION_FAILED' ? 'you need Read on the topic' : code
  return code === undefined ? null : <p class='muted'>The key and value are not shown: {reason}.</p>
}

/** Shows the start of a delayed or uncommitted (half) message's key and value, in the dialogs that act on it. */
export function PendingExcerpt ({ topic, id }: { topic: string, id: string }): VNode {
  const call = api('GET /topics/:topic/delayed/:id', { topic, id, query: { truncate: excerptBytes } })
  const { key = null, value, contentError } = usePolled(call, { isConstant: true, isBackground: true }).data ?? {}
  if (value === undefined) return <ContentError code={contentError} />
  return <Facts facts={{ Key: <Excerpt bytes={key} />, Value: <Excerpt bytes={value} /> }} />
}

/** Each partition can have a message with the same name, and an action concerns only one of them. */
function Namesakes ({ topic, name, id }: { topic: string, name: string, id: string }): VNode | null {
  const call = api('GET /topics/:topic/delayed', { topic, query: { name } })
  const { data, problem } = usePolled(call, { isBackground: true })
  if (problem !== undefined) return <p class='muted'>Other messages may have this name too: {problem.message}</p>
  const others = data?.items.filter(other => other.id !== id) ?? []
  if (others.length === 0) return null
  return <Notice tone='warning' title={`${plural(others.length, 'other message')} with this name will go on waiting.`}>
    {others.map(({ id, partition }) =>
      <p key={id}>
        <a href={`${link('topics', topic, 'delayed')}?id=${id}`} onClick={closeDialog}>{id}</a> in partition {partition}
      </p>
    )}
  </Notice>
}

function Actions ({ topic, message }: { topic: string, message: DelayedMessage }): VNode {
  const verb = message.state === 'held' ? 'Release' : 'Reschedule'
  return <>
    <Opener label={`${verb} ${message.id}`} dialog={<Change topic={topic} opened={message} verb={verb} />}>
      {verb}
    </Opener>
    <Opener
      kind='danger'
      label={`Cancel ${message.id}`}
      dialog={<Change topic={topic} opened={message} verb='Cancel' />}>
      Cancel
    </Opener>
  </>
}

function Change (
  { topic, opened, verb }: { topic: string, opened: DelayedMessage, verb: 'Reschedule' | 'Release' | 'Cancel' }
): VNode {
  const id = opened.id!
  const call = api('GET /topics/:topic/delayed/:id', { topic, id, query: { truncate: excerptBytes } })
  const [message, reload] = useShown(opened, call, found => isPending(found) ? found : undefined)
  const target = { topic, id, query: seen({ dueMs: message.dueMs }) }
  const facts = <>
    <Facts
      facts={{
        Id: id,
        Topic: topic,
        [dueLabel(message.state)]: dateTime(message.dueMs),
        Name: message.delayName
      }} />
    <PendingExcerpt topic={topic} id={id} />
    {message.delayName !== null && <Namesakes topic={topic} name={message.delayName} id={id} />}
  </>
  const reschedule = <Action
    title='Reschedule the message'
    submit='Reschedule'
    needs={onTopic('Write', topic)}
    reload={reload}
    call={({ delay, at }) =>
      api('PATCH /topics/:topic/delayed/:id', {
        ...target,
        body: at === undefined ? { delay: delay ?? '0' } : { at: momentOf(at)! }
      })}
    done={({ dueMs }) =>
      dueMs === null ? 'The message is rescheduled.' : `The message is now due at ${dateTime(dueMs)}.`}>
    {({ when }) =>
      <>
        {facts}
        <Row>
          <Select
            name='when'
            label='Deliver'
            options={[['delay', 'After a delay'], ['at', 'At a time'], ['now', 'Now']]} />
          {when === 'delay' &&
            <Input name='delay' label='Delay from now' initial='1h' required hint='Such as 30s, 15m or 2d.' />}
          {when === 'at' && <Input name='at' label='Date and time' type='datetime-local' step={1} required />}
        </Row>
      </>}
  </Action>
  const release = <Action
    title='Release the message'
    submit='Release'
    needs={onTopic('Write', topic)}
    reload={reload}
    call={() => api('POST /topics/:topic/delayed/:id/release', target)}
    done={() => 'The message is released.'}>
    <p>
      The message will be delivered {message.afterReleaseMs ? `in ${duration(message.afterReleaseMs)}` : 'at once'}.
    </p>
    {facts}
  </Action>
  const cancel = <Action
    title='Cancel the message'
    submit='Cancel message'
    isDestructive
    needs={onTopic('Write', topic)}
    reload={reload}
    call={() => api('DELETE /topics/:topic/delayed/:id', target)}
    done={({ state }) => `The message is ${state}.`}>
    <p>The message will never be delivered. This cannot be undone.</p>
    {facts}
  </Action>
  return verb === 'Cancel' ? cancel : verb === 'Release' ? release : reschedule
}
