/** `jobs limit` shows or changes the limits of a tube. */
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import { JobClient, type TubeLimits } from '../../client/jobs/job-client.ts'
import { holdAsText, limitsAsText } from '../../client/jobs/tube-limits.ts'
import type { Session } from '../client-session.ts'
import { usageError } from '../failure.ts'
import { printJson, printLine } from '../terminal/output.ts'
import { parseSpan, reject } from '../terminal/times.ts'
import { checkTubes, type JobsFlags } from './job-arguments.ts'

const unlimited: TubeLimits = {
  concurrency: 0,
  keyConcurrency: 0,
  rate: 0,
  perMs: 0,
  burst: 0,
  attemptsMax: 0,
  isStrict: false
}
const allowedRates = {
  '--rate': 'jobs per period of up to a day, such as 100/1s or 1/10m; or 0 for no limit',
  '--key-rate': 'jobs per period of up to a day, such as 100/1m or 20/1h; or 0 for no limit'
}

export async function limitTube ({ cluster }: Session, flags: JobsFlags, name: string): Promise<void> {
  checkTubes([name])
  const changes = changesOf(flags)
  const client = new JobClient(cluster)
  let [tube] = await client.tubes(name)
  const isChange = flags.clear === true || Object.keys(changes).length > 0
  if (isChange) {
    // Without a burst, the rate is enforced strictly. Only --rate and --burst affect this; both set `changes.burst`.
    const named = { ...changes, ...changes.burst !== undefined && { isStrict: changes.burst === 0 } }
    const wanted = { ...unlimited, ...flags.clear !== true && tube?.limits, ...named }
    if (wanted.burst > 0 && wanted.rate === 0) throw usageError('--burst needs --rate')
    if (wanted.keyBurst && !wanted.keyRate) throw usageError('--key-burst needs --key-rate')
    // The leader keeps the other limits, which somebody may just have changed.
    await client.setLimits(name, { ...wanted, only: flags.clear === true ? [] : Object.keys(named) })
    tube = (await client.tubes(name))[0]
  }
  const limits = { ...unlimited, ...tube?.limits }
  if (flags.json === true) return printJson({ tube: name, ...limits })
  const text = limitsAsText(limits)
  printLine(text === '' ? `tube ${name} has no limits` : `tube ${name} is limited to: ${text}`)
  const hold = isChange || tube === undefined ? undefined : holdAsText(tube)
  if (hold !== undefined) printLine(`its ready jobs wait because ${hold}`)
}

const changesOf = (
  { concurrency, keyConcurrency, rate, burst, keyRate, keyBurst, attempts }: JobsFlags
): Partial<TubeLimits> => ({
  ...concurrency !== undefined && { concurrency: parseLimit('--concurrency', concurrency) },
  ...keyConcurrency !== undefined && { keyConcurrency: parseLimit('--key-concurrency', keyConcurrency) },
  // A new rate resets the burst, because the old burst was chosen for the old rate.
  ...rate !== undefined && { ...parseRate('--rate', rate), burst: 0 },
  ...burst !== undefined && { burst: parseLimit('--burst', burst) },
  ...keyRate !== undefined && { ...parseKeyRate(keyRate), keyBurst: 0 },
  ...keyBurst !== undefined && { keyBurst: parseLimit('--key-burst', keyBurst) },
  ...attempts !== undefined && { attemptsMax: parseLimit('--attempts', attempts, jobBounds.attemptsMax) }
})

function parseLimit (flag: string, text: string, max: number = jobBounds.limitMax): number {
  return /^\d{1,10}$/.test(text) && Number(text) <= max
    ? Number(text)
    : reject(flag, text, `a whole number up to ${max}, or 0 for no limit`)
}

function parseKeyRate (text: string): Pick<TubeLimits, 'keyRate' | 'keyPerMs'> {
  const { rate, perMs } = parseRate('--key-rate', text)
  return { keyRate: rate, keyPerMs: perMs }
}

function parseRate (flag: keyof typeof allowedRates, text: string): Pick<TubeLimits, 'rate' | 'perMs'> {
  if (text === '0') return { rate: 0, perMs: 0 }
  const [, count, period] = /^([1-9]\d*)\/(.+)$/.exec(text) ?? []
  const perMs = period === undefined ? 0 : parseSpan(flag, /^[a-z]+$/.test(period) ? `1${period}` : period)
  return perMs >= 1 && perMs <= jobBounds.ratePeriodMsMax
    ? { rate: parseLimit(flag, count!), perMs }
    : reject(flag, text, allowedRates[flag])
}
