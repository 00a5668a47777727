/** The table of the settings of a broker, topic or group, with the source of each value. */
import type { VNode } from 'preact'
import type { Setting } from '../../api/schemas/common.ts'
import { useShown } from '../state/shown.ts'
import type { Call } from '../text/command.ts'
import { bytes, duration, unknown } from '../text/format.ts'
import { Opener } from './action.tsx'
import { Badge, Card, Empty } from './basics.tsx'
import { Input } from './fields.tsx'
import { actionsColumn, Filter, Table } from './table.tsx'

/** `dialogOf` returns the dialog that edits a setting. Without it, the settings are read-only. */
export function Settings (
  { settings, dialogOf }: { settings: readonly Setting[], dialogOf?: (setting: Setting) => VNode }
): VNode {
  return <Card title='Settings' actions={<Filter label='Filter settings' />}>
    <Table<Setting>
      label='Settings'
      rows={settings.toSorted((a, b) => Number(a.source === 'default') - Number(b.source === 'default'))}
      keyOf={setting => setting.name}
      textOf={setting => `${setting.name} ${setting.description}`}
      empty={<Empty icon='lock' title='No settings to show'>Reading them needs the right DescribeConfigs.</Empty>}
      columns={[
        {
          title: 'Name',
          width: 290,
          wraps: true,
          value: setting => setting.name,
          cell: ({ name }) => <code title={name}>{name}</code>
        },
        { title: 'Value', width: 180, wraps: true, cell: readable },
        {
          title: 'Source',
          width: 150,
          isMinor: true,
          value: setting => setting.source,
          cell: ({ source }) =>
            <span title={source}>
              <Badge tone={source === 'default' ? undefined : 'info'}>{source}</Badge>
            </span>
        },
        {
          title: 'Description',
          isMinor: true,
          cell: ({ description }) => <span class='muted' title={description}>{description}</span>
        },
        dialogOf !== undefined &&
        actionsColumn(84, setting => <Opener label={`Edit ${setting.name}`} dialog={dialogOf(setting)}>Edit</Opener>)
      ]} />
  </Card>
}

export const useShownSetting = (opened: Setting, call: Call<{ readonly settings: readonly Setting[] }>) =>
  useShown(opened, call, ({ settings }) => settings.find(({ name }) => name === opened.name))

/** A small number without a unit is refused, whatever unit the description names. */
const unitHint = (name: string): string =>
  name.endsWith('.ms')
    ? 'Write a unit, such as 500ms, 30s or 7d. '
    : name.endsWith('.bytes')
    ? 'Write a unit, such as 10MB. '
    : ''

/** The form of a dialog that changes a setting. */
export function SettingField ({ setting }: { setting: Setting }): VNode {
  return <>
    <p>{setting.description}</p>
    <Input
      name='value'
      label='Value'
      initial={setting.value ?? ''}
      placeholder={setting.default ?? ''}
      hint={`${unitHint(setting.name)}An empty value restores the default.`} />
  </>
}

export function readable ({ name, value }: Setting): string {
  if (value === null || !/^[1-9]\d{3,14}$/.test(value)) return value ?? unknown
  return name.endsWith('.ms') ? duration(Number(value)) : name.endsWith('.bytes') ? bytes(Number(value)) : value
}
