/** Says whether what a screen shows is current and whole. It reads the state of all polls, so no screen can forget. */
import type { VNode } from 'preact'
import { isSelecting, type List, type Polled, polls, refreshAll, refreshMs } from '../state/polling.ts'
import { useStore } from '../state/store.ts'
import { dateTime, duration } from '../text/format.ts'
import { Button, Notice, type Tone } from './basics.tsx'

const isStale = ({ data, problem }: Polled<unknown>): boolean => data !== undefined && problem !== undefined
const hasFailed = ({ problem }: Polled<unknown>): boolean => problem !== undefined && problem.isOutage
const isPartial = ({ data, problem }: Polled<unknown>): boolean =>
  problem?.status === 403 || Boolean((data as List | undefined)?.incomplete?.length)

export function Freshness (): VNode {
  const [all, isHeld] = [useStore(polls), useStore(isSelecting)]
  const shown = all.filter(poll => !poll.options.isBackground)
  const onceMs = Math.min(
    ...shown.map(({ options, state }) => (options.isConstant && state.value.loadedMs) || Infinity)
  )
  const label = (tone: Tone, text: string, title: string): VNode =>
    <span class={`freshness ${tone}`} title={title}>{text}</span>
  if (all.some(poll => isStale(poll.state.value)) || shown.some(poll => hasFailed(poll.state.value))) {
    return label('bad', 'Stale', 'The last request has failed')
  }
  if (isHeld) return label('warning', 'Held while text is selected', 'Click anywhere to let the page refresh')
  if (shown.some(poll => isPartial(poll.state.value))) return label('warning', 'Partial', 'Some data is missing')
  if (onceMs < Infinity) {
    return label('info', `Results as of ${dateTime(onceMs).slice(-8)}`, 'Search again for newer ones')
  }
  return label('good', 'Live', `Refreshes every ${duration(refreshMs)}`)
}

/** Warns that the screen's data is old because a refresh failed. It ignores background polls and first loads. */
export function Outage (): VNode | null {
  const [stale] = useStore(polls).filter(poll => !poll.options.isBackground).map(poll => poll.state.value)
    .filter(isStale).sort((a, b) => a.loadedMs! - b.loadedMs!)
  if (stale === undefined) return null
  return <div class='outage'>
    <Notice
      tone='bad'
      title={`This is stale data from ${dateTime(stale.loadedMs)}.`}
      action={<Button onClick={refreshAll}>Retry</Button>}>
      {stale.problem!.message}
    </Notice>
  </div>
}
