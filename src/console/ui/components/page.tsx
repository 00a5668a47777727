/** The parts that all screens share: heading, tabs, curl commands, loading and error states. */
import type { ComponentChildren, VNode } from 'preact'
import { useContext, useEffect } from 'preact/hooks'
import type { Finding, Gap } from '../../api/schemas/common.ts'
import { MeContext } from '../state/me.ts'
import { type Polled, polls } from '../state/polling.ts'
import type { Problem } from '../state/request.ts'
import { urlOf } from '../text/command.ts'
import { plural, sentence } from '../text/format.ts'
import { visible } from '../text/visible.ts'
import { Button, Empty, HasGaps, Notice, type Parent } from './basics.tsx'
import { Command } from './code.tsx'
import { Dialog, openDialog } from './dialog.tsx'
import { Freshness, Outage } from './freshness.tsx'
import { root } from '../text/root.ts'

interface PageProps extends Parent {
  readonly title: string
  readonly about?: string
  readonly parent?: { readonly title: string, readonly href: string }
  readonly badges?: ComponentChildren
  readonly actions?: ComponentChildren
}

export function Page ({ title, about, parent, badges, actions, children }: PageProps): VNode {
  useEffect(() => {
    document.title = `${visible(title)} · RingMQ`
  }, [title])
  return <>
    <div class='heading'>
      <div>
        {parent && <a class='parent' href={parent.href}>{parent.title}</a>}
        <div class='title'>
          <h1>{title}</h1>
          {badges}
        </div>
        {about && <p class='muted'>{about}</p>}
      </div>
      <div class='actions'>
        <Freshness />
        <Button icon='terminal' label='Show this view as curl commands' onClick={showCommands}>curl</Button>
        {actions}
      </div>
    </div>
    <Outage />
    {children}
  </>
}

export function Tabs (
  { tabs, current, hrefOf }: {
    tabs: Readonly<Record<string, string>>
    current: string
    hrefOf: (tab: string) => string
  }
): VNode {
  return <nav class='tabs' aria-label='Sections'>
    {Object.entries(tabs).map(([tab, title]) =>
      <a key={tab} href={hrefOf(tab)} aria-current={tab === current ? 'page' : undefined}>{title}</a>
    )}
  </nav>
}

/** Renders polled data once it has loaded. If a refresh fails, the old data stays visible without its colours. */
export function Loaded<Data> (
  { from, children }: { from: Polled<Data>, children: (data: Data) => ComponentChildren }
): VNode {
  const me = useContext(MeContext)
  if (from.data !== undefined) {
    const { incomplete = [], items } = from.data as { incomplete?: readonly Gap[], items?: readonly unknown[] }
    const isEmpty = items?.length === 0
    if (isEmpty && incomplete.some(({ code }) => code === 'NOT_ALLOWED')) {
      return <Empty icon='lock' title='You may not see this' isCertain>
        {incomplete.map(({ detail }) => sentence(detail)).join(' ')}
      </Empty>
    }
    // Without security there is nothing to miss. Outside a list, a missing right hides a part that says so itself.
    const hasGaps = incomplete.some(({ code }) => code !== 'SECURITY_DISABLED' && (items || code !== 'NOT_ALLOWED'))
    return <div class={`loaded ${from.problem ? 'stale' : ''}`}>
      <Gaps gaps={incomplete} />
      <HasGaps.Provider value={hasGaps}>{children(from.data)}</HasGaps.Provider>
      {isEmpty && me?.isRestricted && <p class='muted'>You see only what your ACLs allow.</p>}
    </div>
  }
  if (from.problem?.status === 403) {
    return <Empty icon='lock' title='You may not see this' isCertain>{sentence(from.problem.message)}</Empty>
  }
  if (from.problem?.status === 404) {
    return <Empty icon='search' title='Not found' isCertain>{sentence(from.problem.message)}</Empty>
  }
  if (from.problem !== undefined) return <Failure problem={from.problem} />
  return <div class='loading' role='progressbar' aria-label='Loading'>
    <span />
    <span />
    <span />
  </div>
}

const openGapsMax = 6

/** Says what a response lacks, so that a partial list is never taken for the whole. */
export function Gaps ({ gaps = [] }: { gaps: readonly Gap[] | undefined }): VNode | null {
  const details = [...new Set(gaps.map(gap => sentence(gap.detail)))]
  const more = details.slice(openGapsMax)
  if (details.length === 0) return null
  return <Notice tone='warning' title='Incomplete.'>
    {details.slice(0, openGapsMax).join(' ')}
    {more.length > 0 && <details>
      <summary>{plural(more.length, 'more gap')}</summary>
      {more.join(' ')}
    </details>}
  </Notice>
}

/** Shows the causes that the broker has found for a lag or a failure. */
export function Findings ({ title, findings }: { title: string, findings: readonly Finding[] }): VNode | null {
  if (findings.length === 0) return null
  const lines = findings.map(({ detail }, index) => <p key={index}>{sentence(detail)}</p>)
  // A limit that holds jobs back works as configured.
  return findings.every(({ code }) => code === 'limited')
    ? <Notice tone='info'>{lines}</Notice>
    : <Notice tone='warning' title={title}>{lines}</Notice>
}

export function Failure ({ problem }: { problem: Problem }): VNode {
  return <Notice tone='bad' title={problem.status === 403 ? 'Refused.' : 'Failed.'}>{sentence(problem.message)}</Notice>
}

function showCommands (): void {
  const calls = polls.value.filter(poll => !poll.options.isBackground).map(poll => poll.call)
  openDialog(
    <Dialog title='This view as commands' kind='wide'>
      <div class='body'>
        <p class='muted'>
          The console uses only the HTTP API, which the <a href={`${root}/api/v1/openapi.json`}>OpenAPI document</a>
          {' '}
          describes. With your own certificate authority, add <code>--cacert</code> and its file.
        </p>
        {[...new Map(calls.map(call => [urlOf(call), call]))].map(([url, call]) => <Command key={url} call={call} />)}
      </div>
    </Dialog>
  )
}
