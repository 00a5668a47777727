/** The cluster-wide defaults of topics. */
import type { VNode } from 'preact'
import type { Setting } from '../../../api/schemas/common.ts'
import { Action, onCluster } from '../../components/action.tsx'
import { Loaded, Page } from '../../components/page.tsx'
import { SettingField, Settings, useShownSetting } from '../../components/settings.tsx'
import { api, link, seen } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { retentionPreview } from '../topics/losses.tsx'

export function TopicDefaults (): VNode {
  const defaults = usePolled(api('GET /cluster/defaults'))
  return <Page
    title='Defaults of topics'
    about="They apply to all topics without a value of their own, and outrank the brokers' configuration."
    parent={{ title: 'Brokers', href: link('brokers') }}>
    <Loaded from={defaults}>
      {({ settings }) => <Settings settings={settings} dialogOf={setting => <EditDefault setting={setting} />} />}
    </Loaded>
  </Page>
}

function EditDefault ({ setting: opened }: { setting: Setting }): VNode {
  const { name } = opened
  const [setting, reload] = useShownSetting(opened, api('GET /cluster/defaults'))
  return <Action
    title={`Change the default of ${name}`}
    submit='Save'
    needs={onCluster('AlterConfigs')}
    reload={reload}
    {...retentionPreview(name, ({ value }) => value ?? setting.default ?? '')}
    call={({ value }) =>
      api('PATCH /cluster/defaults', { query: seen({ [name]: setting.value }), body: { [name]: value ?? null } })}
    done={() => `Changed the default of ${name}.`}>
    <SettingField setting={setting} />
    <p>This applies at once to all topics without a value of their own, also to those that you may not see.</p>
  </Action>
}
