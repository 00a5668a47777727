/** The dialogs that send a message. */
import type { VNode } from 'preact'
import { isDelayHeader } from '../../../../protocol/domain/delay-headers.ts'
import type { Bytes } from '../../../api/schemas/common.ts'
import type { Message, Sent } from '../../../api/schemas/messages.ts'
import { Action, onTopic, useRight } from '../../components/action.tsx'
import { Notice } from '../../components/basics.tsx'
import { Checkbox, Input, numberOf, Row, Select, TextArea, type Values } from '../../components/fields.tsx'
import { api } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { pairsOf } from '../../text/pairs.ts'

export function Produce ({ topic }: { topic: string }): VNode {
  const right = onTopic('Write', topic)
  // Merely opening the form must not put a denial into the audit log.
  const lookup = useRight(right).isGranted ? api('GET /topics/:topic/subjects', { topic }) : undefined
  const { data: subjects, problem } = usePolled(lookup, { isBackground: true, isConstant: true })
  const initialForm = subjects?.value ? 'subject' : 'text'
  return <Action
    title={`Produce a message to ${topic}`}
    submit='Produce'
    needs={right}
    call={({ headers, partition, delay, messageGroup, delayName, hold, priority, idIn, ...content }) =>
      api('POST /topics/:topic/messages/batch', {
        topic,
        query: { create: false },
        body: {
          messages: [{
            ...contentIn(content),
            schemaIdIn: idIn === 'header' ? idIn : undefined,
            headers: headersIn({ headers }),
            partition: numberOf(partition),
            delay,
            messageGroup,
            delayName,
            hold,
            priority: numberOf(priority)
          }]
        }
      })}
    warning={({ warning }) => warning}
    done={outcome}>
    {({ form }) =>
      <>
        {problem?.status === 503 && <Notice tone='warning' title='This topic may need a schema.'>
          Its subjects are unknown, because {problem.message}.
        </Notice>}
        <Row>
          <Input name='key' label='Key' placeholder='None' />
          {(subjects?.key || form === 'subject' || form === 'null') &&
            <Input name='keySubject' label='Subject of the key' placeholder='None' initial={subjects?.key ?? ''} />}
          <Select
            key={initialForm}
            initial={initialForm}
            name='form'
            label='Format'
            options={[
              ['text', 'Text or JSON'],
              ['subject', 'JSON, encoded with a schema'],
              ['base64', 'Base64'],
              ['null', 'Null (a tombstone)']
            ]} />
        </Row>
        {form === 'subject' && <Row>
          <Input
            name='subject'
            label='Subject'
            initial={`${topic}-value`}
            required
            hint='Its latest version is used.' />
          <Input name='messageType' label='Protobuf message' placeholder='The first' />
        </Row>}
        {(subjects?.key || form === 'subject' || form === 'null') &&
          <Select name='idIn' label='Place of the id' options={[['', 'Prefix'], ['header', 'Header']]} />}
        {form !== 'null' && <TextArea name='value' label='Value' />}
        <HeadersField />
        <Row>
          <Input name='partition' label='Partition' type='number' min={0} placeholder='By key' />
          <Input name='delay' label='Delay' placeholder='Such as 30s or 2h' />
          <Input name='messageGroup' label='Message group' placeholder='None' />
        </Row>
        <details>
          <summary>More options for a delayed message</summary>
          <Row>
            <Input name='delayName' label='Name' placeholder='None' hint='Names it for a release or cancel.' />
            <Input name='hold' label='Hold for' placeholder='Such as 1h' hint='It expires unless it is released.' />
            <Input
              name='priority'
              label='Priority'
              type='number'
              min={0}
              placeholder='1024'
              hint='The smallest goes first.' />
          </Row>
        </details>
      </>}
  </Action>
}

function contentIn ({ key: text, value = '', form, subject, keySubject, messageType }: Values) {
  const key = text === undefined || keySubject === undefined ? text : { subject: keySubject, text }
  if (form === 'null') return { key, value: null }
  if (form !== 'subject') return { key, value: form === 'base64' ? { base64: value.replace(/\s/g, '') } : value }
  // The JSON is sent as text, because parsing it here would round large numbers.
  return { key, value: { subject: subject ?? '', messageType, text: value } }
}

export function HeadersField ({ initial }: { initial?: string | undefined }): VNode {
  return <TextArea name='headers' label='Headers' rows={2} initial={initial} hint='One name: value on each line.' />
}

/** Reads the {@link HeadersField}. */
export function headersIn ({ headers }: Values): Array<{ name: string, value: string }> | undefined {
  return headers === undefined ? undefined : pairsOf(headers, ':').map(([name, value]) => ({ name, value }))
}

export function Resend ({ topic, message }: { topic: string, message: Message }): VNode {
  const same = (bytes: Bytes | null) => bytes === null ? null : bytes.text ?? { base64: bytes.base64! }
  // A stored delay header would delay the copy, or cancel a newer message.
  const copied = message.headers.filter(({ name }) => !isDelayHeader(name))
  return <Action
    title='Resend the message'
    submit='Send copy'
    call={({ target, headers, delay, tombstone }) =>
      api('POST /topics/:topic/messages/batch', {
        topic: target!,
        query: { create: false },
        body: {
          messages: [{
            key: same(message.key),
            value: tombstone === undefined ? same(message.value) : null,
            headers: headers === undefined ? [] : copied.map(({ name, value }) => ({ name, value: same(value) })),
            // Send the copy to the original's partition, so that messages with this key stay in order. Hashing the key
            // could pick another partition, because the original's producer may map keys to partitions differently.
            partition: target === topic ? message.partition : undefined,
            delay
          }]
        }
      })}
    done={outcome}>
    <p>This sends a copy with the same key and value, byte for byte. Every group that reads the topic gets it.</p>
    <Row>
      <Input name='target' label='Topic' initial={topic} required />
      <Input name='delay' label='Delay' placeholder='Such as 30s or 2h' />
    </Row>
    <Checkbox name='headers' label='Copy the headers' initial />
    {message.key !== null && <Checkbox name='tombstone' label='Send a tombstone for this key instead of the value' />}
  </Action>
}

function outcome ({ results }: { results: readonly Sent[] }): string {
  const { partition, offset, id } = results[0]!
  if (id !== null) return `Scheduled as ${id}.`
  return offset === null
    ? 'The topic dropped the message as a duplicate.'
    : `Stored at offset ${offset} of partition ${partition}.`
}
