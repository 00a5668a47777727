/** The jobs of a tube: the first ones of each state, or those that contain a text. */
import type { VNode } from 'preact'
import type { Job } from '../../../api/schemas/jobs.ts'
import { Opener } from '../../components/action.tsx'
import { Button, Card, Empty, Segments, Time } from '../../components/basics.tsx'
import { Excerpt, excerptBytes } from '../../components/bytes.tsx'
import { AddressForm, Input, Row } from '../../components/fields.tsx'
import { Icon } from '../../components/icon.tsx'
import { Loaded } from '../../components/page.tsx'
import { actionsColumn, linkColumn, numberColumn, Table, timeColumn } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api } from '../../state/api.ts'
import { refreshAll, usePolled } from '../../state/polling.ts'
import { count, type Known, sum } from '../../text/format.ts'
import { FindJob, JobActions, RetryAll } from './job-actions.tsx'
import { byAttention, JobResult, JobState, stateOf } from './job.tsx'
import { useSelection } from './selection.tsx'

export type CountOf = (name: Job['state'] | 'completed') => Known

const states: Record<Job['state'] | 'all', string> = {
  all: 'Unfinished',
  ready: 'Waiting',
  reserved: 'Active',
  delayed: 'Delayed',
  buried: 'Failed',
  blocked: 'Blocked',
  failed: 'Child failed',
  done: 'Completed'
}
const unfinished = ['ready', 'reserved', 'delayed', 'buried', 'blocked', 'failed'] as const
const emptyTitles: Partial<Record<keyof typeof states, string>> = {
  failed: 'No jobs with a failed child',
  done: 'No kept results'
}
const emptyHints: Partial<Record<keyof typeof states, string>> = {
  buried: 'A job is listed here when it has no attempts left. While it waits for a retry, it is delayed.',
  blocked: 'A job of a flow is blocked until its children have ended. Put a flow with “ringmq jobs put-flow”.',
  failed: 'A job of a flow is listed here while one of its descendants has failed.',
  done: 'A completed job is listed only if it keeps its result. Choose “Put job”, and fill in “Keep the result for”.'
}

const adjectiveOf = (state: Job['state'] | undefined): string => states[state ?? 'all'].toLowerCase()

export function Jobs ({ tube, countOf }: { tube: string, countOf: CountOf }): VNode {
  const { query, change, hrefWith } = useAddress()
  const state = Object.keys(states).find((state): state is Job['state'] => state !== 'all' && state === query.state)
  // Choosing the state `done` clears the search text, because finished jobs no longer have a body to search.
  const choose = (state: string): void =>
    change({ state, cursor: undefined, ...state === 'done' && { text: undefined } })
  const countOn = (tab: keyof typeof states): Known =>
    tab === 'all' ? sum(unfinished, countOf) : countOf(tab === 'done' ? 'completed' : tab)
  return <Card>
    <AddressForm onSubmit={() => setTimeout(refreshAll)}>
      {state !== 'done' && <input type='hidden' name='state' value={state ?? ''} />}
      <Row>
        <Input
          key={state === 'done'}
          name='text'
          label='Contains'
          initial={query.text}
          placeholder='Text in the body or last error of an unfinished job' />
        <div class='actions'>
          <button type='submit' class='button'>
            <Icon name='search' />Search
          </button>
          <Opener dialog={<FindJob tube={tube} hrefOf={job => hrefWith({ job })} />}>Find by idempotency key</Opener>
        </div>
      </Row>
    </AddressForm>
    <div class='toolbar'>
      <Segments label='State' options={states} value={state ?? 'all'} onChange={choose} countOf={countOn} />
      {Boolean(countOf('buried')) && <Opener icon='redo' dialog={<RetryAll tube={tube} />}>Retry all failed</Opener>}
    </div>
    {query.text && state !== 'done'
      ? <Matches tube={tube} state={state} text={query.text} />
      : <FirstJobs tube={tube} state={state} />}
  </Card>
}

function FirstJobs ({ tube, state }: { tube: string, state: Job['state'] | undefined }): VNode {
  const query = { state, limit: state === undefined ? 25 : 500, truncate: excerptBytes }
  const jobs = usePolled(api('GET /tubes/:tube/jobs', { tube, query }))
  const empty = <Empty icon='jobs' title={emptyTitles[state ?? 'all'] ?? `No ${adjectiveOf(state)} jobs`}>
    {emptyHints[state ?? 'all'] ?? 'Choose “Put job” to add one.'}
  </Empty>
  return <Loaded from={jobs}>
    {({ items, total }) =>
      <>
        <JobTable items={items} empty={empty} />
        {total > items.length &&
          <footer>The list shows the first {count(items.length)} of {count(total)} jobs.</footer>}
        {state === 'done' && items.length > 0 &&
          <footer>Only jobs that were put with “Keep the result for” are listed, including cancelled ones.</footer>}
      </>}
  </Loaded>
}

function Matches ({ tube, ...search }: { tube: string, text: string, state?: Exclude<Job['state'], 'done'> }): VNode {
  const { query: { cursor }, change } = useAddress()
  const query = { ...search, cursor, truncate: excerptBytes }
  // Fetch the result once instead of polling, because a search makes the broker read many job bodies.
  const matches = usePolled(api('GET /tubes/:tube/search', { tube, query }), { isConstant: true })
  return <Loaded from={matches}>
    {({ items, cursor: next }) =>
      <>
        <JobTable
          items={items}
          empty={
            <Empty icon='search' title={cursor === undefined ? 'No matches' : 'No further matches'}>
              None of the {search.state === 'failed' ? 'blocked' : adjectiveOf(search.state)}{' '}
              jobs that were examined contains this text.
            </Empty>
          } />
        {next !== null && <footer>
          The tube has more jobs.
          <Button onClick={() => change({ cursor: next })}>Search further</Button>
        </footer>}
      </>}
  </Loaded>
}

function JobTable ({ items, empty }: { items: readonly Job[], empty: VNode }): VNode {
  const { hrefWith } = useAddress()
  const isDone = items[0]?.state === 'done'
  const selection = useSelection(items)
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
          value: stateOf,
          cell: job => <JobState job={job} />
        },
        items.some(job => job.key !== null) &&
        { title: 'Key', width: 110, isMinor: true, value: job => job.key ?? '' },
        items.some(job => job.holdsKey) &&
        { title: 'Holds key', width: 100, isMinor: true, value: job => job.holdsKey ? 'yes' : '' },
        {
          title: isDone ? 'Result' : 'Body',
          cell: job =>
            <a class='plain' href={hrefWith({ job: job.id })} tabIndex={-1}>
              {isDone ? <JobResult job={job} /> : <Excerpt bytes={job.body} />}
            </a>
        },
        items.some(job => job.lastError !== null) &&
        { title: 'Last error', wraps: true, isMinor: true, cell: job => job.lastError },
        numberColumn('Attempts', job => job.attempts, { width: 88, isMinor: true }),
        !isDone && numberColumn('Priority', job => job.priority, { width: 84, isMinor: true }),
        timeColumn(isDone ? 'Ended' : 'Put', job => job.createdMs, { width: 144, isNumber: true, isMinor: true }),
        items.some(job => job.dueMs !== null) &&
        numberColumn('Due', job => job.dueMs, {
          width: 124,
          cell: job => job.dueMs !== null && <Time ms={job.dueMs} />
        }),
        !isDone && { ...actionsColumn<Job>(172, job => <JobActions job={job} isShort />), isMinor: true }
      ]} />
  </>
}
