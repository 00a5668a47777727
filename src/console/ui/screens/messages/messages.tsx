/** The messages of a topic: a search or a live tail, with the same filters. */
import type { VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Message } from '../../../api/schemas/messages.ts'
import type { TopicDetails } from '../../../api/schemas/topics.ts'
import { Opener } from '../../components/action.tsx'
import { Button, Card, Empty } from '../../components/basics.tsx'
import { DecodeErrors, Excerpt, excerptBytes } from '../../components/bytes.tsx'
import { Command } from '../../components/code.tsx'
import { AddressForm, Checkbox, Input, momentOf, Row, Select, type Values } from '../../components/fields.tsx'
import { Icon } from '../../components/icon.tsx'
import { Failure, Gaps, viewCalls } from '../../components/page.tsx'
import { linkColumn, numberColumn, Table } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api, type QueryFor } from '../../state/api.ts'
import { actionsDone, isSelecting } from '../../state/polling.ts'
import { useStore } from '../../state/store.ts'
import { type Call, urlOf } from '../../text/command.ts'
import { bytes, count, dateTime, plural } from '../../text/format.ts'
import { unjudgedIn } from './gaps.ts'
import { Export, MessageDrawer } from './message.tsx'
import { messagesMax, pageMessages, useSearch } from './search.ts'
import { tailMessagesMax, useTail } from './tail.ts'

const rareFields = ['key', 'header', 'json', 'offset', 'since', 'until', 'uncommitted']
/** The live tail shows at most this many messages per second. */
const tailRate = 50

export function Messages ({ topic }: { topic: TopicDetails }): VNode {
  const { query, change } = useAddress()
  const [submits, setSubmits] = useState(0)
  const [isOpenAtFirst] = useState(rareFields.some(name => name in query))
  const isLive = query.live !== undefined
  return <Card>
    <AddressForm isFilter onSubmit={() => setSubmits(submits + 1)}>
      <Row>
        <Input
          name='text'
          label='Contains'
          initial={query.text}
          placeholder='Text in the key, value or headers' />
        <Select
          name='order'
          label='Order'
          initial={query.order}
          options={[['', 'Newest first'], ['oldest', 'Oldest first']]} />
        <Input name='partition' label='Partition' initial={query.partition} type='number' min={0} placeholder='All' />
        <div class='actions'>
          <button type='submit' class='button primary'>
            <Icon name='search' />Search
          </button>
          {isLive
            ? <Button icon='pause' onClick={() => change({ live: undefined })}>Stop tail</Button>
            : <button key='start' type='submit' class='button' name='live' value='true'>
              <Icon name='play' />Live tail
            </button>}
          <Opener icon='download' dialog={<Export topic={topic.name} query={rangeOf(query)} />}>Export</Opener>
        </div>
      </Row>
      <details open={isOpenAtFirst}>
        <summary>More filters</summary>
        <div class='stack'>
          <Row>
            <Input name='key' label='Key' initial={query.key} hint='The whole key.' />
            <Input name='header' label='Header' initial={query.header} hint='name:value, or only the name.' />
            <Input
              name='json'
              label='JSON field'
              initial={query.json}
              hint='Such as items[0].price>=20, with = != ~ < >' />
          </Row>
          <Row>
            <Input name='offset' label='From offset' initial={query.offset} type='number' min={0} />
            <Input name='since' label='Since' initial={query.since} type='datetime-local' step={1} />
            <Input name='until' label='Until' initial={query.until} type='datetime-local' step={1} />
          </Row>
          <Checkbox name='uncommitted' label='Include open and aborted transactions' initial={'uncommitted' in query} />
        </div>
      </details>
    </AddressForm>
    {isLive ? <Live topic={topic.name} /> : <Found topic={topic} submits={submits} />}
    {query.message !== undefined && <MessageDrawer key={query.message} topic={topic.name} position={query.message} />}
  </Card>
}

function filtersOf ({ text, key, header, json, partition, uncommitted }: Values) {
  return {
    contains: text,
    key,
    header: header === undefined ? undefined : [header],
    json: json === undefined ? undefined : [json],
    partition: partition === undefined ? undefined : [Number(partition)],
    isolation: uncommitted === undefined ? undefined : 'read-uncommitted' as const
  }
}

function rangeOf (query: Values): QueryFor<'GET /topics/:topic/messages/export'> {
  const order = query.order === 'oldest' ? 'oldest' : 'newest'
  return { ...filtersOf(query), order, from: query.offset, since: momentOf(query.since), until: momentOf(query.until) }
}

function useViewCall (call: Call): void {
  useEffect(() => {
    viewCalls.add(call)
    return () => {
      viewCalls.delete(call)
    }
  }, [urlOf(call)])
}

function Found ({ topic: { name, offsets: stored }, submits }: { topic: TopicDetails, submits: number }): VNode {
  const range = rangeOf(useAddress().query)
  const call = api('GET /topics/:topic/messages', {
    topic: name,
    query: { ...range, limit: pageMessages, truncate: excerptBytes }
  })
  const [progress, search] = useSearch(call, `${submits} ${useStore(actionsDone)} ${stored === 0}`)
  const { messages, scanned, remaining, isRunning, isDone, problem } = progress
  const unjudged = unjudgedIn(progress.gaps)
  useViewCall(call)
  const empty = stored === 0
    ? <Empty
      icon='topics'
      title='No messages yet'
      action={<Command call={api('POST /topics/:topic/messages', { topic: name, body: 'hello' })} />}>
      Produce one with the button above, with any Kafka client, or with curl.
    </Empty>
    : <Empty icon='search' title={unjudged === 0 ? 'No message matches' : 'No match was found'}>
      {progress.gaps.length === 0 && 'The whole range was searched. '}Text must match in upper and lower case.
    </Empty>
  return <>
    {problem && <Failure problem={problem} />}
    <Gaps gaps={progress.gaps} />
    <DecodeErrors of={messages.flatMap(({ key, value }) => [value, key])} />
    {messages.length > 0 ? <MessageTable messages={messages} /> : isDone && empty}
    <footer aria-busy={isRunning}>
      <span role='status'>
        {isRunning ? 'Searching… ' : ''}
        {plural(messages.length, 'message')} found in {isDone && unjudged === 0
          ? `all ${count(scanned)}`
          : `${count(scanned - unjudged)} of ${count(scanned + remaining)}`} offsets.
        {messages.length >= messagesMax && ' Narrow the search, or export, to see more.'}
      </span>
      {isRunning && <Button onClick={() => search.stop()}>Stop</Button>}
      {!isRunning && !isDone && messages.length < messagesMax &&
        <Button onClick={() => search.continue()}>Search further</Button>}
    </footer>
  </>
}

function Live ({ topic }: { topic: string }): VNode {
  const call = api('GET /topics/:topic/messages/tail', {
    topic,
    query: { ...filtersOf(useAddress().query), rate: tailRate, truncate: excerptBytes }
  })
  const list = useRef<HTMLDivElement>(null)
  const isHeld = (): boolean => isSelecting.value || (list.current?.querySelector('.table')?.scrollTop ?? 0) > 0
  const { messages, skipped, gaps, isConnected, problem } = useTail(topic, call, isHeld)
  useViewCall(call)
  return <div class='loaded' ref={list}>
    {problem && <Failure problem={problem} />}
    <Gaps gaps={gaps} />
    <DecodeErrors of={messages.flatMap(({ key, value }) => [value, key])} />
    {messages.length > 0
      ? <MessageTable messages={messages} />
      : <Empty icon='play' title='Waiting for new messages'>They appear here as soon as they are committed.</Empty>}
    <footer>
      <span class={`freshness ${isConnected ? 'good' : 'warning'}`} role='status'>
        {isConnected ? 'Following the topic' : 'Connecting…'}
      </span>
      <span>
        {skipped > 0 && `Skipped ${plural(skipped, 'offset')} to keep up. `}
        The newest {tailMessagesMax} are kept. Scroll down to hold the list.
      </span>
    </footer>
  </div>
}

function MessageTable ({ messages }: { messages: readonly Message[] }): VNode {
  const { hrefWith } = useAddress()
  const positionOf = ({ partition, offset }: Message): string => `${partition}-${offset}`
  const hrefOf = (message: Message): string => hrefWith({ message: positionOf(message) })
  return <Table<Message>
    label='Messages'
    rows={messages}
    keyOf={positionOf}
    columns={[
      linkColumn('Offset', message => message.offset, hrefOf, { width: 100 }),
      { title: 'Partition', width: 84, isMinor: true, value: message => message.partition },
      {
        title: 'Time',
        width: 170,
        isMinor: true,
        value: message => message.timestamp,
        cell: message => dateTime(message.timestamp)
      },
      { title: 'Key', width: 150, isMinor: true, cell: message => <Excerpt bytes={message.key} /> },
      {
        title: 'Value',
        cell: message =>
          <a class='plain' href={hrefOf(message)} tabIndex={-1}>
            <Excerpt bytes={message.value} />
          </a>
      },
      numberColumn('Size', message => message.value?.size, { width: 88, format: bytes, isMinor: true })
    ]} />
}
