/**
 * The sequences of events that could let two brokers into one folder. Holders with different identities do not see each
 * other's abstract socket, like brokers in two containers.
 */
import { execFileSync, fork } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { type FolderLock, lockFolder } from '../../../src/storage/disk/folder-lock.ts'

const inUse = /is in use by another broker/
const long = 'x'.repeat(120)
// The path of t.testdir() may itself be too long for a socket.
const root = fs.mkdtempSync(join(tmpdir(), 'ringmq-lock-'))
t.teardown(() => fs.rmSync(root, { recursive: true }))

function newFolder (name = 'data'): string {
  const folder = fs.mkdtempSync(join(root, name))
  fs.mkdirSync(join(folder, 'meta'))
  return folder
}

function linkTo (folder: string): string {
  const link = join(root, randomUUID())
  fs.symlinkSync(folder, link)
  return link
}

async function startHolder (t: Test, rules: string, ...flags: string[]) {
  const child = fork(join(import.meta.dirname, 'lock-holder.ts'), {
    execArgv: ['-r', join(import.meta.dirname, 'other-systems.cjs'), ...flags],
    env: { ...process.env, IMITATE: rules }
  })
  const exited = once(child, 'exit')
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL')
    await exited
  }
  t.teardown(kill)
  await once(child, 'message')
  const lock = async (folder: string, identity: string = randomUUID()): Promise<string> => {
    child.send([folder, identity])
    return (await once(child, 'message'))[0]
  }
  return { lock, kill }
}

for (const rules of ['linux', 'no-sockets', 'darwin', 'win32']) {
  t.test(`${rules}: a locked folder is reached by a link or copied, and two replace a killed holder`, async t => {
    const [first, ...others] = await Promise.all([startHolder(t, rules), startHolder(t, rules), startHolder(t, rules)])
    const folders = [newFolder(), newFolder(long)]
    for (const folder of folders) {
      t.equal(await first.lock(folder), 'locked')
      t.match(await first.lock(folder), inUse, 'in the same process')
      t.match(await others[0].lock(linkTo(folder)), inUse, 'through a link')
      execFileSync('cp', ['-a', folder, `${folder}-copy`])
      t.equal(await others[0].lock(`${folder}-copy`), 'locked', 'a copy is another folder')
    }
    await first.kill()
    for (const folder of folders) {
      t.match((await Promise.all(others.map(({ lock }) => lock(folder)))).sort(), [inUse, 'locked'])
    }
  })
}

t.test('a released broker and this one exclude each other, in either order', async t => {
  const file = join(root, 'released.mts')
  fs.writeFileSync(
    file,
    execFileSync('git', ['show', 'be458845:src/disk/folder-lock.ts'], { cwd: import.meta.dirname })
  )
  const lockReleased = async (folder: string, identity: string): Promise<FolderLock> =>
    await (await import(file)).lockFolder(folder, identity, fs.promises.rm)
  const [linux, noSockets] = await Promise.all([startHolder(t, 'linux'), startHolder(t, 'no-sockets')])
  for (const [holder, name] of [[linux, 'data'], [linux, long], [noSockets, long]] as const) {
    const folder = newFolder(name)
    // Without socket files, a released broker runs only with a long path, and is seen only in its own container.
    const [path, identity] = holder === noSockets ? [folder, folder] : [linkTo(folder), randomUUID()]
    const released = await lockReleased(path, identity)
    t.match(await holder.lock(folder, folder), inUse)
    await released.release()
    t.equal(await holder.lock(folder, folder), 'locked')
    await t.rejects(lockReleased(path, identity), inUse)
  }
})

t.test('a release frees every claim and removes the socket file', async t => {
  for (const folder of [newFolder(), newFolder(long)]) {
    for (let round = 0; round < 2; round++) await (await lockFolder(new RealDisk(), folder, folder)).release()
    t.same(fs.readdirSync(folder), ['meta'])
  }
})

t.test('a socket file is enough without a file lock, and a folder with neither is refused', async t => {
  const [linux, noSockets] = await Promise.all(
    ['linux', 'no-sockets'].map(rules => startHolder(t, rules, '--no-experimental-sqlite'))
  )
  const folder = newFolder()
  t.match(await noSockets!.lock(folder), /cannot be used: neither a file lock \(.*SQLite\) nor a socket file \(EPERM\)/)
  t.equal(await linux!.lock(folder), 'locked')
  t.match(await linux!.lock(folder), inUse)
})
