/** Lists the schedules of the whole cluster or of one topic or tube, and shows the details of a schedule. */
import type { VNode } from 'preact'
import type { Schedule } from '../../../api/schemas/schedules.ts'
import { Opener } from '../../components/action.tsx'
import { Badge, Card, Empty, Facts, Notice, Time } from '../../components/basics.tsx'
import { Drawer } from '../../components/dialog.tsx'
import { Loaded, Page } from '../../components/page.tsx'
import { Filter, linkColumn, LoadedTable, numberColumn } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api, link } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { useSearchedList } from '../../state/search.ts'
import { bytes, count, duration } from '../../text/format.ts'
import { LastRun, RunState } from './last-run.tsx'
import {
  ControlSchedule,
  CreateSchedule,
  DeleteSchedule,
  EditSchedule,
  readSchedule,
  type Target
} from './schedule-actions.tsx'
import { Content } from './schedule-content.tsx'
import { chosenOverlap, missedTexts, overlapTexts, Runs, timingText } from './timing.tsx'

/** A run is shown as late only after this long, because the browser's clock may differ from the brokers'. */
const lateMsMin = 15_000
/** If a schedule's message or job is larger than this, the page loads it once instead of polling it. */
const polledBytesMax = 2 ** 20

/** Returns a unique key for a schedule. Its name alone is unique only within one partition or tube. */
const keyOf = ({ topic, tube, partition, name }: Schedule): string =>
  `${topic ?? encodeURIComponent(tube!)}:${partition ?? ''}:${name}`

const awaitsLastRun = ({ overlap, lastRun }: Schedule): boolean => overlap === 'wait' && lastRun?.verdict === 'pending'

export function AllSchedules (): VNode {
  return <Page title='Schedules' about='A schedule sends a message or puts a job at recurring times.'>
    <Schedules />
  </Page>
}

export function Schedules ({ of }: { of?: Target }): VNode {
  const { query, hrefWith } = useAddress()
  const list = useSearchedList(
    of === undefined
      ? api('GET /schedules')
      : of.kind === 'topic'
      ? api('GET /topics/:topic/schedules', { topic: of.name })
      : api('GET /tubes/:tube/schedules', { tube: of.name })
  )
  const opened = list.data?.items.find(schedule => keyOf(schedule) === query.schedule)
  // Measure lateness from when the list was loaded, not from now, so that old data does not make a run look late.
  const lateMs = ({ isPaused, nextRuns: [next] }: Schedule): number =>
    isPaused ? 0 : list.loadedMs! - (next?.atMs ?? Infinity)
  return <Card>
    <div class='toolbar'>
      <Filter label='Filter schedules' />
      <Opener kind={of ? undefined : 'primary'} icon='plus' dialog={<CreateSchedule target={of} />}>
        Create schedule
      </Opener>
    </div>
    <LoadedTable<Schedule>
      label='Schedules'
      from={list}
      keyOf={keyOf}
      textOf={({ name, topic, tube }) => `${name} ${topic ?? tube}`}
      sort='Schedule'
      empty={
        <Empty icon='calendar' title='No schedules yet'>
          The brokers can repeat a message or a job, such as a report at 9:00 on every weekday. Choose “Create
          schedule”.
        </Empty>
      }
      columns={[
        linkColumn('Schedule', row => row.name, row => hrefWith({ schedule: keyOf(row) }), { wraps: true }),
        of === undefined && {
          title: 'Sends to',
          wraps: true,
          isMinor: true,
          value: row => row.topic ?? row.tube,
          cell: row => <TargetLink schedule={row} />
        },
        { title: 'Timing', wraps: true, isMinor: true, cell: timingText },
        {
          title: 'Next run',
          width: 148,
          wraps: true,
          value: row => row.nextRuns[0]?.atMs,
          cell: row =>
            row.suspension !== null
              ? <Badge tone='bad'>suspended</Badge>
              : row.isPaused
              ? <Badge tone='warning'>paused</Badge>
              : lateMs(row) < lateMsMin
              ? row.nextRuns[0]?.localTime
              : awaitsLastRun(row)
              ? <Badge tone='warning'>after the last run</Badge>
              : <Badge tone='bad'>{duration(lateMs(row))} late</Badge>
        },
        {
          title: 'Last run',
          width: 190,
          wraps: true,
          value: row => row.lastRun?.atMs,
          cell: ({ lastRun }) =>
            <>
              {lastRun && <RunState run={lastRun} />} <Time ms={lastRun?.atMs} />
            </>
        },
        numberColumn('Dropped', row => row.droppedTicks, { width: 100, isMinor: true })
      ]} />
    {opened && <ScheduleDrawer schedule={opened} isLate={lateMs(opened) >= lateMsMin && !awaitsLastRun(opened)} />}
  </Card>
}

function TargetLink ({ schedule: { topic, tube } }: { schedule: Schedule }): VNode {
  return <>
    <Badge>{topic === null ? 'tube' : 'topic'}</Badge>{' '}
    <a href={topic === null ? link('jobs', tube!) : link('topics', topic)}>{topic ?? tube}</a>
  </>
}

function ScheduleDrawer ({ schedule, isLate }: { schedule: Schedule, isLate: boolean }): VNode {
  const { name, partition, tube, isPaused, owner, suspension } = schedule
  const stored = usePolled(readSchedule(schedule), { isBackground: true, isConstant: schedule.bytes > polledBytesMax })
  const opened = stored.data ?? schedule
  const buttons = (stored.data ?? stored.problem) && <>
    {stored.data && <Opener dialog={<EditSchedule opened={stored.data} />}>Edit</Opener>}
    <Opener dialog={<ControlSchedule opened={opened} action='trigger' />}>Run now</Opener>
    <Opener dialog={<ControlSchedule opened={opened} action={isPaused ? 'resume' : 'pause'} />}>
      {isPaused ? 'Resume' : 'Pause'}
    </Opener>
    <Opener kind='danger' dialog={<DeleteSchedule opened={opened} />}>Delete</Opener>
  </>
  return <Drawer title={`Schedule ${name}`} parameter='schedule' footer={buttons}>
    {suspension !== null && <Notice tone='bad' title='The schedule is suspended.'>
      It does not run, because {suspension}. Restore the owner's rights, or edit the schedule to become its owner.
    </Notice>}
    {isLate && suspension === null && <Notice tone='bad' title='The next run is overdue.'>
      A schedule waits while the disk or the queue is full or its owner is over its quota, and after an outage for its
      last run. See the <a href={link('alerts')}>alerts</a>.
    </Notice>}
    <Facts
      facts={{
        'Sends to': <TargetLink schedule={schedule} />,
        Partition: partition,
        Owner: owner,
        Timing: timingText(schedule),
        Size: bytes(schedule.bytes),
        'Catch-up window': duration(schedule.windowMs),
        'Older runs': missedTexts[schedule.missed],
        'If the last job is unfinished': tube !== null && overlapTexts[chosenOverlap(schedule)],
        'Dropped runs': count(schedule.droppedTicks)
      }} />
    <div class='part'>
      <h3>Last run</h3>
      <LastRun schedule={schedule} />
    </div>
    <div class='part'>
      <h3>{isPaused ? 'Next runs if it is resumed' : 'Next runs'}</h3>
      <Runs ticks={schedule.nextRuns} />
    </div>
    <Loaded from={stored}>{data => <Content schedule={data} />}</Loaded>
  </Drawer>
}
