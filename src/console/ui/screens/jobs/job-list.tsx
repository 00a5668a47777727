/** The jobs of a tube: the next ones of each state, or those with a state, a fairness key or a text. */
import type { VNode } from 'preact'
import type { Job } from '../../../api/schemas/jobs.ts'
import { Opener } from '../../components/action.tsx'
import { Button, Card, Empty, Segments, Time } from '../../components/basics.tsx'
import { Excerpt, excerptBytes } from '../../components/bytes.tsx'
import { AddressForm, Input, Row } from '../../components/fields.tsx'
import { Icon } from '../../components/icon.tsx'
import { Loaded } from '../../components/page.tsx'
import { Pager } from '../../components/pager.tsx'
import { actionsColumn, isNarrow, linkColumn, numberColumn, Table, timeColumn } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api } from '../../state/api.ts'
import { refreshAll, usePolled } from '../../state/polling.ts'
import { count, type Known, sum } from '../../text/format.ts'
import { FindJob, JobActions, RetryAll } from './job-actions.tsx'
import { byAttention, JobResult, JobState } from './job.tsx'
import { type JobList, useSelection } from './selection.tsx'

export type CountOf = (state: Job['state']) => Known
type Filter = { tube: string, state: Tab | undefined, key: string | undefined }

/** The tab `failed` includes the buried jobs. */
const tabs = {
  all: 'Unfinished',
  ready: 'Ready',
  reserved: 'Reserved',
  delayed: 'Delayed',
  blocked: 'Blocked',
  failed: 'Failed',
  done: 'Done',
  cancelled: 'Cancelled'
}
type Tab = Exclude<keyof typeof tabs, 'all'>

const unfinished = ['ready', 'reserved', 'delayed', 'blocked', 'failed'] as const
/** A search among more jobs is not repeated by itself, because the broker reads all their bodies. */
const liveJobsMax = 1000
const keptHint = 'A job that has ended is listed only if it was put with a time to keep it.'
const emptyHints: Partial<Record<keyof typeof tabs, string>> = {
  failed: 'A job is listed here when it or its child has no attempts left. While it waits for a retry, it is delayed.',
  blocked: 'A job of a flow is blocked until its children have ended. Put a flow with “ringmq jobs put-flow”.',
  done: keptHint,
  cancelled: keptHint
}

export function Jobs ({ tube, countOf }: { tube: string, countOf: CountOf }): VNode {
  const { query: { state: wanted, key, text }, change, hrefWith } = useAddress()
  const state = wanted === 'buried'
    ? 'failed'
    : Object.keys(tabs).find((tab): tab is Tab => tab !== 'all' && tab === wanted)
  const filter = { tube, state, key: key || undefined }
  const ofKey = usePolled(key ? api('GET /tubes/:tube/keys/:key', { tube, key }) : undefined)
  const countIn: CountOf = key ? state => ofKey.data?.[state] : countOf
  const countOn = (tab: keyof typeof tabs): Known => tab === 'all' ? sum(unfinished, countIn) : countIn(tab)
  const isLive = (countOn(state ?? 'all') ?? Infinity) <= liveJobsMax
  const choose = (state: string): void => change({ state, cursor: undefined })
  return <Card>
    <AddressForm isFilter onSubmit={() => setTimeout(refreshAll)}>
      <input type='hidden' name='state' value={state ?? ''} />
      <Row>
        <Input name='text' label='Contains' initial={text} placeholder='Text in the body or last error, or an id' />
        <Input name='key' label='Fairness key' initial={key} placeholder='Any' />
        <div class='actions'>
          <button type='submit' class='button'>
            <Icon name='search' />Search
          </button>
          <Opener dialog={<FindJob tube={tube} hrefOf={job => hrefWith({ job })} />}>Find by idempotency key</Opener>
        </div>
      </Row>
    </AddressForm>
    <div class='toolbar'>
      <Segments
        label='State'
        options={tabs}
        value={state ?? 'all'}
        onChange={choose}
        countOf={text ? undefined : countOn} />
      {!key && !text && Boolean(countOf('buried')) &&
        <Opener icon='redo' dialog={<RetryAll tube={tube} />}>Retry all failed</Opener>}
    </div>
    {text ? <Matches key={isLive} filter={filter} text={text} isLive={isLive} /> : <Listed filter={filter} />}
  </Card>
}

function Listed ({ filter: { tube, state, key } }: { filter: Filter }): VNode {
  const { query: { cursor } } = useAddress()
  // Without a filter, a backlog in one state must not hide the others.
  const next = state === undefined && key === undefined
  const query = { state, key, ...next ? { next, limit: 25 } : { cursor, limit: 500 }, truncate: excerptBytes }
  const list = api('GET /tubes/:tube/jobs', { tube, query })
  const jobs = usePolled(list)
  return <Loaded from={jobs}>
    {({ items, total, cursor }) =>
      <>
        <JobTable
          items={items}
          list={list}
          empty={
            <Empty icon='jobs' title={`No ${state ?? 'unfinished'} jobs${total > 0 ? ' on this page' : ''}`}>
              {emptyHints[state ?? 'all'] ?? 'Choose “Put job” to add one.'}
            </Empty>
          } />
        {next && total > items.length &&
          <footer>These are the next {count(items.length)} of {count(total)} jobs. Choose a state to see all.</footer>}
        {!next && <Pager cursor={cursor} />}
      </>}
  </Loaded>
}

function Matches (
  { filter: { tube, ...search }, text, isLive }: { filter: Filter, text: string, isLive: boolean }
): VNode {
  const { query: { cursor }, change } = useAddress()
  const id = /^[1-9]\d{0,14}$/.test(text) ? Number(text) : undefined
  const list = api('GET /tubes/:tube/search', { tube, query: { ...search, text, id, cursor, truncate: excerptBytes } })
  const matches = usePolled(list, { isConstant: !isLive })
  return <Loaded from={matches}>
    {({ items, cursor: next }) =>
      <>
        <JobTable
          items={items}
          list={list}
          empty={
            <Empty icon='search' title={cursor === undefined ? 'No matches' : 'No further matches'}>
              None of the {search.state ?? 'unfinished'} jobs that were examined has this text or id.
            </Empty>
          } />
        {next !== null && <footer>
          The tube has more jobs.
          <Button onClick={() => change({ cursor: next })}>Search further</Button>
        </footer>}
      </>}
  </Loaded>
}

function JobTable ({ items, list, empty }: { items: readonly Job[], list: JobList, empty: VNode }): VNode {
  const { hrefWith } = useAddress()
  const isDone = items.every(job => job.outcome !== null)
  const selection = useSelection(items, list)
  return <>
    {selection?.toolbar}
    <Table<Job>
      label='Jobs'
      rows={items.toSorted(byAttention)}
      keyOf={job => job.id}
      empty={empty}
      columns={[
        selection?.column ?? false,
        linkColumn('Job', job => job.id, job => hrefWith({ job: job.id }), { width: 96 }),
        {
          title: 'State',
          width: 116,
          value: job => job.state,
          cell: job => <JobState job={job} />
        },
        items.some(job => job.key !== null) &&
        { title: 'Key', width: 110, isMinor: true, value: job => job.key ?? '' },
        items.some(job => job.holdsKey) &&
        { title: 'Holds key', width: 100, isMinor: true, value: job => job.holdsKey ? 'yes' : '' },
        {
          title: 'Body',
          cell: job =>
            <>
              <a class='plain' href={hrefWith({ job: job.id })} tabIndex={-1}>
                {job.body === null ? <span class='muted'>not kept</span> : <Excerpt bytes={job.body} />}
              </a>
              {job.error !== null && isNarrow() && <div class='second'>{job.error}</div>}
            </>
        },
        items[0]?.state === 'done' && { title: 'Result', cell: job => <JobResult job={job} /> },
        items.some(job => job.error !== null) &&
        { title: 'Last error', wraps: true, isMinor: true, cell: job => job.error },
        numberColumn('Attempts', job => job.attempts, { width: 88, isMinor: true }),
        !isDone && numberColumn('Priority', job => job.priority, { width: 84, isMinor: true }),
        timeColumn(isDone ? 'Ended' : 'Put', job => (isDone ? job.endMs : job.putMs) ?? job.createdMs, {
          width: 144,
          isNumber: true,
          isMinor: true
        }),
        items.some(job => job.dueMs !== null) &&
        numberColumn('Due', job => job.dueMs, {
          width: 124,
          cell: job => job.dueMs !== null && <Time ms={job.dueMs} />
        }),
        { ...actionsColumn<Job>(isDone ? 96 : 172, job => <JobActions job={job} isShort />), isMinor: true }
      ]} />
  </>
}
