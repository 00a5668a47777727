/** Firing and past alerts, silences, rules and webhooks. */
import type { VNode } from 'preact'
import type { Alert, AlertRule, Silence, Webhook } from '../../api/schemas/monitoring.ts'
import { Action, onCluster, Opener } from '../components/action.tsx'
import { Badge, Card, Empty, Time } from '../components/basics.tsx'
import { Input, Row, Select } from '../components/fields.tsx'
import { Icon } from '../components/icon.tsx'
import { Loaded, Page, Tabs } from '../components/page.tsx'
import { actionsColumn, numberColumn, Table, timeColumn } from '../components/table.tsx'
import { api, type Body, link } from '../state/api.ts'
import { usePolled } from '../state/polling.ts'
import { queryString } from '../text/command.ts'
import { dateTime, duration, plural, sentence } from '../text/format.ts'

const tabs = { firing: 'Firing', past: 'Past', silences: 'Silences', rules: 'Rules', webhooks: 'Webhooks' }
const toneOf = ({ severity }: { severity: string }) => severity === 'critical' ? 'bad' : 'warning'

export function Alerts ({ tab = 'firing' }: { tab: string | undefined }): VNode {
  const alerts = usePolled(api('GET /alerts'))
  const rules = alerts.data?.rules
  return <Page
    title='Alerts'
    actions={rules &&
      <Opener icon='plus' dialog={<CreateSilence rules={rules.map(rule => rule.name)} />}>Create silence</Opener>}>
    <Tabs tabs={tabs} current={tab} hrefOf={tab => link('alerts', tab)} />
    <Loaded from={alerts}>
      {({ firing, past, silences, rules, webhooks }) =>
        <Card>
          {tab === 'firing' && (firing.length > 0
            ? <AlertList alerts={distinct(firing)} />
            : <Empty icon='good' title='No alert is firing'>
              The brokers keep checking <a href={link('alerts', 'rules')}>{plural(rules.length, 'rule')}</a>.
            </Empty>)}
          {tab === 'past' && <Past alerts={past} />}
          {tab === 'silences' && <Silences silences={silences} />}
          {tab === 'rules' && <Rules rules={rules} />}
          {tab === 'webhooks' && <Webhooks webhooks={webhooks} />}
        </Card>}
    </Loaded>
  </Page>
}

/** Removes duplicate alerts. Brokers that each host a part of a topic or tube can all report the same alert. */
export function distinct (alerts: readonly Alert[]): Alert[] {
  return [...Map.groupBy(alerts, alert => `${alert.rule} ${alert.subject} ${alert.summary}`).values()].map(([first]) =>
    first!
  )
}

export function AlertList ({ alerts }: { alerts: readonly Alert[] }): VNode {
  return <ul class='items' aria-label='Firing alerts'>
    {alerts.map(alert =>
      <li key={alert.fingerprint}>
        <span class={`sign ${toneOf(alert)}`} role='img' aria-label={alert.severity}>
          <Icon name={toneOf(alert)} />
        </span>
        <div class='text'>
          <strong>{sentence(alert.summary)}</strong>
          <p class='muted'>
            {alert.rule}, began <Time ms={alert.startsAtMs} />. {alert.remedy}
          </p>
        </div>
        <span class='row-actions'>
          <a class='button' href={hrefOf(alert)} aria-label={`Inspect ${alert.rule} ${alert.subject}`}>Inspect</a>
          {alert.silencedBy === null
            ? <Opener
              label={`Silence ${alert.rule} ${alert.subject}`}
              dialog={<CreateSilence rules={[alert.rule]} alert={alert} />}>
              Silence
            </Opener>
            : <a class='button' href={link('alerts', 'silences')}>Silenced</a>}
        </span>
      </li>
    )}
  </ul>
}

/** Returns the screen that shows the cause of an alert. */
function hrefOf ({ rule, resource, subject }: Alert): string {
  if (/DeadLetter/.test(rule)) return link('dead-letters')
  if (/Transaction|Doubt/.test(rule)) return link('transactions')
  if (/^Deliveries/.test(rule)) return link('delayed')
  if (/Login/.test(rule)) return link('access', 'audit')
  // The subject of a quota for names is its name and its limit, such as `shop-* jobs`.
  if (resource === 'limit' && subject.includes(' ')) {
    return link('access', 'prefix-quotas') + queryString({ filter: subject.slice(0, subject.lastIndexOf(' ')) })
  }
  if (resource === 'topic') return link('topics', subject, 'partitions')
  if (resource === 'group') return link('groups', subject)
  return resource === 'tube' ? link('jobs', subject) : link('brokers')
}

function Past ({ alerts }: { alerts: readonly Alert[] }): VNode {
  return <Table<Alert>
    label='Past alerts'
    rows={alerts}
    keyOf={alert => `${alert.fingerprint} ${alert.startsAtMs}`}
    empty={<Empty icon='bell' title='No past alerts'>An alert moves here when its condition ends.</Empty>}
    columns={[
      {
        title: 'Rule',
        width: 210,
        value: alert => alert.rule,
        cell: alert => <Badge tone={toneOf(alert)}>{alert.rule}</Badge>
      },
      { title: 'Summary', value: alert => alert.summary },
      {
        title: 'Began',
        width: 170,
        isMinor: true,
        value: alert => alert.startsAtMs,
        cell: alert => dateTime(alert.startsAtMs)
      },
      numberColumn('Lasted', alert => alert.endsAtMs! - alert.startsAtMs, {
        width: 124,
        format: duration,
        isMinor: true
      })
    ]} />
}

const matchesText = ({ firing }: Silence): string =>
  firing === null ? 'an unknown number of alerts' : firing === 0 ? 'no firing alert' : plural(firing, 'firing alert')

function Silences ({ silences }: { silences: readonly Silence[] }): VNode {
  const end = ({ id, rule }: Silence): VNode =>
    <Action
      title='End the silence'
      submit='End silence'
      needs={onCluster('Alter')}
      call={() => api('DELETE /alerts/silences/:id', { id })}
      done={() => 'The silence has ended.'}>
      <p>Webhooks get the alerts of {rule || 'all rules'} again.</p>
    </Action>
  return <Table<Silence>
    label='Silences'
    rows={silences}
    keyOf={silence => silence.id}
    empty={
      <Empty icon='bell' title='No silences'>
        Create one before planned work. It keeps alerts from webhooks, and the console still shows them.
      </Empty>
    }
    columns={[
      { title: 'Rule', value: silence => silence.rule || 'All rules' },
      { title: 'Subject', isMinor: true, value: silence => silence.subject || 'All' },
      { title: 'Matches', value: matchesText },
      { title: 'Comment', isMinor: true, value: silence => silence.comment },
      { title: 'Author', isMinor: true, value: silence => silence.author },
      timeColumn('Ends', silence => silence.endsAtMs, { width: 140 }),
      actionsColumn(80, silence => <Opener label={`End silence ${silence.id}`} dialog={end(silence)}>End</Opener>)
    ]} />
}

function Rules ({ rules }: { rules: readonly AlertRule[] }): VNode {
  return <ul class='items' aria-label='Rules'>
    {rules.map(rule =>
      <li key={rule.name}>
        <div class='text'>
          <strong>{rule.name}</strong>
          <p>{sentence(rule.condition)}</p>
          <p class='muted'>{rule.remedy}</p>
        </div>
        {rule.forMs > 0 && <Badge>after {duration(rule.forMs)}</Badge>}
        {rule.isEnabled ? <Badge tone={toneOf(rule)}>{rule.severity}</Badge> : <Badge>disabled</Badge>}
      </li>
    )}
  </ul>
}

function Webhooks ({ webhooks }: { webhooks: readonly Webhook[] }): VNode {
  const test = (name: string): VNode =>
    <Action
      title={`Test ${name}`}
      submit='Send test alert'
      needs={onCluster('Alter')}
      call={() => api('POST /alerts/test', { body: { name } })}
      done={({ webhooks, incomplete }) => {
        const error = webhooks.find(webhook => webhook.error !== null)?.error ?? incomplete[0]?.detail
        if (error !== undefined) throw new Error(error)
        return 'The receiver accepted the test alert.'
      }}>
      <p>Each broker that has this webhook sends a test alert to it.</p>
    </Action>
  return <Table<Webhook>
    label='Webhooks'
    rows={webhooks}
    keyOf={webhook => `${webhook.broker} ${webhook.name}`}
    empty={
      <Empty icon='bell' title='No webhooks'>
        To get alerts in Slack or another receiver, set <code>alerts.webhooks</code>{' '}
        in each broker's configuration file. The console cannot add one, because that would let its users make brokers
        call any address.
      </Empty>
    }
    columns={[
      { title: 'Name', width: 150, value: webhook => webhook.name },
      { title: 'Broker', width: 150, isMinor: true, value: webhook => webhook.broker },
      { title: 'Format', width: 120, isMinor: true, value: webhook => webhook.format },
      {
        title: 'Last request',
        cell: ({ error, lastSuccessMs }) =>
          error !== null
            ? <span class='toned bad' title={error}>{error}</span>
            : lastSuccessMs === null
            ? 'None yet'
            : <>
              Succeeded <Time ms={lastSuccessMs} />
            </>
      },
      numberColumn('Waiting', webhook => webhook.waiting, { width: 84, isMinor: true }),
      actionsColumn(80, ({ name }) => <Opener label={`Test ${name}`} dialog={test(name)}>Test</Opener>)
    ]} />
}

function CreateSilence ({ rules, alert }: { rules: readonly string[], alert?: Alert }): VNode {
  return <Action
    title='Create a silence'
    submit='Silence'
    needs={onCluster('Alter')}
    call={values => api('POST /alerts/silences', { body: values as Body<'POST /alerts/silences'> })}
    done={silence => `Silenced until ${dateTime(silence.endsAtMs)}. It matches ${matchesText(silence)}.`}>
    <Row>
      <Select name='rule' label='Rule' initial={alert?.rule} options={[['', 'All rules'], ...rules]} />
      <Input
        name='subject'
        label='Subject'
        initial={alert?.subject}
        placeholder='All'
        hint='The whole name of a broker, topic, group or tube.' />
    </Row>
    <Input
      name='duration'
      label='Duration'
      initial='2h'
      required
      hint='Webhooks get no matching alert for this long.' />
    <Input name='comment' label='Comment' />
  </Action>
}
