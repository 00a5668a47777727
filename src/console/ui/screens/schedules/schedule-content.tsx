/** The message or job of a schedule: how it is shown, and the fields that edit it. */
import type { VNode } from 'preact'
import { typedOptions } from '../../../../protocol/domain/job-fields.ts'
import type { Bytes } from '../../../api/schemas/common.ts'
import { BytesView } from '../../components/bytes.tsx'
import { Code } from '../../components/code.tsx'
import { Input, numberOf, Row, Select, TextArea, type Values } from '../../components/fields.tsx'
import type { Body, Result } from '../../state/api.ts'
import { textOf } from '../../text/bytes.ts'
import { typedDuration } from '../../text/format.ts'
import { JobOptions, jobOptionsIn } from '../jobs/job-actions.tsx'
import { HeadersField, headersIn } from '../messages/produce.tsx'
import { chosenOverlap, overlapTexts } from './timing.tsx'

export type OfMessages = Result<'GET /topics/:topic/schedules/:name'>
export type OfJobs = Result<'GET /tubes/:tube/schedules/:name'>

const childrenShownMax = 20_000

export function Content ({ schedule }: { schedule: OfMessages | OfJobs }): VNode {
  if ('body' in schedule) {
    const children = JSON.stringify(schedule.children, undefined, 2)
    const isCut = children.length > childrenShownMax
    return <>
      <BytesView label='Body' bytes={schedule.body} />
      {schedule.children.length > 0 && <div class='part'>
        <h3>{isCut ? 'First children' : 'Children'}</h3>
        <Code label='Children' text={children.slice(0, childrenShownMax)} />
      </div>}
    </>
  }
  return <>
    <BytesView label='Key' bytes={schedule.key} />
    <BytesView label='Value' bytes={schedule.value} />
    {schedule.headers.map(({ name, value }, index) => <BytesView key={index} label={`Header ${name}`} bytes={value} />)}
  </>
}

export function MessageFields ({ schedule }: { schedule: OfMessages | undefined }): VNode {
  return <>
    <Row>
      <TextArea name='value' label='Value' rows={2} initial={inField(schedule?.value)} />
      <HeadersField initial={schedule && headerLines(schedule)} />
    </Row>
    <Row>
      <Input name='key' label='Key' placeholder='None' initial={inField(schedule?.key, '')} />
      {schedule === undefined &&
        <Input name='partition' label='Partition' type='number' min={0} placeholder='by key' />}
    </Row>
  </>
}

export function messageIn (
  values: Values,
  schedule: OfMessages | undefined
): Body<'PUT /topics/:topic/schedules/:name'> {
  return {
    key: edited(values.key, schedule?.key, ''),
    value: edited(values.value, schedule?.value),
    headers: schedule !== undefined && values.headers === headerLines(schedule)
      ? schedule.headers.map(({ name, value }) => ({ name, value: unchanged(value) }))
      : headersIn(values),
    partition: schedule?.partition ?? numberOf(values.partition)
  }
}

export function JobFields ({ schedule }: { schedule: OfJobs | undefined }): VNode {
  const hint = schedule?.children.length ? 'The children of this job stay as they are.' : undefined
  return <>
    <Row>
      <TextArea name='body' label='Body' rows={2} initial={inField(schedule?.body)} hint={hint} />
      <Select
        name='overlap'
        label='If the last job is unfinished'
        initial={schedule && chosenOverlap(schedule)}
        options={Object.entries(overlapTexts)} />
    </Row>
    <JobOptions
      initial={schedule && {
        priority: String(schedule.priority),
        ttr: typedDuration(schedule.ttrMs),
        retries: schedule.retries?.toString(),
        backOff: schedule.backOffMs === 0 ? '0' : typedDuration(schedule.backOffMs),
        ...typedOptions(schedule, typedDuration)
      }} />
  </>
}

export function jobIn (values: Values, schedule: OfJobs | undefined): Body<'PUT /tubes/:tube/schedules/:name'> {
  return {
    ...jobOptionsIn(values),
    body: edited(values.body, schedule?.body) ?? undefined,
    overlap: (values.overlap || undefined) as OfJobs['overlap'] | undefined,
    ...schedule?.onChildFailure && { children: [...schedule.children], onChildFailure: schedule.onChildFailure }
  }
}

/** Returns bytes as the text that a form field would hold, in which each line break becomes `lineBreak`. */
const inField = (bytes: Bytes | null | undefined, lineBreak = '\n'): string =>
  bytes ? textOf(bytes).replace(/\r\n?|\n/g, lineBreak) : ''

const headerLines = ({ headers }: OfMessages): string =>
  headers.map(({ name, value }) => `${name}: ${inField(value, ' ')}`).join('\n')

const unchanged = (bytes: Bytes | null) => bytes && (bytes.text ?? { base64: bytes.base64! })

/**
 * Returns the typed text if the user changed the field. Otherwise returns the original bytes, because passing them
 * through a text field could corrupt them.
 */
const edited = (typed: string | undefined, stored: Bytes | null | undefined, lineBreak?: string) =>
  stored !== undefined && (typed ?? '') === inField(stored, lineBreak) ? unchanged(stored) : typed
