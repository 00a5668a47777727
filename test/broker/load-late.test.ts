/** An installation replaces the files of a running broker. */
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import type * as LoadLate from '../../src/broker/load-late.ts'
import { temporaryFolder } from './kit.ts'

t.test('code of another version is not loaded', async t => {
  const folder = await temporaryFolder(t)
  const manifest = join(folder, 'package.json')
  const install = (version: string): void => writeFileSync(manifest, JSON.stringify({ type: 'module', version }))
  install('1.0.0')
  for (const path of ['src/base/package-files.ts', 'src/base/package-version.ts', 'src/broker/load-late.ts']) {
    cpSync(join(import.meta.dirname, '../..', path), join(folder, path))
  }
  const { loadLate } = await import(pathToFileURL(join(folder, 'src/broker/load-late.ts')).href) as typeof LoadLate
  const used = loadLate(async () => 'used')
  const unused = loadLate(async () => 'unused')
  await used()

  rmSync(manifest)
  await t.rejects(unused(), { code: 'ENOENT' })
  install('1.1.0')
  await t.rejects(unused(), /RingMQ 1\.1\.0 was installed over this running broker of version 1\.0\.0; restart it/)
  t.equal(await used(), 'used', 'code that is already loaded keeps working')
  install('1.0.0')
  t.equal(await unused(), 'unused', 'the same version may be installed again')
  const replaced = loadLate(async () => await import(pathToFileURL(join(folder, 'gone.js')).href))
  await t.rejects(replaced(), /another build was installed over this running broker; restart it/)
})
