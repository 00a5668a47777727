/** Moves the times of results and schedules in the release's dumps. */
import { hourMs } from '../../jobs/features/kit.ts'
import { shiftScores } from '../kit/databases.ts'

/** The stored position of an hourly schedule must stay on one of its ticks. */
const wholeHours = (shiftMs: number): number => hourMs * Math.floor(shiftMs / hourMs)

const add = (ms: number, ...columns: string[]): string => columns.map(name => `${name} = ${name} + ${ms}`).join()

export const shiftMySQL = (shiftMs: number): string => `
  UPDATE ringmq_results SET ${add(shiftMs, 'kept_until_ms', 'expires_ms', 'released_ms')};
  UPDATE ringmq_schedules SET ${add(wholeHours(shiftMs), 'due_ms', 'since_ms')};`

export function shiftRedis (key: string, words: string[], shiftMs: number): string[] {
  if (/:(blocked|pinned|finished|aged)$/.test(key)) return shiftScores(words, shiftMs)
  if (/:(due|since)$/.test(key)) return shiftScores(words, wholeHours(shiftMs))
  const times = /(?<="(?:dueMs|sinceMs)":)-?\d+/g
  return words.map(word => word.replace(times, time => String(Number(time) + wholeHours(shiftMs))))
}
