// own process: it changes the modules that the process loads
/** The commands with a folder store that fills up, wears out, or is shared with other programs and clusters. */
import { spawnSync } from 'node:child_process'
import { existsSync, globSync, promises, utimesSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename, dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { exitCode } from '../../../src/cli/failure.ts'
import { Site } from '../salvage/kit.ts'

/** Makes a function of the file system fail for some paths, until the test ends. */
function failing (t: Test, name: 'rename' | 'open' | 'readdir', code: string, fails: (path: string) => boolean): void {
  const real = promises[name] as (...given: unknown[]) => Promise<unknown>
  const use = (replacement: typeof real): void => {
    Object.assign(promises, { [name]: replacement })
    syncBuiltinESMExports()
  }
  use(async (path, ...rest) => {
    if (fails(String(path))) throw Object.assign(new Error(code), { code })
    return await real(path, ...rest)
  })
  t.teardown(() => use(real))
}

t.test('a folder store', async t => {
  const site = await Site.open(t)
  await using running = await site.start('data')
  const find = (pattern: string): string[] => globSync(join(site.store, pattern))
  const chunks = (): string[] => find('data/*/*/0-*')
  await running.run('produce orders lamp')
  await running.run('backup create')

  await t.test('a lower --keep makes room on a full disk', async t => {
    const [oldest] = chunks()
    await running.run('backup create --full')
    for (const path of find('**')) utimesSync(path, 1, 1)
    failing(t, 'rename', 'ENOSPC', path => path.startsWith(join(site.store, 'drafts')) && existsSync(oldest!))
    await t.rejects(running.run('backup create --keep 2'), /is full \(ENOSPC\); .* a lower --keep/)
    t.equal(find('backups/*/*.json').length, 2)
    t.match((await running.run('backup create --keep 1')).stdout, /^removed 1 old backup\n.*\ncreated backup/)
    t.match((await site.run('backup verify')).stdout, 'is intact')
  })

  await t.test('a file that the disk cannot read is replaced, and hidden files do not stop pruning', async t => {
    const [[chunk], [manifest]] = [chunks(), find('backups/*/*.json')]
    writeFileSync(join(dirname(manifest!), `._${basename(manifest!)}`), 'attributes')
    failing(t, 'open', 'EIO', path => path === chunk)
    t.match(await site.attempt('backup verify'), { code: exitCode.damaged, stdout: /partition 0 of orders: .*EIO/ })
    await running.run('backup create --keep 1')
    t.match(await site.run('backup verify'), { stdout: 'is intact', stderr: /^$/ })
  })

  await t.test('a truncated manifest is reported with a remedy', async t => {
    await running.run('backup create')
    const [older, newer] = find('backups/*/*.json').sort()
    const id = basename(older!, '.json')
    writeFileSync(newer!, '{')
    t.match(await site.attempt('backup verify'), { code: exitCode.damaged, stdout: 'its spare copy is used' })
    t.match((await site.run('backup list')).stdout, 'DAMAGED in 1 file')
    writeFileSync(find('spares/*/*').sort()[1]!, '')
    await t.rejects(running.run('backup replay --topic orders --as copy'), new RegExp(`the older backup ${id}`))
    t.match((await running.run(`backup replay ${id} --topic orders --as copy`)).stderr, 'offsets are not replayed')
    await t.rejects(running.run('backup create --keep 5'), /delete that file/)
  })

  await t.test('verify says when it has chosen among several clusters', async t => {
    await using empty = await site.start('empty')
    const { clusterId } = JSON.parse((await empty.run('backup create --keep 1 --json')).stdout)
    t.match((await site.run('backup verify')).stderr, `only the newest, of cluster ${clusterId}`)
  })

  await site.run(`backup salvage --data-dir ${site.path('empty')}`)
  t.match((await site.run('backup list')).stderr, /waits for: .* backup salvage --finish --cluster \w+ --store /)
})

t.test("a network mount's timeout is no damage", async t => {
  const store = await openStore(t.testdir({ chunk: 'lamp' }))
  let failures = 1
  for (const name of ['open', 'readdir'] as const) {
    failing(t, name, 'EIO', path => path.startsWith(store.url) && failures-- > 0)
  }
  t.equal(String(await store.get('chunk')), 'lamp')
  failures = 3
  await t.rejects(store.get('chunk'), { problem: 'failed', message: /cannot use the store/ })
})

t.test('a read-only disk is named as the cause', async t => {
  const folder = t.testdir()
  const mount = ['-rm', 'sh', '-c', 'mount -t tmpfs -o ro none "$0" && "$@"', folder]
  if (spawnSync('unshare', [...mount, 'true']).status !== 0) return t.pass('mounting', { skip: 'no mount namespaces' })
  const module = import.meta.resolve('../../../src/storage/objects/folder-store.ts')
  const script = `import('${module}').then(({ FolderStore }) => FolderStore.open(process.argv[1], true))`
  const { stderr } = spawnSync('unshare', [...mount, process.execPath, '-e', script, join(folder, 'new/store')])
  return t.match(String(stderr), /cannot use the store .*: EROFS: read-only file system/)
})
