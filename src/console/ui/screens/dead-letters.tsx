/** The screen for dead letters: the messages that consumer groups have given up on, grouped by their error. */
import type { VNode } from 'preact'
import type { DeadLetter, DeadLetterBox } from '../../api/schemas/dead-letters.ts'
import { Action, onTopic, Opener } from '../components/action.tsx'
import { Card, Empty, Facts, Time } from '../components/basics.tsx'
import { BytesView, DecodeErrors, Excerpt, Headers, loadedBytesMax } from '../components/bytes.tsx'
import { Code } from '../components/code.tsx'
import { Drawer } from '../components/dialog.tsx'
import { Loaded, Page } from '../components/page.tsx'
import { Pager } from '../components/pager.tsx'
import { Filter, noMatch, numberColumn, Table, timeColumn } from '../components/table.tsx'
import { useAddress } from '../state/address.ts'
import { api, type Body, link, seen } from '../state/api.ts'
import { usePolled } from '../state/polling.ts'
import { useSearch, useSearchedList } from '../state/search.ts'
import { queryString } from '../text/command.ts'
import { count, dateTime, plural } from '../text/format.ts'

type Choice = Body<'POST /dead-letters/:topic/:group/:action'>

const nothingFailed = <Empty icon='good' title='No dead letters'>
  A message lands here when the SDK's <code>retryingConsumer</code>{' '}
  has used up its retries. You can then read the error, fix its cause and redrive the message.
</Empty>

export function DeadLetters (): VNode {
  const filter = useSearch()?.toLowerCase() ?? ''
  const boxes = useSearchedList(api('GET /dead-letters'))
  return <Page
    title='Dead letters'
    about='Messages that failed on every attempt, grouped by their error.'
    actions={<Filter label='Filter dead letters' />}>
    <Loaded from={boxes}>
      {({ items }) => {
        const filled = items.filter(box => box.count > 0 && `${box.topic}/${box.group}`.toLowerCase().includes(filter))
        return filled.length === 0
          ? <Card>{filter === '' ? nothingFailed : noMatch}</Card>
          : filled.map(box => <Errors key={box.deadLetterTopic} box={box} errorsMax={5} />)
      }}
    </Loaded>
  </Page>
}

export function DeadLettersOfGroup ({ topic, group }: { topic: string, group: string }): VNode {
  const { query } = useAddress()
  const details = usePolled(api('GET /dead-letters/:topic/:group', { topic, group }))
  return <Page title={`${topic} · ${group}`} parent={{ title: 'Dead letters', href: link('dead-letters') }}>
    <Loaded from={details}>
      {box =>
        <>
          {box.count === 0 ? <Card>{nothingFailed}</Card> : <>
            <Errors box={box} errorsMax={50} />
            <Letters box={box} />
          </>}
          {query.letter !== undefined && <LetterDrawer key={query.letter} box={box} id={query.letter} />}
        </>}
    </Loaded>
  </Page>
}

function Errors ({ box, errorsMax }: { box: DeadLetterBox, errorsMax: number }): VNode {
  const href = link('dead-letters', box.topic, box.group)
  return <Card
    title={`${plural(box.count, 'dead letter')} of ${box.topic}`}
    hint={
      <>
        The group <a href={link('groups', box.group)}>{box.group}</a> gave up on them. <a href={href}>Show all</a>
      </>
    }
    actions={<Settle box={box} choice={{ all: true }} what={`all of ${box.topic} for ${box.group}`} suffix=' all' />}>
    <ul class='items'>
      {box.errors.slice(0, errorsMax).map(({ pattern, error, firstMs, lastMs, count: amount }) =>
        <li key={pattern}>
          <span class='amount'>{count(amount)}</span>
          <div class='text'>
            <a class='plain' href={href + queryString({ pattern })}>
              <code>{error.split('\n')[0] || 'No error was recorded'}</code>
            </a>
            <p class='muted'>
              {amount > 1 && 'This is one example of these errors. '}
              First <Time ms={firstMs} />, last <Time ms={lastMs} />
            </p>
          </div>
          <span class='row-actions'>
            <a class='button' href={href + queryString({ pattern })} aria-label={`Inspect: ${pattern}`}>Inspect</a>
            <Settle box={box} choice={{ pattern }} what={`the letters with ${pattern}`} />
          </span>
        </li>
      )}
    </ul>
    {box.errors.length > errorsMax && <footer>There are {count(box.errors.length - errorsMax)} rarer errors.</footer>}
  </Card>
}

function Letters ({ box: { topic, group } }: { box: DeadLetterBox }): VNode {
  const { query: { pattern, cursor }, hrefWith } = useAddress()
  const letters = usePolled(
    api('GET /dead-letters/:topic/:group/letters', { topic, group, query: { pattern, cursor, truncate: 300 } })
  )
  return <Card
    title='Letters'
    hint={pattern !== undefined && <>
      Only those with <code>{pattern}</code>
    </>}>
    <Loaded from={letters}>
      {({ items, cursor }) =>
        <>
          <DecodeErrors of={items.flatMap(({ key, value }) => [value, key])} />
          <Table<DeadLetter>
            label='Dead letters'
            rows={items}
            keyOf={letter => letter.id}
            empty={<Empty icon='good' title='No letter has this error'>Choose “Show all” for the others.</Empty>}
            columns={[
              { title: 'Id', width: 84, cell: ({ id }) => <a href={hrefWith({ letter: id })}>{id}</a> },
              { title: 'Error', wraps: true, value: letter => letter.error?.split('\n')[0] },
              { title: 'Key', width: 140, isMinor: true, cell: letter => <Excerpt bytes={letter.key} /> },
              { title: 'Value', isMinor: true, cell: letter => <Excerpt bytes={letter.value} /> },
              numberColumn('Attempts', letter => letter.attempts, { width: 88, isMinor: true }),
              timeColumn('Failed', letter => letter.lastFailureMs, { width: 150, isNumber: true, isMinor: true })
            ]} />
          <Pager cursor={cursor} />
        </>}
    </Loaded>
  </Card>
}

function LetterDrawer ({ box, id }: { box: DeadLetterBox, id: string }): VNode {
  const found = usePolled(
    api('GET /dead-letters/:topic/:group/letters', {
      topic: box.topic,
      group: box.group,
      query: { ids: [id], truncate: loadedBytesMax }
    }),
    { isConstant: true }
  )
  const [partition = 0, offset = 0] = id.split('-').map(Number)
  const download = (part: 'key' | 'value') =>
    api('GET /topics/:topic/partitions/:partition/messages/:offset/:part', {
      topic: box.deadLetterTopic,
      partition,
      offset,
      part
    })
  const footer = found.data?.items.length === 1 && <Settle box={box} choice={{ ids: [id] }} what={`letter ${id}`} />
  return <Drawer title={`Dead letter ${id}`} parameter='letter' footer={footer}>
    <Loaded from={found}>
      {({ items: [letter] }) =>
        letter === undefined
          ? <Empty icon='good' title='The letter is settled'>It was redriven or dropped.</Empty>
          : <>
            <div class='part'>
              <h3>Last error</h3>
              <Code label='Error' tone='bad' text={letter.error ?? 'No error was recorded.'} />
            </div>
            <Facts
              facts={{
                Attempts: letter.attempts,
                'First failure': dateTime(letter.firstFailureMs),
                'Last failure': dateTime(letter.lastFailureMs),
                Original: <a href={`${link('topics', box.topic)}?message=${letter.partition}-${letter.offset}`}>
                  Offset {letter.offset} of partition {letter.partition}
                </a>
              }} />
            <BytesView label='Value' bytes={letter.value} download={download('value')} />
            <BytesView label='Key' bytes={letter.key} download={download('key')} />
            <Headers headers={letter.headers} />
          </>}
    </Loaded>
  </Drawer>
}

function Settle (
  { box, choice, what, suffix = '' }: { box: DeadLetterBox, choice: Choice, what: string, suffix?: string }
): VNode {
  const { topic, group } = box
  const dialog = (action: 'redrive' | 'drop', verb: string, past: string, effect: string): VNode => {
    const params = { topic, group, action }
    return <Action
      title={`${verb} dead letters`}
      submit={verb}
      isDestructive={action === 'drop'}
      needs={onTopic('Write', box.deadLetterTopic)}
      preview={() => api('POST /dead-letters/:topic/:group/:action', { ...params, body: { ...choice, dryRun: true } })}
      call={(_values, { count, below }) =>
        api('POST /dead-letters/:topic/:group/:action', {
          ...params,
          query: seen({ count }),
          body: { ...choice, below: [...below!] }
        })}
      showPreview={({ count }) =>
        <p>
          <strong>{plural(count, 'letter')}</strong> {effect}
        </p>}
      done={({ count }) => `${past} ${plural(count, 'letter')}.`}>
      <Facts facts={{ Topic: topic, Group: group, Letter: choice.ids?.join(', ') }} />
      {choice.pattern !== undefined && <div class='part'>
        <h3>
          Error<span class='muted'># stands for any number or id</span>
        </h3>
        <Code label='Error' text={choice.pattern} />
      </div>}
    </Action>
  }
  return <>
    <Opener
      icon='redo'
      label={`Redrive ${what}`}
      dialog={dialog(
        'redrive',
        'Redrive',
        'Redrove',
        'will go back to this group, and to no other, with all retries restored.'
      )}>
      Redrive{suffix}
    </Opener>
    <Opener
      kind='danger'
      label={`Drop ${what}`}
      dialog={dialog('drop', 'Drop', 'Dropped', 'will be dropped for good. This cannot be undone.')}>
      Drop{suffix}
    </Opener>
  </>
}
