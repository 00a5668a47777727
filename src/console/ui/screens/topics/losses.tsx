/** The parts of dialogs that show what the deletion of a topic, or another retention, takes away. */
import type { VNode } from 'preact'
import type { RetentionLoss, TopicContents } from '../../../api/schemas/topics.ts'
import { Facts, Notice } from '../../components/basics.tsx'
import { Checkbox, type Values } from '../../components/fields.tsx'
import { Count } from '../../components/message-count.tsx'
import { numberColumn, Table } from '../../components/table.tsx'
import { api } from '../../state/api.ts'
import { count, listed } from '../../text/format.ts'

export const retentionSettings = ['retention.ms', 'retention.bytes', 'cleanup.policy']

/** Returns the props of an `Action` that changes a setting. Without `topic`, the setting is the cluster's default. */
export function retentionPreview (name: string, valueOf: (values: Values) => string, topic?: string) {
  if (!retentionSettings.includes(name)) return {}
  return {
    preview: (values: Values) => api('GET /retention-losses', { query: { topic, [name]: valueOf(values) } }),
    showPreview: ({ items }: { items: readonly RetentionLoss[] }) =>
      <>
        {items.length > 0 &&
          <Notice tone='warning' title='This deletes stored messages.'>It cannot be undone.</Notice>}
        <Table<RetentionLoss>
          label='Messages that the retention deletes'
          rows={items}
          keyOf={loss => loss.topic}
          empty={<p>This deletes none of the messages that are stored now.</p>}
          columns={[
            { title: 'Topic', value: loss => loss.topic },
            numberColumn('Deleted', loss => loss.offsets, { format: offsets => `up to ${count(offsets)}`, width: 140 }),
            numberColumn('Stored', loss => loss.stored, { isMinor: true }),
            items.some(({ compacts }) => compacts) &&
            { title: 'Also deleted', wraps: true, value: loss => loss.compacts ? 'All but the last of each key' : '' }
          ]} />
      </>
  }
}

export function Contents ({ messages, delayed, halves, schedules, groups }: TopicContents): VNode {
  const unreadable = 'Unknown without Read on the topic'
  return <Facts
    facts={{
      Messages: <Count of={messages} />,
      'Delayed messages': delayed === null ? unreadable : count(delayed),
      'Half messages': halves || undefined,
      Schedules: schedules === null ? unreadable : listed(schedules) || 'None',
      'Offsets of the groups': listed(groups) || 'None'
    }} />
}

/** Without this consent, a producer that keeps writing would make a dialog ask again for ever. */
export function LaterMessages (): VNode {
  return <Checkbox name='later' label='Also delete the messages that arrive from now on' />
}
