/** The dialogs that put, kick and delete jobs, and pause a tube. */
import type { VNode } from 'preact'
import type { Job, Tube } from '../../../console/api/schemas/jobs.ts'
import { Action, onTube, Opener } from '../../components/action.tsx'
import { Notice, type Parent } from '../../components/basics.tsx'
import { BytesView } from '../../components/bytes.tsx'
import { Input, numberOf, Row, TextArea, type Values } from '../../components/fields.tsx'
import { api, link, type QueryFor } from '../../state/api.ts'
import { plural } from '../../text/format.ts'

export function PutJob ({ tube }: { tube?: string }): VNode {
  return <Action
    title='Put a job'
    submit='Put'
    needs={tube === undefined ? undefined : onTube('Write', tube)}
    call={({ tube, body = '', delay, ...options }) =>
      api('POST /tubes/:tube/jobs', { tube: tube!, body, query: { ...jobOptionsIn(options), delay } })}
    done={({ id }) => `Put job ${id}.`}
    next={({ tube }) => link('jobs', tube!)}>
    <Input name='tube' label='Tube' initial={tube ?? 'default'} required />
    <TextArea name='body' label='Body' />
    <JobOptions>
      <Input name='delay' label='Delay' placeholder='None' hint='Such as 30s or 2h.' />
    </JobOptions>
  </Action>
}

/** The fields that a job has, whether it is put once or by a schedule. */
export function JobOptions ({ children }: Parent): VNode {
  return <Row>
    <Input name='priority' label='Priority' type='number' min={0} placeholder='1024' hint='The smallest goes first.' />
    {children}
    <Input name='ttr' label='Time to run' placeholder='60s' hint='For each attempt.' />
    <Input name='key' label='Key' placeholder='None' hint='Such as a tenant.' />
    <Input name='keep' label='Keep the result for' placeholder='Not at all' hint='Such as 1h; at most 7d.' />
  </Row>
}

/** Reads the fields of {@link JobOptions}. */
export function jobOptionsIn ({ priority, ttr, key, keep }: Values): QueryFor<'POST /tubes/:tube/jobs'> {
  return { priority: numberOf(priority), ttr, key, keep }
}

/** A reserved job belongs to its worker, and a done job has ended. */
export const canChange = ({ state }: Job): boolean => state !== 'reserved' && state !== 'done'

export function JobActions ({ job }: { job: Job }): VNode {
  const { id, tube, state, body } = job
  const kick = <Action
    title={`Kick job ${id}`}
    submit='Kick'
    needs={onTube('Alter', tube)}
    call={() => api('POST /jobs/:id/:action', { id, action: 'kick' })}
    done={() => `Job ${id} is ready.`}>
    <p>The job becomes ready at once, and the next free worker gets it.</p>
  </Action>
  const remove = <Action
    title={`Delete job ${id}`}
    submit='Delete job'
    isDestructive
    needs={onTube('Delete', tube)}
    call={() => api('POST /jobs/:id/:action', { id, action: 'delete' })}
    done={() => `Deleted job ${id}.`}
    next={() => location.pathname + location.search.replace(/&?job=\d+/, '')}>
    <p>No worker will get this job. This cannot be undone.</p>
    {(job.parent !== null || job.children > 0) && <Notice tone='warning' title='The job is part of a flow.'>
      {job.onChildFailure === 'run'
        ? 'Its unfinished descendants are cancelled too, and its ancestors run without it.'
        : 'All unfinished jobs of the flow are cancelled too.'}
    </Notice>}
    <BytesView label='Body' bytes={body} />
  </Action>
  return <>
    {(state === 'buried' || state === 'delayed') && <Opener label={`Kick job ${id}`} dialog={kick}>Kick</Opener>}
    {canChange(job) && <Opener kind='danger' label={`Delete job ${id}`} dialog={remove}>Delete</Opener>}
  </>
}

export function KickAll ({ tube }: { tube: string }): VNode {
  const call = ({ limit }: Values, dryRun?: true) =>
    api('POST /tubes/:tube/kick', { tube, body: { limit: numberOf(limit), dryRun } })
  return <Action
    title={`Kick the buried jobs of ${tube}`}
    submit='Kick'
    needs={onTube('Alter', tube)}
    call={call}
    preview={values => call(values, true)}
    showPreview={({ count }) =>
      <p>
        <strong>{plural(count, 'job')}</strong> will become ready. Fix the cause first, or they fail again.
      </p>}
    done={({ count }) => `Kicked ${plural(count, 'job')}.`}>
    <Input name='limit' label='At most' type='number' min={1} placeholder='All' />
  </Action>
}

export function PauseTube ({ tube: { name, pauseLeftMs } }: { tube: Tube }): VNode {
  const isPaused = pauseLeftMs > 0
  const verb = isPaused ? 'Resume' : 'Pause'
  const dialog = <Action
    title={`${verb} ${name}`}
    submit={verb}
    needs={onTube('Alter', name)}
    call={({ duration = '0' }) => api('POST /tubes/:tube/pause', { tube: name, body: { duration } })}
    done={() => isPaused ? 'Workers get jobs again.' : 'The tube is paused.'}>
    {isPaused
      ? <p>Workers get jobs again at once.</p>
      : <Input
        name='duration'
        label='Duration'
        initial='10m'
        required
        hint='Workers get no new jobs for this long. Jobs can still be put.' />}
  </Action>
  return <Opener icon={isPaused ? 'play' : 'pause'} dialog={dialog}>{verb}</Opener>
}
