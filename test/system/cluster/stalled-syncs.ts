/** A preload that makes a broker's syncs and synced writes wait while the file named by STALL_FILE exists. */
import fs from 'node:fs'

type Operation = (...parameters: unknown[]) => void

const operations = fs as unknown as Record<string, Operation>
for (const name of ['write', 'writev', 'fsync', 'fdatasync']) {
  const original = operations[name]!
  const delayed: Operation = (...parameters) => {
    const isLogLine = parameters[0] === 1 || parameters[0] === 2
    if (!isLogLine && fs.existsSync(process.env.STALL_FILE!)) setTimeout(delayed, 100, ...parameters)
    else original(...parameters)
  }
  // The logger needs the symbol that `promisify` looks for.
  operations[name] = Object.setPrototypeOf(delayed, original)
}
