/** Installs a program into .peers once, however many processes ask for it at the same time. */
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { peersRoot } from '../harness.ts'

/** The limit of one download or build, on a machine that does much else. */
export const installMsMax = 1_200_000
const lockRetryMs = 200

/**
 * Returns the folder .peers/NAME. Unless it is complete, it is emptied first, and `install` fills it.
 * @param inputs  the versions, flags and source texts whose change requires a new installation
 */
export async function installOnce (
  name: string,
  inputs: readonly string[],
  install: (folder: string) => Promise<unknown>
): Promise<string> {
  const folder = join(peersRoot, name)
  const mark = join(folder, `complete-${hash('sha1', inputs.join('\0'))}`)
  if (existsSync(mark)) return folder
  await exclusively(folder, async () => {
    if (existsSync(mark)) return
    rmSync(folder, { recursive: true, force: true })
    mkdirSync(folder, { recursive: true })
    await install(folder)
    writeFileSync(mark, '')
  })
  return folder
}

export const textOf = (path: string): string => readFileSync(path, 'utf8')

/** Runs `work` while it holds a lock. The lock is an abstract socket, which Linux releases if the process is killed. */
export async function exclusively (name: string, work: () => Promise<unknown>): Promise<void> {
  const end = performance.now() + 2 * installMsMax
  const lock = createServer()
  while (!lock.listening) {
    try {
      await once(lock.listen(`\0ringmq-install-${hash('sha1', name)}`), 'listening')
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE' || performance.now() > end) throw error
      await sleep(lockRetryMs)
    }
  }
  await work().finally(() => lock.close())
}
