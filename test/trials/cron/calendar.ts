/**
 * An independent calculation of cron ticks. It shares no code with the broker: it reads the local clock at every
 * quarter of an hour, and each expression has a hand-written test of that reading.
 */
const stepMs = 15 * 60_000

interface Reading {
  readonly month: number
  readonly day: number
  readonly weekday: number
  readonly hour: number
  readonly minute: number
  readonly daysInMonth: number
}

export interface Expression {
  readonly cron: string
  /** A fixed time runs once if the clocks repeat it, and at the end of the gap if they skip it. */
  readonly isFixed: boolean
  readonly matches: (reading: Reading) => boolean
}

const at = (hour: number, minute: number) => (reading: Reading) => reading.hour === hour && reading.minute === minute
const fixed = (cron: string, matches: Expression['matches']): Expression => ({ cron, isFixed: true, matches })
const wild = (cron: string, matches: Expression['matches']): Expression => ({ cron, isFixed: false, matches })

export const expressions: readonly Expression[] = [
  fixed('@daily', at(0, 0)),
  fixed('30 1 * * *', at(1, 30)),
  fixed('15 2 * * *', at(2, 15)),
  fixed('30 2,14 * * *', r => at(2, 30)(r) || at(14, 30)(r)),
  fixed('0 30 23 * * ?', at(23, 30)),
  fixed('0 9 * * mon-fri', r => at(9, 0)(r) && r.weekday >= 1 && r.weekday <= 5),
  fixed('0,45 0-3 * * 7', r => r.weekday === 0 && r.hour <= 3 && (r.minute === 0 || r.minute === 45)),
  fixed('0 12 13 * FRI', r => at(12, 0)(r) && (r.day === 13 || r.weekday === 5)),
  fixed('45 23 L * *', r => at(23, 45)(r) && r.day === r.daysInMonth),
  fixed('0 3 * MAR,OCT SUN#L', r => at(3, 0)(r) && r.month % 7 === 3 && r.weekday === 0 && r.day > 24),
  wild('0/15 0-3,23 * * SAT,SUN', r => r.weekday % 6 === 0 && (r.hour <= 3 || r.hour === 23)),
  wild('0 */2 * * 0', r => r.weekday === 0 && r.hour % 2 === 0 && r.minute === 0),
  wild('30 * * * *', r => r.minute === 30)
]

function readingOf (localMs: number): Reading {
  const date = new Date(localMs)
  return {
    month: date.getUTCMonth() + 1,
    day: date.getUTCDate(),
    weekday: date.getUTCDay(),
    hour: date.getUTCHours(),
    minute: date.getUTCMinutes(),
    daysInMonth: new Date(Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + 1, 0)).getUTCDate()
  }
}

/** Returns each expression's ticks after `startMs`, a quarter of an hour, up to `endMs` (inclusive). */
export function expectedTicks (timeZone: string, startMs: number, endMs: number): Map<Expression, number[]> {
  const clock = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' })
  const localAt = (ms: number): number => Date.parse(`${clock.format(ms).replace(' ', 'T')}Z`)
  const ticks = new Map(expressions.map(expression => [expression, [] as number[]]))
  let latestMs = localAt(startMs)
  for (let ms = startMs + stepMs; ms <= endMs; ms += stepMs) {
    const localMs = localAt(ms)
    const shown = readingOf(localMs)
    // The times that have passed for the first time: several after a gap, and none in a repeated hour.
    const passed: Reading[] = []
    while (latestMs < localMs) passed.push(readingOf(latestMs += stepMs))
    for (const [{ isFixed, matches }, own] of ticks) if (isFixed ? passed.some(matches) : matches(shown)) own.push(ms)
  }
  return ticks
}
