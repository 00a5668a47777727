/** The message or job of a schedule: how it is shown, and the fields that edit it. */
import type { VNode } from 'preact'
import { typedOptions } from '../../../../protocol/domain/job-fields.ts'
import type { Bytes } from '../../../api/schemas/common.ts'
import { BytesView } from '../../components/bytes.tsx'
import { Code } from '../../components/code.tsx'
import { Input, numberOf, Row, Select, TextArea, type Values } from '../../components/fields.tsx'
import type { Body, Result } from '../../state/api.ts'
import { rawBytes } from '../../text/bytes.ts'
import { typedDuration } from '../../text/format.ts'
import { JobOptions, jobOptionsIn } from '../jobs/job-actions.tsx'
import { HeadersField, headersIn } from '../messages/produce.tsx'
import { chosenOverlap, overlapTexts } from './timing.tsx'

type OfMessages = Result<'GET /topics/:topic/schedules/:name'>
type OfJobs = Result<'GET /tubes/:tube/schedules/:name'>
export type Stored = OfMessages | OfJobs

const childrenShownMax = 20_000

export function Content ({ schedule }: { schedule: Stored }): VNode {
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

export function MessageFields ({ schedule }: { schedule?: OfMessages }): VNode {
  return <>
    <Row>
      <BytesField name='value' label='Value' bytes={schedule?.value} />
      <HeadersField initial={schedule?.headers.map(headerLine).join('\n')} />
    </Row>
    <Row>
      <BytesField name='key' label='Key' bytes={schedule?.key} />
      {schedule === undefined &&
        <Input name='partition' label='Partition' type='number' min={0} placeholder='by key' />}
    </Row>
  </>
}

export function messageIn (values: Values): Body<'PUT /topics/:topic/schedules/:name'> {
  return { key: values.key, value: values.value, headers: headersIn(values), partition: numberOf(values.partition) }
}

export function editedMessageIn (
  values: Values,
  { headers }: OfMessages
): Body<'PATCH /topics/:topic/schedules/:name'> {
  const lines = (values.headers ?? '').split('\n').filter(line => line.trim() !== '')
  const stored = new Map(headers.map(header => [headerLine(header), header]))
  return {
    key: values.key,
    value: values.value ?? '',
    headers: lines.map(line => {
      // A stored name may contain a colon, so its line cannot be parsed.
      const header = stored.get(line)
      const { name, value } = header
        ? { ...header, value: headerText(header.value) }
        : headersIn({ headers: line })![0]!
      return { name, value: headerValue(value) }
    })
  }
}

const headerLine = ({ name, value }: OfMessages['headers'][number]): string =>
  `${name.replace(/[\r\n]/g, ' ')}: ${headerText(value)}`

/** A value that a line cannot hold is written in brackets, from which {@link headerValue} restores its bytes. */
function headerText (value: Bytes | null): string {
  if (value === null) return '‹null›'
  if (value.text !== undefined && !/^[\s‹]|\s$|\p{Cc}/u.test(value.text)) return value.text
  return `‹base64 ${value.base64 ?? btoa(Array.from(rawBytes(value), byte => String.fromCharCode(byte)).join(''))}›`
}

function headerValue (text: string): string | { base64: string } | null {
  const [, base64] = /^‹base64 (.*)›$/.exec(text) ?? []
  return text === '‹null›' ? null : base64 === undefined ? text : { base64 }
}

/** Bytes that are not text get no field, because typing in it would damage them. */
function BytesField (
  { bytes, ...field }: { name: string, label: string, bytes: Bytes | null | undefined, hint?: string | undefined }
): VNode {
  if (bytes && bytes.text === undefined) return <p class='muted'>The {field.name} is binary, and stays as it is.</p>
  const initial = bytes?.text ?? ''
  return field.name === 'key' && !/[\r\n]/.test(initial)
    ? <Input {...field} placeholder='None' initial={initial} />
    : <TextArea {...field} rows={2} initial={initial} />
}

export function JobFields ({ schedule }: { schedule?: OfJobs }): VNode {
  const hint = schedule?.children.length ? 'The children of this job stay as they are.' : undefined
  return <>
    <Row>
      <BytesField name='body' label='Body' bytes={schedule?.body} hint={hint} />
      <Select
        key={schedule && chosenOverlap(schedule)}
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

export function jobIn (values: Values) {
  return { ...jobOptionsIn(values), body: values.body, overlap: values.overlap as OfJobs['overlap'] | undefined }
}
