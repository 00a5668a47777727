/** Runs the commands with which the README and the page on installation pack and install RingMQ, in a copy. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import manifest from '../../../../package.json' with { type: 'json' }
import { temporaryFolder } from '../../../broker/kit.ts'
import { installMsMax } from '../../../support/programs/install-once.ts'
import { copySources, environment, run } from '../../package/kit.ts'
import { blocksOf, root } from '../pages.ts'

const folder = await temporaryFolder(t)
const [shop, prefix] = [join(folder, 'shop'), join(folder, 'global')]
const checkout = copySources(join(folder, 'checkout'))
// This link takes the place of `npm ci`.
symlinkSync(join(root, 'node_modules'), join(checkout, 'node_modules'))
mkdirSync(shop)
writeFileSync(join(shop, 'package.json'), '{ "private": true }')

const env = { ...environment, npm_config_prefix: prefix, npm_config_audit: 'false', npm_config_prefer_offline: 'true' }
const shell = async (cwd: string, script: string) => (await run('bash', ['-ec', script], { cwd, env })).stdout.trim()

const commands = ['README.md', 'docs/operations/install.md']
  .flatMap(page => blocksOf(page, 'sh'))
  .flatMap(({ code }) => code.match(/npm (?:pack|install).*/g) ?? [])

t.test('the pages install the package', { timeout: installMsMax }, async t => {
  for (const command of new Set(commands)) await shell(checkout, command)
  t.match(readFileSync(join(shop, 'package.json'), 'utf8'), '"ringmq"', 'the project depends on the package')
  t.equal(await shell(shop, 'node --print "typeof require(\'ringmq\').RingMQ"'), 'function', 'it can load the SDK')
  t.match(await shell(shop, 'npx --offline ringmq --version'), manifest.version, 'it has the command')
  t.match(await shell(prefix, 'bin/ringmq --version'), manifest.version, 'so does the global installation')
})
