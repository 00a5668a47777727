/** Shows a schedule's last run, and what has become of its job. */
import type { VNode } from 'preact'
import type { Schedule } from '../../../api/schemas/schedules.ts'
import { Badge, Notice, Time } from '../../components/basics.tsx'
import { link } from '../../state/api.ts'

type Run = NonNullable<Schedule['lastRun']>

const hasFailed = ({ verdict }: Run): boolean => verdict === 'buried' || verdict === 'failed'

/** A job that is not kept has no badge, because the brokers no longer know how it has ended. */
export function RunState ({ run }: { run: Run }): VNode | null {
  const { verdict, lastError } = run
  if (hasFailed(run)) return <Badge tone='bad'>failed</Badge>
  if (verdict === 'cancelled') return <Badge tone='warning'>cancelled</Badge>
  if (verdict === 'done') return <Badge tone='good'>done</Badge>
  if (verdict !== 'pending') return null
  return lastError === null ? <Badge>unfinished</Badge> : <Badge tone='warning'>retrying</Badge>
}

export function LastRun ({ schedule: { topic, partition, tube, lastRun: run } }: { schedule: Schedule }): VNode {
  if (run === null) return <p class='muted'>It has not run yet.</p>
  return <>
    <p>
      <RunState run={run} /> {run.localTime}, <Time ms={run.atMs} />: {topic === null
        ? <a href={`${link('jobs', tube!)}?job=${run.jobId}`}>job {run.jobId}</a>
        : <a href={`${link('topics', topic)}?message=${partition}-${run.offset}`}>offset {run.offset}</a>}
      {run.verdict === 'unknown' && ', which has ended and is not kept'}
    </p>
    {run.lastError !== null && (hasFailed(run) || run.verdict === 'pending') && <Notice tone='bad' title='Last error'>
      <p>
        <code>{run.lastError}</code>
      </p>
    </Notice>}
  </>
}
