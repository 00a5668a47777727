/** The cluster-wide defaults of topics. */
import type { VNode } from 'preact'
import type { Setting } from '../../../api/schemas/common.ts'
import { Action, onCluster } from '../../components/action.tsx'
import { Notice } from '../../components/basics.tsx'
import { Loaded, Page } from '../../components/page.tsx'
import { SettingField, Settings } from '../../components/settings.tsx'
import { api, link } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'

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

function EditDefault ({ setting }: { setting: Setting }): VNode {
  return <Action
    title={`Change the default of ${setting.name}`}
    submit='Save'
    needs={onCluster('AlterConfigs')}
    call={({ value }) => api('PATCH /cluster/defaults', { body: { [setting.name]: value ?? null } })}
    done={() => `Changed the default of ${setting.name}.`}>
    <SettingField setting={setting} />
    {/^(retention|cleanup)\./.test(setting.name) &&
      <Notice tone='warning'>This also applies to existing topics, and can delete their messages at once.</Notice>}
  </Action>
}
