/** Runs nginx with the configuration from the manual. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import type { Test } from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import type { SecurityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { send } from '../../console/http-kit.ts'

const program = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin'].map(dir => join(dir, 'nginx')).find(
  existsSync
)

export const needsNginx = { skip: program === undefined && 'nginx is not installed' }

interface Proxying {
  readonly port: number
  readonly brokerPorts: readonly number[]
  readonly stripsPrefix?: boolean
}

export async function startNginx (
  t: Test,
  folder: SecurityFolder,
  { port, brokerPorts, stripsPrefix }: Proxying
): Promise<void> {
  const dir = await temporaryFolder(t)
  const guide = await readFile(new URL('../../../docs/security/console.md', import.meta.url), 'utf8')
  const site = /```nginx\n(.*?)```/s.exec(guide)![1]!
    .replace(/(?<=upstream ringmq \{)[^}]*/, brokerPorts.map(one => `server 127.0.0.1:${one};`).join(' '))
    .replace(/listen \d+/, `listen 127.0.0.1:${port}`)
    .replace(/(?<=ssl_certificate )[^;]*/, folder.paths.brokerCert)
    .replace(/(?<=ssl_certificate_key )[^;]*/, folder.paths.brokerKey)
    .replace('http://ringmq', stripsPrefix === true ? '$&/' : '$&')
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(kind => `${kind}_temp_path ${kind};`).join(' ')
  const file = join(dir, 'nginx.conf')
  await writeFile(file, `daemon off; master_process off; pid pid; events {} http { access_log off; ${paths}\n${site} }`)
  const child = spawn(program!, ['-p', dir, '-c', file, '-e', 'stderr'], { stdio: ['ignore', 'ignore', 'inherit'] })
  const exited = once(child, 'exit')
  t.teardown(async () => {
    child.kill('SIGKILL')
    await exited
  })
  await until(async () => {
    if (child.exitCode !== null) throw new Error('nginx has not started')
    return await send(`127.0.0.1:${port}`, '/mq/health', { ca: folder.ca }).then(() => true, () => false)
  })
}
