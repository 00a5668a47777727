/** Installs a program into .peers once, however many processes ask for it at the same time. */
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { lockFile } from '../../../src/storage/disk/file-lock.ts'
import { peersRoot } from '../folders.ts'

/** The limit of one download or build, on a machine that does much else. */
export const installMsMax = 1_200_000
const lockRetryMs = 1000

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
  await exclusively(name, async () => {
    if (existsSync(mark)) return
    rmSync(folder, { recursive: true, force: true })
    mkdirSync(folder, { recursive: true })
    await install(folder)
    writeFileSync(mark, '')
  })
  return folder
}

export const textOf = (path: string): string => readFileSync(path, 'utf8')

/** Runs `work` while it holds the lock .peers/NAME.lock, which is also released if the process is killed. */
export async function exclusively (name: string, work: () => Promise<unknown>): Promise<unknown> {
  const path = join(peersRoot, `${name}.lock`)
  mkdirSync(dirname(path), { recursive: true })
  for (const end = performance.now() + 2 * installMsMax; performance.now() < end; await sleep(lockRetryMs)) {
    const lock = lockFile(path)
    if (typeof lock === 'function') return await work().finally(lock)
    if (lock !== 'taken') throw lock
  }
  throw new Error(`another installation has held ${path} for too long`)
}
