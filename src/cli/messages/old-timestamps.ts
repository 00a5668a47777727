/** Warns of produced messages whose timestamps are so old that retention may delete them at once. */
import { systemClock } from '../../base/clock.ts'
import type { Session } from '../client-session.ts'
import { printNote } from '../terminal/output.ts'
import { dayOf } from '../terminal/times.ts'

/** As milliseconds, this is in 1973. As seconds, it is beyond any likely date. */
const secondsMax = 1e11

export async function noteOldTimestamp (cluster: Session['cluster'], topic: string, oldestMs: number): Promise<void> {
  const ageMs = systemClock.wallMs() - oldestMs
  if (ageMs <= 0) return
  // The messages are stored, so the command must not fail, for example because the user may not read the settings.
  const settings = await cluster.effectiveSettings(topic, ['retention.ms', 'cleanup.policy', 'message.timestamp.type'])
    .catch(() => undefined)
  if (settings?.get('message.timestamp.type') === 'LogAppendTime') return
  const retentionMs = settings?.get('cleanup.policy')?.includes('delete') ? Number(settings.get('retention.ms')) : -1
  if (retentionMs >= 0 && ageMs > retentionMs) {
    printNote(
      `note: a timestamp of ${dayOf(oldestMs)} is beyond the retention.ms of topic ${topic}, ` +
        'so its message may be deleted at once'
    )
  }
  if (oldestMs > 0 && oldestMs < secondsMax) {
    printNote(`note: the timestamp ${oldestMs} means ${dayOf(oldestMs)}, because it counts milliseconds, not seconds`)
  }
}
