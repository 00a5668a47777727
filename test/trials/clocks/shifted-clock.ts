/** Shifts the date of a broker's process by the milliseconds in the file CLOCK_FILE. Load it with `--import`. */
import { readFileSync } from 'node:fs'

const realNow = Date.now
let [shiftMs, readAt] = [0, 0]

Date.now = () => {
  const ms = realNow()
  if (ms - readAt > 100) [shiftMs, readAt] = [Number(readFileSync(process.env.CLOCK_FILE!, 'utf8')), ms]
  return ms + shiftMs
}
