/**
 * `node keeper.ts FOLDER ARGUMENTS…` creates the folder and runs Node.js with the arguments. When its stdin closes, it
 * kills that process and removes the folder. The system closes stdin however the parent ends, so even SIGKILL leaves
 * nothing behind.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, rmSync } from 'node:fs'

const [folder, ...args] = process.argv.slice(2) as [string, ...string[]]
// The broker is killed, because an orderly stop would sync gigabytes that are about to be deleted.
const stop = (): boolean => broker.kill('SIGKILL')
process.on('SIGINT', stop).on('SIGTERM', stop).on('SIGHUP', stop)
process.stdin.on('close', stop).on('error', stop).resume()

mkdirSync(folder, { mode: 0o700 })
const broker = spawn(process.execPath, args, { stdio: ['ignore', 'inherit', 'inherit'], windowsHide: true })
await once(broker, 'exit').finally(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
process.exit()
