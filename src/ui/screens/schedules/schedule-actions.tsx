/** The dialogs that create, replace and delete schedules. */
import type { VNode } from 'preact'
import type { Schedule } from '../../../console/api/schemas/schedules.ts'
import { Action, onTopic, onTube, type Right } from '../../components/action.tsx'
import { Facts, Notice } from '../../components/basics.tsx'
import { Input, numberOf, Row, Select, TextArea, type Values } from '../../components/fields.tsx'
import { api } from '../../state/api.ts'
import { JobOptions, jobOptionsIn } from '../jobs/job-actions.tsx'
import { HeadersField, headersIn } from '../messages/produce.tsx'
import { overlapTexts, Runs, TimingFields, timingIn, timingText } from './timing.tsx'

/** The topic or tube that gets a schedule's runs. */
export interface Target {
  readonly kind: 'topic' | 'tube'
  readonly name: string
}

const targetOf = ({ topic, tube }: Schedule): Target =>
  topic === null ? { kind: 'tube', name: tube! } : { kind: 'topic', name: topic }
const rightOn = ({ kind, name }: Target, operation: Right['operation']): Right =>
  (kind === 'topic' ? onTopic : onTube)(operation, name)

/** Replaces `schedule`, or creates one. Without a `target`, the form asks for it. */
export function SetSchedule (
  { schedule, target = schedule && targetOf(schedule) }: { schedule?: Schedule, target?: Target | undefined }
): VNode {
  const kindIn = (values: Values): string => target?.kind ?? values.kind ?? 'topic'
  const call = (values: Values) => {
    const { name = schedule!.name, target: to = target!.name, key, value, partition, overlap } = values
    const timing = timingIn(values)
    return kindIn(values) === 'topic'
      ? api('PUT /topics/:topic/schedules/:name', {
        topic: to,
        name,
        body: {
          ...timing,
          key,
          value,
          headers: headersIn(values),
          partition: schedule?.partition ?? numberOf(partition)
        }
      })
      : api('PUT /tubes/:tube/schedules/:name', {
        tube: to,
        name,
        body: { ...timing, ...jobOptionsIn(values), body: values.body, overlap: overlap as Schedule['overlap'] }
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
    done={({ name, nextRuns: [next] }) => `Saved ${name}.${next ? ` It runs next at ${next.localTime}.` : ''}`}>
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
        {schedule && <Notice tone='warning' title={`Enter the ${schedule.topic === null ? 'job' : 'message'} again.`}>
          The stored one cannot be shown, and the fields below replace it. Then confirm at the end of the form.
        </Notice>}
        {kindIn(values) === 'topic' ? <MessageFields schedule={schedule} /> : <JobFields schedule={schedule} />}
      </>}
  </Action>
}

function MessageFields ({ schedule }: { schedule: Schedule | undefined }): VNode {
  return <>
    <Row>
      <TextArea name='value' label='Value' rows={2} />
      <HeadersField />
    </Row>
    <Row>
      <Input name='key' label='Key' placeholder='None' />
      {schedule === undefined && <Input name='partition' label='Partition' type='number' min={0} placeholder='0' />}
    </Row>
  </>
}

function JobFields ({ schedule }: { schedule: Schedule | undefined }): VNode {
  return <>
    <Row>
      <TextArea name='body' label='Body' rows={2} />
      <Select
        name='overlap'
        label='If the last job is unfinished'
        initial={schedule?.overlap}
        options={Object.entries(overlapTexts)} />
    </Row>
    <JobOptions />
  </>
}

export function DeleteSchedule ({ schedule }: { schedule: Schedule }): VNode {
  const { name, topic, partition, tube } = schedule
  return <Action
    title={`Delete schedule ${name}`}
    submit='Delete schedule'
    isDestructive
    needs={rightOn(targetOf(schedule), topic === null ? 'Delete' : 'Write')}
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
