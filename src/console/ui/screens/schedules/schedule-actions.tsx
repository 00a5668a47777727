/** The dialogs that create, edit, pause, trigger and delete schedules. */
import type { VNode } from 'preact'
import type { Schedule } from '../../../api/schemas/schedules.ts'
import { Action, onTopic, onTube, type Right } from '../../components/action.tsx'
import { Facts } from '../../components/basics.tsx'
import { Input, Row, Select, type Values } from '../../components/fields.tsx'
import { api, seen } from '../../state/api.ts'
import { useMe } from '../../state/me.ts'
import { useShown } from '../../state/shown.ts'
import type { Call } from '../../text/command.ts'
import {
  Content,
  editedMessageIn,
  JobFields,
  jobIn,
  MessageFields,
  messageIn,
  type Stored
} from './schedule-content.tsx'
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

/** A schedule without a `version` is one whose content the user cannot read. */
type Shown = Schedule & { readonly version?: string }
const asSeen = ({ version }: Shown) => version === undefined ? undefined : seen({ version })

export const readSchedule = ({ name, topic, partition, tube }: Schedule): Call<Stored> =>
  topic === null
    ? api('GET /tubes/:tube/schedules/:name', { tube: tube!, name })
    : api('GET /topics/:topic/schedules/:name', { topic, name, query: { partition: partition! } })

const savedText = ({ name, isPaused, nextRuns: [next] }: Schedule): string =>
  `Saved ${name}.${next && !isPaused ? ` It runs next at ${next.localTime}.` : ''}`

/** Without `target`, it asks for the topic or tube. */
export function CreateSchedule ({ target }: { target: Target | undefined }): VNode {
  const kindIn = (values: Values): string => target?.kind ?? values.kind ?? 'topic'
  const call = (values: Values) => {
    const to = values.target ?? target!.name
    const [request, timing] = [{ name: values.name!, query: seen({ version: null }) }, timingIn(values)]
    return kindIn(values) === 'topic'
      ? api('PUT /topics/:topic/schedules/:name', { ...request, topic: to, body: { ...timing, ...messageIn(values) } })
      : api('PUT /tubes/:tube/schedules/:name', { ...request, tube: to, body: { ...timing, ...jobIn(values) } })
  }
  return <Action
    title={`Create a schedule${target ? ` for ${target.name}` : ''}`}
    submit='Create'
    needs={target && rightOn(target, 'Write')}
    call={call}
    preview={values => api('GET /timetable', { query: timingIn(values) })}
    showPreview={({ nextRuns }) => <Runs ticks={nextRuns} />}
    done={savedText}>
    {values =>
      <>
        <Row>
          <Input name='name' label='Name' required />
          {target === undefined && <>
            <Select name='kind' label='Each run is' options={[['topic', 'A message'], ['tube', 'A job']]} />
            <Input name='target' label={kindIn(values) === 'topic' ? 'Topic' : 'Tube'} required />
          </>}
        </Row>
        <TimingFields values={values} />
        {kindIn(values) === 'topic' ? <MessageFields /> : <JobFields />}
      </>}
  </Action>
}

export function EditSchedule ({ opened }: { opened: Stored }): VNode {
  const [schedule, reload] = useShown(opened, readSchedule(opened), one => one)
  const { name, owner, suspension } = schedule
  const { principal, isRestricted } = useMe()
  const call = (values: Values, _preview: unknown, edited: ReadonlySet<string>) => {
    const onlyEdited = <Fields extends object>(fields: Fields) =>
      Object.fromEntries(
        Object.entries(fields).filter(([name]) => edited.has(name)).map(([name, value]) => [name, value ?? null])
      ) as Partial<Fields>
    const [query, timing] = [asSeen(schedule), timingIn(values)]
    return 'body' in schedule
      ? api('PATCH /tubes/:tube/schedules/:name', {
        tube: schedule.tube!,
        name,
        query,
        body: onlyEdited({ ...timing, ...jobIn(values) })
      })
      : api('PATCH /topics/:topic/schedules/:name', {
        topic: schedule.topic!,
        name,
        query: { ...query, partition: schedule.partition! },
        body: onlyEdited({ ...timing, ...editedMessageIn(values, schedule) })
      })
  }
  return <Action
    title={`Edit schedule ${name}`}
    submit='Save'
    needs={rightOn(targetOf(schedule), 'Write')}
    reload={reload}
    call={call}
    preview={values => api('GET /timetable', { query: timingIn(values) })}
    showPreview={({ nextRuns }) => <Runs ticks={nextRuns} />}
    done={saved => `${savedText(saved)}${saved.owner === owner ? '' : ' You are its owner now.'}`}>
    {values =>
      <>
        {schedule.version !== opened.version && <section class='part'>
          <h3>The schedule as it is now</h3>
          <Summary schedule={schedule} />
        </section>}
        {owner !== null && owner !== principal && <p>
          It runs with the rights of {owner}. {suspension !== null
            ? 'It is suspended, so saving makes you its owner.'
            : isRestricted && 'If you change its message or job, you become its owner.'}
        </p>}
        <TimingFields schedule={schedule} values={values} />
        {'body' in schedule ? <JobFields schedule={schedule} /> : <MessageFields schedule={schedule} />}
      </>}
  </Action>
}

function Summary ({ schedule }: { schedule: Shown }): VNode {
  const { topic, partition, tube, owner } = schedule
  return <>
    <Facts facts={{ Topic: topic, Partition: partition, Tube: tube, Owner: owner, Timing: timingText(schedule) }} />
    {schedule.version !== undefined && <Content schedule={schedule as Stored} />}
  </>
}

const useSchedule = (opened: Shown) => useShown(opened, readSchedule(opened), one => one)

const controls = {
  pause: ['Pause', 'Paused', 'The schedule does not run until it is resumed, even if a program sets it again.'],
  resume: ['Resume', 'Resumed', 'Runs that fell into the pause are skipped, unless the schedule lets its runs wait.'],
  trigger: [
    'Run',
    'Started a run of',
    'It runs now, even if it is paused or its last job is unfinished. Its timing stays.'
  ]
} as const

export function ControlSchedule ({ opened, action }: { opened: Shown, action: keyof typeof controls }): VNode {
  const [schedule, reload] = useSchedule(opened)
  const query = asSeen(schedule)
  const { name, topic, partition, tube } = schedule
  const [verb, done, effect] = controls[action]
  return <Action<unknown, never>
    title={`${verb} schedule ${name}`}
    submit={`${verb} schedule`}
    needs={rightOn(targetOf(schedule), topic === null && action !== 'trigger' ? 'Alter' : 'Write')}
    reload={reload}
    call={() =>
      topic === null
        ? api(`POST /tubes/:tube/schedules/:name/${action}`, { tube: tube!, name, query })
        : api(`POST /topics/:topic/schedules/:name/${action}`, {
          topic,
          name,
          query: { ...query, partition: partition! }
        })}
    done={() => `${done} ${name}.`}>
    <p>{effect}</p>
    <Summary schedule={schedule} />
  </Action>
}

export function DeleteSchedule ({ opened }: { opened: Shown }): VNode {
  const [schedule, reload] = useSchedule(opened)
  const query = asSeen(schedule)
  const { name, topic, partition, tube } = schedule
  const isOwner = useMe().principal === schedule.owner
  return <Action
    title={`Delete schedule ${name}`}
    submit='Delete schedule'
    isDestructive
    needs={rightOn(targetOf(schedule), topic === null && !isOwner ? 'Delete' : 'Write')}
    reload={reload}
    call={() =>
      topic === null
        ? api('DELETE /tubes/:tube/schedules/:name', { tube: tube!, name, query })
        : api('DELETE /topics/:topic/schedules/:name', { topic, name, query: { ...query, partition: partition! } })}
    done={() => `Deleted ${name}.`}
    next={() => location.pathname}>
    <p>The schedule will not run again. The messages or jobs of its past runs stay.</p>
    <Summary schedule={schedule} />
  </Action>
}
