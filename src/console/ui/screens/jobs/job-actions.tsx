/** The dialogs that put, retry, promote, delete and cancel jobs, and pause a tube. */
import type { VNode } from 'preact'
import { byOption, jobFields } from '../../../../protocol/domain/job-fields.ts'
import type { Job } from '../../../api/schemas/jobs.ts'
import { Action, onTube, Opener } from '../../components/action.tsx'
import { Notice, type Parent } from '../../components/basics.tsx'
import { BytesView } from '../../components/bytes.tsx'
import { Checkbox, Input, numberOf, Row, TextArea, type Values } from '../../components/fields.tsx'
import { api, link, type QueryFor } from '../../state/api.ts'
import type { Call } from '../../text/command.ts'
import { plural } from '../../text/format.ts'

export function PutJob ({ tube }: { tube?: string }): VNode {
  return <Action
    title='Put a job'
    submit='Put'
    needs={tube === undefined ? undefined : onTube('Write', tube)}
    call={({ tube, body = '', delay, idempotencyKey, debounceId, ...options }) =>
      api('POST /tubes/:tube/jobs', {
        tube: tube!,
        body,
        query: { ...jobOptionsIn(options), delay, idempotencyKey, debounceId }
      })}
    done={({ id, isNew }) => isNew ? `Put job ${id}.` : `Job ${id} already has this idempotency key. Nothing was put.`}
    next={({ tube }) => link('jobs', tube!)}>
    <Input name='tube' label='Tube' initial={tube ?? 'default'} required />
    <TextArea name='body' label='Body' />
    <JobOptions>
      <Input name='delay' label='Delay' placeholder='None' hint='Such as 30s or 2h.' />
    </JobOptions>
    <Row>
      <Input
        name='idempotencyKey'
        label='Idempotency key'
        placeholder='None'
        hint='Needs a time to keep the job; 0 frees the key at its end.' />
      <Input name='debounceId' label='Debounce id' placeholder='None' hint='Replaces the waiting job with this id.' />
    </Row>
  </Action>
}

/** The form fields for a job's options, shared by the dialogs that put a single job and that set a schedule. */
export function JobOptions ({ children, initial = {} }: Parent & { initial?: Values | undefined }): VNode {
  return <Row>
    <Input
      name='priority'
      initial={initial.priority}
      label='Priority'
      type='number'
      min={0}
      placeholder='1024'
      hint='The smallest goes first.' />
    {children}
    <Input name='ttr' initial={initial.ttr} label='Time to run' placeholder='60s' hint='For each attempt.' />
    <Input name='retries' initial={initial.retries} label='Retries' type='number' min={0} placeholder="The task's" />
    <Input name='backOff' initial={initial.backOff} label='Back-off' placeholder="The task's" hint='The first wait.' />
    {jobFields.map(({ name, form }) => <Input key={name} name={name} initial={initial[name]} {...form} />)}
  </Row>
}

export function jobOptionsIn (values: Values): QueryFor<'POST /tubes/:tube/jobs'> {
  const { priority, ttr, retries, backOff } = values
  return {
    priority: numberOf(priority),
    ttr,
    retries: numberOf(retries),
    backOff,
    ...byOption(({ name }) => values[name])
  }
}

/** The buttons for a job. With `isShort`, for table rows, only one of Cancel and Delete is shown. */
export function JobActions ({ job, isShort }: { job: Job, isShort?: boolean }): VNode {
  const { id, tube, state } = job
  if (job.outcome !== null) return <EndJob job={job} action='forget' isShort={isShort} />
  const verb = state === 'buried' ? 'Retry' : 'Promote'
  const kick = <Action
    title={`${verb} job ${id}`}
    submit={verb}
    needs={onTube('Alter', tube)}
    call={() => api('POST /jobs/:id/:action', { id, action: 'kick' })}
    done={() => `Job ${id} is waiting for a worker.`}>
    <p>The job runs as soon as a worker is free.</p>
  </Action>
  // A table row shows either Cancel or Delete. They differ only if the job or another job of its flow is running, so
  // the row shows Cancel when that is possible.
  const showsCancel = !isShort || state === 'reserved' || isInFlow(job)
  return <>
    {(state === 'buried' || state === 'delayed') && <Opener label={`${verb} job ${id}`} dialog={kick}>{verb}</Opener>}
    {showsCancel && <EndJob job={job} action='cancel' isShort={isShort} />}
    {state !== 'reserved' && !(isShort && showsCancel) && <EndJob job={job} action='delete' isShort={isShort} />}
  </>
}

export const isInFlow = ({ parent, children }: Job): boolean => parent !== null || children > 0

const endings = {
  cancel: {
    verb: 'Cancel',
    past: 'Cancelled',
    effect: 'The job ends for good. A worker that has it is told to stop, and its result is discarded.',
    relatives: 'This includes those that are running.'
  },
  delete: {
    verb: 'Delete',
    past: 'Deleted',
    effect: 'No worker will get this job.',
    relatives: 'Those that are running may finish.'
  },
  forget: {
    verb: 'Delete',
    past: 'Deleted',
    effect: "The job's record and result are removed, and its idempotency key can be used again.",
    relatives: undefined
  }
}

function EndJob ({ job, action, isShort }: { job: Job, action: keyof typeof endings, isShort?: boolean }): VNode {
  const { id, tube, body } = job
  const { verb, past, effect, relatives } = endings[action]
  const dialog = <Action
    title={`${verb} job ${id}`}
    submit={`${verb} job`}
    isDestructive
    needs={onTube('Delete', tube)}
    call={(): Call<unknown> =>
      // Unlike the route for one job, this one leaves a job alone that has ended since the dialog was opened.
      action === 'delete'
        ? api('PATCH /jobs', { body: { action, ids: [id] } })
        : api('POST /jobs/:id/:action', { id, action: action === 'forget' ? 'delete' : action })}
    done={() => `${past} job ${id}.`}
    next={() => location.pathname + location.search.replace(/&?job=\d+/, '')}>
    <p>{effect} This cannot be undone.</p>
    {relatives !== undefined && isInFlow(job) && <Notice tone='warning' title='The job is part of a flow.'>
      {job.onChildFailure === 'run'
        ? `Its ancestors run without it, and its unfinished descendants are cancelled. ${relatives}`
        : `All unfinished jobs of the flow are cancelled too. ${relatives}`}
    </Notice>}
    {body && <BytesView label='Body' bytes={body} />}
  </Action>
  return <Opener kind='danger' label={`${verb} job ${id}`} dialog={dialog}>{isShort ? verb : `${verb} job`}</Opener>
}

export function FindJob ({ tube, hrefOf }: { tube: string, hrefOf: (id: number) => string }): VNode {
  return <Action
    title={`Find a job of ${tube}`}
    submit='Find'
    needs={onTube('Read', tube)}
    call={({ idempotencyKey }) =>
      api('GET /tubes/:tube/idempotency-keys/:idempotencyKey', { tube, idempotencyKey: idempotencyKey! })}
    done={({ id }) => `Found job ${id}.`}
    next={(_values, { id }) => hrefOf(id)}>
    <Input
      name='idempotencyKey'
      label='Idempotency key'
      required
      hint='The idempotency key that the job was put with.' />
  </Action>
}

export function RetryAll ({ tube }: { tube: string }): VNode {
  const call = ({ limit }: Values, dryRun?: true) =>
    api('POST /tubes/:tube/kick', { tube, body: { limit: numberOf(limit), dryRun } })
  return <Action
    title={`Retry all failed jobs of ${tube}`}
    submit='Retry'
    needs={onTube('Alter', tube)}
    call={values => call(values)}
    preview={values => call(values, true)}
    showPreview={({ count }) =>
      <p>
        <strong>{plural(count, 'job')}</strong> will run again. Fix the cause of the failure first.
      </p>}
    done={({ count }) => `Retried ${plural(count, 'job')}.`}>
    <Input name='limit' label='At most' type='number' min={1} placeholder='All' />
  </Action>
}

export function PauseTube ({ name, isPaused, isEmpty }: { name: string, isPaused: boolean, isEmpty: boolean }): VNode {
  const verb = isPaused ? 'Resume' : 'Pause'
  const dialog = <Action
    title={`${verb} ${name}`}
    submit={verb}
    needs={onTube('Alter', name)}
    call={({ duration, force }) =>
      isPaused
        ? api('POST /tubes/:tube/resume', { tube: name })
        : api('POST /tubes/:tube/pause', {
          tube: name,
          query: { force: force === undefined ? undefined : true },
          body: { duration }
        })}
    done={() => isPaused ? 'Workers get jobs again.' : 'The tube is paused.'}>
    {isPaused
      ? <p>Workers get jobs again at once.</p>
      : <Input
        name='duration'
        label='Duration'
        placeholder='Until it is resumed'
        hint='Workers get no new jobs for this long, such as 10m. Jobs can still be put.' />}
    {isEmpty && <Checkbox name='force' label='Pause it although it has no jobs and no workers' />}
  </Action>
  return <Opener icon={isPaused ? 'play' : 'pause'} dialog={dialog}>{verb}</Opener>
}
