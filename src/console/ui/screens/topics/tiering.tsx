/** Shows a topic's archive, and turns tiered storage on and off. */
import type { VNode } from 'preact'
import type { TopicDetails } from '../../../api/schemas/topics.ts'
import { Action, onTopic, Opener } from '../../components/action.tsx'
import { Card, Facts, Notice } from '../../components/basics.tsx'
import { Input, Row } from '../../components/fields.tsx'
import { readable } from '../../components/settings.tsx'
import { numberColumn, Table } from '../../components/table.tsx'
import { bytes, duration } from '../../text/format.ts'
import { retentionPreview } from './losses.tsx'
import { alterTopic, useShownTopic } from './topic-actions.tsx'

interface Props {
  readonly topic: TopicDetails
}

export const tieringSetting = 'remote.storage.enable'

const settingOf = ({ settings }: TopicDetails, wanted: string) => settings.find(({ name }) => name === wanted)
const isOn = (topic: TopicDetails, name: string): boolean => settingOf(topic, name)?.value === 'true'

export function Archive ({ topic }: Props): VNode {
  return <Card title='Archive' hint='The newest archived messages are on disk too. The backlog waits for its upload.'>
    <Table<TopicDetails['partitions'][number]>
      label='Archive'
      rows={topic.partitions}
      keyOf={row => row.partition}
      columns={[
        { title: 'Partition', value: row => row.partition },
        numberColumn('On disk', row => row.bytes, { format: bytes, isMinor: true }),
        numberColumn('Archived', row => row.archive?.archivedBytes, { format: bytes }),
        numberColumn('Backlog', row => row.archive?.backlogBytes, { format: bytes }),
        numberColumn('Waiting for', row => row.archive?.backlogMs || null, { format: duration, isMinor: true })
      ]} />
  </Card>
}

export function Tiering ({ topic }: Props): VNode {
  const isTiered = isOn(topic, tieringSetting)
  const state = isOn(topic, 'remote.log.copy.disable')
    ? 'Uploads are paused by remote.log.copy.disable.'
    : 'Closed segments are copied to the archive.'
  return <Card
    title='Tiered storage'
    hint={isTiered ? state : "It moves old messages from the brokers' disks to an archive."}
    actions={isTiered
      ? <Opener kind='danger' dialog={<TurnOff topic={topic} />}>Turn off</Opener>
      : <Opener dialog={<TurnOn topic={topic} />}>Turn on</Opener>} />
}

export function SwitchTiering ({ topic }: Props): VNode {
  return isOn(topic, tieringSetting) ? <TurnOff topic={topic} /> : <TurnOn topic={topic} />
}

function TurnOn (opened: Props): VNode {
  const [topic, reload] = useShownTopic(opened.topic)
  const { name } = topic
  return <Action
    title={`Turn on tiered storage for ${name}`}
    submit='Turn on'
    needs={onTopic('AlterConfigs', name)}
    reload={reload}
    {...retentionPreview(
      'retention.ms',
      ({ retention }) => retention ?? settingOf(topic, 'retention.ms')!.value!,
      name
    )}
    call={({ local, retention }) =>
      alterTopic(topic, {
        [tieringSetting]: true,
        // The consent to delete an earlier archive must not apply to the new one, nor must its pause.
        'remote.log.delete.on.disable': null,
        'remote.log.copy.disable': null,
        ...local && { 'local.retention.ms': local },
        ...retention && { 'retention.ms': retention }
      })}
    done={() => `Turned on tiered storage for ${name}.`}>
    <p>Consumers read archived messages like any others. Turning this off again deletes the archive.</p>
    <Row>
      <Input name='local' label='Keep on disk' initial='1d' hint='Such as 12h. Only archived messages leave.' />
      <Input
        name='retention'
        label='Keep in total'
        placeholder={readable(settingOf(topic, 'retention.ms')!)}
        hint='Such as 365d; -1 is for ever.' />
    </Row>
  </Action>
}

function TurnOff (opened: Props): VNode {
  const [topic, reload] = useShownTopic(opened.topic)
  const { name, archive, bytes: localBytes, groups } = topic
  return <Action
    title={`Turn off tiered storage for ${name}`}
    submit='Delete the archive'
    isDestructive
    confirm={name}
    needs={onTopic('AlterConfigs', name)}
    reload={reload}
    call={() => alterTopic(topic, { [tieringSetting]: false, 'remote.log.delete.on.disable': true })}
    done={() => `Turned off tiered storage for ${name}.`}>
    <Notice tone='warning'>
      This deletes all messages that are no longer on the brokers' disks. It cannot be undone. To keep them and only
      stop the uploads, set <code>remote.log.copy.disable</code>.
    </Notice>
    <Facts
      facts={{
        Archived: bytes(archive?.archivedBytes),
        'On disk': bytes(localBytes),
        'Read by': groups.map(({ group }) => group).join(', ') || 'No group'
      }} />
  </Action>
}
