/** The parts of dialogs that show what the deletion of a topic, or another retention, takes away. */
import type { VNode } from 'preact'
import type { RetentionLoss, TopicContents } from '../../../api/schemas/topics.ts'
import { Facts, Notice } from '../../components/basics.tsx'
import { Checkbox, type Values } from '../../components/fields.tsx'
import { Count } from '../../components/message-count.tsx'
import { numberColumn, Table } from '../../components/table.tsx'
import { api, type Result } from '../../state/api.ts'
import { count, listed } from '../../text/format.ts'

export const retentionSettings = ['retention.ms', 'retention.bytes', 'cleanup.policy']

/** Returns the props of an `Action` that changes a setting. Without `topic`, the setting is the cluster's default. */
export function retentionPreview (name: string, valueOf: (values: Values) => string, topic?: string) {
  if (!retentionSettings.includes(name)) return {}
  return {
    preview: (values: Values) => api('GET /retention-losses', { query: { topic, [name]: valueOf(values) } }),
    showPreview: ({ items, incomplete }: Result<'GET /retention-losses'>) =>
      <>
        {(items.length > 0 || incomplete.length > 0) &&
          <Notice
            tone='warning'
            title={`This ${items.some(({ offsets }) => offsets !== null) ? 'deletes' : 'may delete'} stored messages.`}>
            It cannot be undone. Messages go only with their whole file, once its last write is older than{' '}
            <code>retention.ms</code> or newer files hold{' '}
            <code>retention.bytes</code>. To free the space at once, delete all of them with “Delete messages”.
          </Notice>}
        <Table<RetentionLoss>
          label='Messages that the retention deletes'
          rows={items}
          keyOf={loss => loss.topic}
          empty={incomplete.length === 0 && <p>This deletes none of the messages that are stored now.</p>}
          columns={[
            { title: 'Topic', value: loss => loss.topic },
            numberColumn('Deleted', loss => loss.offsets, {
              format: offsets => offsets === null ? 'Unknown' : `up to ${count(offsets)}`,
              width: 140
            }),
            numberColumn('Stored', loss => loss.stored, { isMinor: true }),
            items.some(({ compacts }) => compacts) &&
            { title: 'Also deleted', wraps: true, value: loss => loss.compacts ? 'All but the last of each key' : '' }
          ]} />
      </>
  }
}

export function Contents ({ messages, delayed, halves, schedules, groups, incomplete }: TopicContents): VNode {
  const unknown = schedules === null ? 'Unknown without Read on the topic' : 'Unknown'
  const names = (found: readonly string[]): string =>
    incomplete.length === 0 ? listed(found) || 'None' : found.length === 0 ? 'Unknown' : `At least ${listed(found)}`
  return <Facts
    facts={{
      Messages: messages ? <Count of={messages} /> : 'Unknown',
      'Delayed messages': delayed === null ? unknown : count(delayed),
      'Half messages': halves === null ? unknown : halves || undefined,
      Schedules: schedules === null ? unknown : names(schedules),
      'Offsets of the groups': names(groups)
    }} />
}

/** Without this consent, a producer that keeps writing would make a dialog ask again for ever. */
export function LaterMessages (): VNode {
  return <Checkbox name='later' label='Also delete the messages that arrive from now on' />
}
