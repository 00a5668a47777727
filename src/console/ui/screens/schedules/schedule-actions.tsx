/** The dialogs that create, replace, pause, trigger and delete schedules. */
import type { VNode } from 'preact'
import type { Schedule } from '../../../api/schemas/schedules.ts'
import { Action, onTopic, onTube, type Right } from '../../components/action.tsx'
import { Facts } from '../../components/basics.tsx'
import { Input, Row, Select, type Values } from '../../components/fields.tsx'
import { api } from '../../state/api.ts'
import { useMe } from '../../state/me.ts'
import { JobFields, jobIn, MessageFields, messageIn, type OfJobs, type OfMessages } from './schedule-content.tsx'
import { Runs, TimingFields, timingIn, timingText } from './timing.tsx'

/** The topic or tube to which a schedule sends a message or a job each time it runs. */
export interface Target {
  readonly kind: 'topic' | 'tube'
  readonly name: string
}

const targetOf = ({ topic, tube }: Schedule): Target =>
  topic === null ? { kind: 'tube', name: tube! } : { kind: 'topic', name: topic }
const rightOn = ({ kind, name }: Target, operation: Right['operation']): Right =>
  (kind === 'topic' ? onTopic : onTube)(operation, name)

/** The dialog that edits `schedule`, or creates a new one. Without `target`, it asks for the topic or tube. */
export function SetSchedule (
  { schedule, target = schedule && targetOf(schedule) }: { schedule?: OfMessages | OfJobs, target?: Target | undefined }
): VNode {
  const kindIn = (values: Values): string => target?.kind ?? values.kind ?? 'topic'
  const [ofMessages, ofJobs] = schedule && 'body' in schedule ? [undefined, schedule] : [schedule, undefined]
  const call = (values: Values) => {
    const { name = schedule!.name, target: to = target!.name } = values
    const timing = timingIn(values)
    return kindIn(values) === 'topic'
      ? api('PUT /topics/:topic/schedules/:name', {
        topic: to,
        name,
        body: { ...timing, ...messageIn(values, ofMessages) }
      })
      : api('PUT /tubes/:tube/schedules/:name', {
        tube: to,
        name,
        body: { ...timing, ...jobIn(values, ofJobs) }
      })
  }
  return <Action
    title={schedule ? `Edit schedule ${schedule.name}` : `Create a schedule${target ? ` for ${target.name}` : ''}`}
    submit={schedule ? 'Replace' : 'Create'}
    needs={target && rightOn(target, 'Write')}
    confirm={schedule?.name}
    call={call}
    preview={values => api('GET /timetable', { query: timingIn(values) })}
    showPreview={({ nextRuns }) => <Runs ticks={nextRuns} />}
    done={({ name, isPaused, nextRuns: [next] }) =>
      `Saved ${name}.${next && !isPaused ? ` It runs next at ${next.localTime}.` : ''}`}>
    {values =>
      <>
        {schedule === undefined && <Row>
          <Input name='name' label='Name' required hint='It replaces a schedule of this name.' />
          {target === undefined && <>
            <Select name='kind' label='Each run is' options={[['topic', 'A message'], ['tube', 'A job']]} />
            <Input name='target' label={kindIn(values) === 'topic' ? 'Topic' : 'Tube'} required />
          </>}
        </Row>}
        <TimingFields schedule={schedule} values={values} />
        {kindIn(values) === 'topic' ? <MessageFields schedule={ofMessages} /> : <JobFields schedule={ofJobs} />}
      </>}
  </Action>
}

const controls = {
  pause: ['Pause', 'Paused', 'The schedule does not run until it is resumed, even if a program sets it again.'],
  resume: ['Resume', 'Resumed', 'Runs that fell into the pause are skipped, unless the schedule lets its runs wait.'],
  trigger: [
    'Run',
    'Started a run of',
    'It runs now, even if it is paused or its last job is unfinished. Its timing stays.'
  ]
} as const

export function ControlSchedule ({ schedule, action }: { schedule: Schedule, action: keyof typeof controls }): VNode {
  const { name, topic, partition, tube } = schedule
  const [verb, done, effect] = controls[action]
  return <Action<unknown, never>
    title={`${verb} schedule ${name}`}
    submit={`${verb} schedule`}
    needs={rightOn(targetOf(schedule), topic === null && action !== 'trigger' ? 'Alter' : 'Write')}
    call={() =>
      topic === null
        ? api(`POST /tubes/:tube/schedules/:name/${action}`, { tube: tube!, name })
        : api(`POST /topics/:topic/schedules/:name/${action}`, { topic, name, query: { partition: partition! } })}
    done={() => `${done} ${name}.`}>
    <p>{effect}</p>
  </Action>
}

export function DeleteSchedule ({ schedule }: { schedule: Schedule }): VNode {
  const { name, topic, partition, tube } = schedule
  const isOwner = useMe().principal === schedule.owner
  return <Action
    title={`Delete schedule ${name}`}
    submit='Delete schedule'
    isDestructive
    needs={rightOn(targetOf(schedule), topic === null && !isOwner ? 'Delete' : 'Write')}
    call={() =>
      topic === null
        ? api('DELETE /tubes/:tube/schedules/:name', { tube: tube!, name })
        : api('DELETE /topics/:topic/schedules/:name', { topic, name, query: { partition: partition! } })}
    done={() => `Deleted ${name}.`}
    next={() => location.pathname}>
    <p>The schedule will not run again. The messages or jobs of its past runs stay.</p>
    <Facts facts={{ Topic: topic, Partition: partition, Tube: tube, Timing: timingText(schedule) }} />
  </Action>
}
