/** The messages of a topic: a search or a live tail, with the same filters. */
import type { VNode } from 'preact'
import { useRef, useState } from 'preact/hooks'
import type { Message } from '../../../api/schemas/messages.ts'
import type { TopicDetails } from '../../../api/schemas/topics.ts'
import { Button, Card, Empty, Notice } from '../../components/basics.tsx'
import { DecodeErrors, Excerpt, excerptBytes } from '../../components/bytes.tsx'
import { Command } from '../../components/code.tsx'
import { openDialog } from '../../components/dialog.tsx'
import { AddressForm, Checkbox, Input, Row, Select } from '../../components/fields.tsx'
import { Icon } from '../../components/icon.tsx'
import { Failure, Gaps } from '../../components/page.tsx'
import { linkColumn, numberColumn, Table } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api } from '../../state/api.ts'
import { actionsDone, isSelecting } from '../../state/polling.ts'
import { useStore } from '../../state/store.ts'
import { bytes, count, dateTime, plural } from '../../text/format.ts'
import { Export } from './export.tsx'
import { isHidden, unjudgedIn } from './gaps.ts'
import { MessageDrawer } from './message.tsx'
import { messagesMax, pageMessages, useSearch } from './search.ts'
import { filtersOf, rangeOf } from './selection.ts'
import { useTail } from './tail.ts'

const rareFields = ['key', 'header', 'json', 'offset', 'since', 'until', 'uncommitted']

export function Messages ({ topic }: { topic: TopicDetails }): VNode {
  const { query, change } = useAddress()
  const [submits, setSubmits] = useState(0)
  const isLive = query.live !== undefined
  return <Card>
    <AddressForm isFilter onSubmit={() => setSubmits(submits + 1)}>
      <Row>
        <Input
          name='text'
          label='Contains'
          initial={query.text}
          placeholder='Text in the key, value or headers' />
        {!isLive && <Select
          name='order'
          label='Order'
          initial={query.order}
          options={[['', 'Newest first'], ['oldest', 'Oldest first']]} />}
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
          <button
            type='button'
            class='button'
            onClick={event => event.currentTarget.form!.reportValidity() && openDialog(<Export topic={topic.name} />)}>
            <Icon name='download' />Export
          </button>
        </div>
      </Row>
      <MoreFilters />
    </AddressForm>
    {isLive ? <Live topic={topic.name} /> : <Found topic={topic} submits={submits} />}
    {query.message !== undefined && <MessageDrawer key={query.message} topic={topic.name} position={query.message} />}
  </Card>
}

function MoreFilters (): VNode {
  const { query } = useAddress()
  // The fields never close by themselves, as the user may be about to fill another.
  const hasBeenUsed = useRef(false)
  hasBeenUsed.current ||= rareFields.some(name => name in query)
  return <details open={hasBeenUsed.current}>
    <summary>More filters</summary>
    <div class='stack'>
      <Row>
        <Input name='key' label='Key' initial={query.key} hint='The whole key.' />
        <Input name='header' label='Header' initial={query.header} hint='name: value, or only the name.' />
        <Input name='json' label='JSON field' initial={query.json} hint='Such as items[0].price>=20, with = != ~ < >' />
      </Row>
      {query.live === undefined && <Row>
        <Input name='offset' label='From offset' initial={query.offset} type='number' min={0} />
        <Input name='since' label='Since' initial={query.since} type='datetime-local' step={1} />
        <Input
          name='until'
          label='Until'
          initial={query.until}
          type='datetime-local'
          step={1}
          hint='In a large topic, “Oldest first” finds a period sooner.' />
      </Row>}
      <Checkbox name='uncommitted' label='Include open and aborted transactions' initial={'uncommitted' in query} />
    </div>
  </details>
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
  const endsEarly = progress.gaps.some(isHidden)
  if (problem?.status === 403 && scanned === 0) return <Failure problem={problem} />
  const empty = stored === 0
    ? <Empty
      icon='topics'
      title='No messages yet'
      isCertain
      action={<Command call={api('POST /topics/:topic/messages', { topic: name, body: 'hello' })} />}>
      Produce one with the button above, with any Kafka client, or with curl.
    </Empty>
    : <Empty icon='search' title={progress.gaps.length === 0 ? 'No message matches' : 'No match was found'} isCertain>
      {progress.gaps.length === 0 && 'The whole range was searched. '}Text must match in upper and lower case.
    </Empty>
  return <>
    {problem && <Failure problem={problem} />}
    <Gaps gaps={progress.gaps} />
    <DecodeErrors of={messages.flatMap(({ key, value }) => [value, key])} />
    <div class='toolbar' aria-busy={isRunning}>
      <span role='status'>
        {isRunning ? 'Searching… ' : ''}
        {plural(messages.length, 'message')} found in {isDone && unjudged === 0
          ? `${endsEarly ? '' : 'all '}${count(scanned)}`
          : `${count(scanned - unjudged)} of ${count(scanned + remaining)}`} offsets
        {endsEarly && ', up to an open transaction'}.
        {messages.length >= messagesMax && ' Narrow the search, or export, to see more.'}
      </span>
      {isRunning && <Button onClick={() => search.stop()}>Stop</Button>}
      {!isRunning && !isDone && messages.length < messagesMax &&
        <Button onClick={() => search.continue()}>Search further</Button>}
    </div>
    {messages.length > 0 ? <MessageTable messages={messages} /> : isDone && empty}
  </>
}

function Live ({ topic }: { topic: string }): VNode {
  const list = useRef<HTMLDivElement>(null)
  const isHeld = (): boolean => isSelecting.value || (list.current?.querySelector('.table')?.scrollTop ?? 0) > 0
  const [tail, held] = useTail(topic, { ...filtersOf(useAddress().query), truncate: excerptBytes }, isHeld)
  const { messages, received, skipped, isConnected, problem } = tail
  return <div class='loaded' ref={list}>
    {problem && tail.loadedMs === undefined && <Failure problem={problem} />}
    {tail.isRecreated && <Notice tone='warning' title='The topic was deleted and created again.'>
      The list begins with the first message of the new topic. The last ones of the old topic may never have been shown.
    </Notice>}
    {Object.entries(skipped).map(([reason, offsets]) =>
      <Notice key={reason} tone='warning' title={`Skipped up to ${plural(offsets, 'message')},`}>
        because {reason}.
      </Notice>
    )}
    <Gaps gaps={tail.gaps} />
    <DecodeErrors of={messages.flatMap(({ key, value }) => [value, key])} />
    <div class='toolbar'>
      <span class={`freshness ${isConnected ? 'good' : 'warning'}`} role='status'>
        {isConnected ? 'Following the topic' : 'Connecting…'}
      </span>
      <span class='muted'>
        {received > messages.length && `The list has dropped ${plural(received - messages.length, 'older message')}. `}
        {held > 0
          ? `It is held, and lacks ${plural(held, 'new message')}. Scroll up and select no text to let it run.`
          : 'Scroll down to hold the list.'}
      </span>
    </div>
    {messages.length > 0
      ? <MessageTable messages={messages} />
      : <Empty icon='play' title='Waiting for new messages' isCertain>
        They appear here as soon as they are committed.
      </Empty>}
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
