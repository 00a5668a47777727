/** The dialogs that send a message. */
import type { VNode } from 'preact'
import type { Bytes } from '../../../console/api/schemas/common.ts'
import type { Message, Sent } from '../../../console/api/schemas/messages.ts'
import { Action, onTopic } from '../../components/action.tsx'
import { Checkbox, Input, numberOf, Row, Select, TextArea } from '../../components/fields.tsx'
import { api } from '../../state/api.ts'
import { pairsOf } from '../../text/pairs.ts'

export function Produce ({ topic }: { topic: string }): VNode {
  return <Action
    title={`Produce a message to ${topic}`}
    submit='Produce'
    needs={onTopic('Write', topic)}
    call={({ key, value = '', form, headers, partition, delay, messageGroup }) =>
      api('POST /topics/:topic/messages/batch', {
        topic,
        body: {
          messages: [{
            key,
            value: form === 'null' ? null : form === 'base64' ? { base64: value.replace(/\s/g, '') } : value,
            headers: headers === undefined
              ? undefined
              : pairsOf(headers, ':').map(([name, value]) => ({ name, value })),
            partition: numberOf(partition),
            delay,
            messageGroup
          }]
        }
      })}
    done={outcome}>
    {({ form }) =>
      <>
        <Row>
          <Input name='key' label='Key' placeholder='None' />
          <Select
            name='form'
            label='Format'
            options={[['text', 'Text or JSON'], ['base64', 'Base64'], ['null', 'Null (a tombstone)']]} />
        </Row>
        {form !== 'null' && <TextArea name='value' label='Value' />}
        <TextArea name='headers' label='Headers' rows={2} hint='One name: value on each line.' />
        <Row>
          <Input name='partition' label='Partition' type='number' min={0} placeholder='By key' />
          <Input name='delay' label='Delay' placeholder='Such as 30s or 2h' />
          <Input name='messageGroup' label='Message group' placeholder='None' />
        </Row>
      </>}
  </Action>
}

export function Resend ({ topic, message }: { topic: string, message: Message }): VNode {
  const same = (bytes: Bytes | null) => bytes === null ? null : bytes.text ?? { base64: bytes.base64! }
  return <Action
    title='Resend the message'
    submit='Send copy'
    call={({ target, headers, delay }) =>
      api('POST /topics/:topic/messages/batch', {
        topic: target!,
        body: {
          messages: [{
            key: same(message.key),
            value: same(message.value),
            headers: headers === undefined
              ? []
              : message.headers.map(({ name, value }) => ({ name, value: same(value) })),
            // Another client's partitioner may have placed the key, and the copy must stay in order with it.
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
  </Action>
}

function outcome ({ results }: { results: readonly Sent[] }): string {
  const { partition, offset, id } = results[0]!
  if (id !== null) return `Scheduled as ${id}.`
  return offset === null
    ? 'The topic dropped the message as a duplicate.'
    : `Stored at offset ${offset} of partition ${partition}.`
}
