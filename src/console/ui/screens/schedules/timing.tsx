/** Shows when a schedule runs: a description in words, the form fields that edit the timing, and a list of runs. */
import type { VNode } from 'preact'
import type { Schedule } from '../../../api/schemas/schedules.ts'
import { Time } from '../../components/basics.tsx'
import { Input, Row, Select, type Values } from '../../components/fields.tsx'
import type { QueryFor } from '../../state/api.ts'
import { duration, typedDuration } from '../../text/format.ts'

export const missedTexts = { once: 'Run once', skip: 'Are dropped' }
export const overlapTexts = {
  '': 'Wait for it',
  wait: 'Wait, also through a pause',
  skip: 'Drop the run',
  allow: 'Put another job'
}

/** Returns the overlap policy with which a schedule was set, or the empty text if it has the default. */
export const chosenOverlap = ({ overlap, catchesUpAfterPause }: Schedule): keyof typeof overlapTexts =>
  overlap === 'wait' && !catchesUpAfterPause ? '' : overlap

export function timingText ({ cron, timeZone, everyMs, offsetMs }: Schedule): string {
  if (cron !== null) return `${cron} in ${timeZone}`
  return `every ${duration(everyMs)}${offsetMs ? `, offset ${duration(offsetMs)}` : ''}`
}

export function Runs ({ ticks }: { ticks: Schedule['nextRuns'] }): VNode {
  return <ol class='steps'>
    {ticks.map(({ atMs, localTime }) =>
      <li key={atMs}>
        {localTime}, <Time ms={atMs} />
      </li>
    )}
  </ol>
}

/** Converts the values of the {@link TimingFields} form into query parameters. */
export function timingIn ({ cron, timeZone, every, offset, window, missed }: Values): QueryFor<'GET /timetable'> {
  return { cron, timeZone, every, offset, window, missed: missed as Schedule['missed'] }
}

export function TimingFields ({ schedule, values }: { schedule?: Schedule, values: Values }): VNode {
  const stored = schedule?.everyMs ? 'every' : 'cron'
  const { repeat = stored } = values
  return <>
    <Row>
      <Select
        key={stored}
        name='repeat'
        label='Repeat'
        initial={stored}
        options={[['cron', 'By cron'], ['every', 'At an interval']]} />
      {repeat === 'cron' && <>
        <Input
          name='cron'
          label='Cron'
          initial={schedule?.cron ?? undefined}
          required
          placeholder='0 9 * * MON-FRI'
          hint='Minute, hour, day, month, weekday.' />
        <Input
          name='timeZone'
          label='Time zone'
          initial={schedule?.timeZone ?? undefined}
          placeholder='UTC'
          hint='Such as Europe/Berlin.' />
      </>}
      {repeat === 'every' && <>
        <Input
          name='every'
          label='Every'
          initial={typedDuration(schedule?.everyMs)}
          required
          hint='Such as 30s or 1h.' />
        <Input
          name='offset'
          label='Offset'
          initial={typedDuration(schedule?.offsetMs)}
          placeholder='None'
          hint='With 1h, 10m is ten past each hour.' />
      </>}
    </Row>
    <Row>
      <Input
        name='window'
        label='Catch-up window'
        initial={typedDuration(schedule?.windowMs)}
        placeholder='1m'
        hint='After an outage, a missed run is made up if it is less late than this.' />
      <Select
        key={schedule?.missed}
        name='missed'
        label='Older runs'
        initial={schedule?.missed}
        options={Object.entries(missedTexts)} />
    </Row>
  </>
}
