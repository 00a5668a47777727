/** The recent entries of the audit log. */
import type { VNode } from 'preact'
import type { AuditEntry } from '../../../api/schemas/clients.ts'
import { Badge, Card, Empty, Facts, Segments } from '../../components/basics.tsx'
import { Dialog, openDialog } from '../../components/dialog.tsx'
import { Loaded } from '../../components/page.tsx'
import { Filter, Table } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api } from '../../state/api.ts'
import { useSearchedList } from '../../state/search.ts'
import { dateTime } from '../../text/format.ts'

const events = { all: 'All', login: 'Logins', access: 'Refusals', change: 'Changes' }

export function Audit (): VNode {
  const { query, change } = useAddress()
  const event = (['login', 'access', 'change'] as const).find(event => event === query.event)
  const entries = useSearchedList(api('GET /audit', { query: { event, limit: 1000 } }))
  return <Card>
    <div class='toolbar'>
      <Filter label='Filter entries' />
      <Segments label='Events' options={events} value={event ?? 'all'} onChange={event => change({ event })} />
    </div>
    <Loaded from={entries}>
      {({ items, searched }) =>
        <>
          <p class='muted'>
            This covers {searched.map(coverageOf).join(', ') || 'no broker'}. Each broker's <code>audit.log</code>{' '}
            has its older entries.
          </p>
          <Table
            label='Audit log'
            // Entries have no id, so the key is the position from the oldest, which newer entries do not change.
            rows={items.map((entry, index) => ({ ...entry, key: items.length - index }))}
            keyOf={entry => entry.key}
            onOpen={entry => openDialog(<Entry entry={entry} />)}
            textOf={entry => `${entry.principal} ${entry.host} ${entry.outcome} ${describe(entry)}`}
            empty={
              <Empty icon='shield' title='No recent entries'>
                With security on, logins, refusals and changes appear here.
              </Empty>
            }
            columns={[
              { title: 'Time', width: 176, wraps: true, cell: entry => dateTime(entry.time) },
              {
                title: 'Outcome',
                width: 116,
                cell: ({ outcome, event }) =>
                  <Badge
                    tone={outcome === 'accepted' || outcome === 'done'
                      ? 'good'
                      : outcome === 'would-deny'
                      ? 'warning'
                      : 'bad'}>
                    {outcome ?? event}
                  </Badge>
              },
              { title: 'Principal', width: 160, isMinor: true, cell: entry => entry.principal },
              { title: 'From', width: 120, isMinor: true, cell: entry => entry.host },
              {
                title: 'Event',
                cell: entry =>
                  <button type='button' class='plain'>
                    <span class='wrapped'>{describe(entry)}</span>
                  </button>
              }
            ]} />
        </>}
    </Loaded>
  </Card>
}

/** A row cuts a long event, and on a phone it lacks some columns. */
function Entry ({ entry }: { entry: AuditEntry }): VNode {
  const { time, outcome, event, principal, host } = entry
  return <Dialog title='Audit entry'>
    <div class='body'>
      <Facts facts={{ Time: dateTime(time), Outcome: outcome ?? event, Principal: principal, From: host }} />
      <p>{describe(entry)}</p>
    </div>
  </Dialog>
}

const coverageOf = ({ broker, sinceMs }: { broker: number, sinceMs: number | null }): string =>
  `broker ${broker} since ${sinceMs === null ? 'an unknown time' : dateTime(sinceMs)}`

function describe ({ event, api, mechanism, operation, resource, detail, reason, acl, count = 1 }: AuditEntry): string {
  const subject = event === 'login' ? `Login${mechanism ? ` with ${mechanism}` : ''}` : api
  const parts = [
    subject,
    [operation, resource].filter(Boolean).join(' on '),
    detail,
    reason,
    acl,
    count > 1 && `${count} times`
  ]
  return parts.filter(Boolean).join(' · ')
}
