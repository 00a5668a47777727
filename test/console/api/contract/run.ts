/**
 * Runs Schemathesis against a secured broker: no generated request may get a 5xx, or a response that differs from the
 * OpenAPI document. The default is a short round with a fixed seed; `--examples 30 --seed 7` searches for longer.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { initSecurity } from '../../../../src/cli/security/security-folder.ts'
import { RingMQ, startBroker } from '../../../../src/index.ts'
import { pythonEnvironment } from '../../../clients/python.ts'
import { SecurityFolder } from '../../../security/kit.ts'
import { apiOf, okOf } from '../kit.ts'

const { values: { examples, seed } } = parseArgs({
  options: { examples: { type: 'string', default: '2' }, seed: { type: 'string', default: '1' } }
})
const python = await pythonEnvironment('schemathesis', join(import.meta.dirname, 'requirements.txt'))
const scratch = await mkdtemp(join(tmpdir(), 'ringmq-api-'))
await initSecurity(scratch, ['127.0.0.1'])
const folder = new SecurityFolder(scratch)
const broker = await startBroker({
  ...folder.brokerOptions(),
  dataDir: 'memory',
  port: 0,
  httpConsole: 'auto',
  monitorIntervalMs: 1000,
  loggingLevel: 'fatal'
})
const auth = `admin:${folder.adminPassword}`

async function fill (): Promise<void> {
  const ok = okOf(apiOf(broker.address, { ca: folder.ca, auth }))
  const messages = [{ key: 'a', value: { json: { id: 1 } }, headers: { h: null } }, { value: { base64: '/w==' } }]
  await ok('POST /topics/orders/messages/batch', { messages })
  await ok('POST /topics/later/messages?delay=1h', 'x')
  await ok('POST /groups/billing/read', { topic: 'orders', limit: 1, commit: true })
  await ok('POST /tubes/mail/jobs', 'x')
  await ok('POST /topics/later/messages?ownId=held&hold=1h', 'x')
  await ok('POST /flows', { tube: 'mail', keep: '1h', children: [{ tube: 'mail', key: 'anna' }] })
  await ok('PUT /topics/later/schedules/nightly', { cron: '@daily' })
  await ok('PUT /tubes/mail/schedules/nightly', { every: '1d' })
  await using client = new RingMQ({ brokers: broker.address, ...folder.login() })
  await client.deadLetters({ topic: 'orders', group: 'billing', retry: { maxRetries: 0 } })
    .handleFailedMessage({ topic: 'orders', partition: 0, offset: 0, value: 'x' }, new Error('failed'))
}

async function run (...selection: string[]): Promise<boolean> {
  // The script's first line names the path at which the environment was created, which may no longer exist.
  const child = spawn(python, [
    join(dirname(python), 'schemathesis'),
    ...['--config-file', join(import.meta.dirname, 'schemathesis.toml')],
    ...['run', `https://${broker.address}/api/v1/openapi.json`, '--tls-verify', folder.paths.ca, '--auth', auth],
    ...['--checks', 'not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance'],
    ...['--phases', 'fuzzing', '--max-examples', examples, '--seed', seed, '--generation-database', 'none'],
    ...['--no-shrink', '--suppress-health-check', 'all', '--warnings', 'off', '--request-timeout', '90'],
    ...selection
  ], { cwd: scratch, stdio: 'inherit' })
  return (await once(child, 'exit'))[0] === 0
}

try {
  await fill()
  // A tail never ends. Deleting the prepared resources, or closing the console's connections, would spoil the round.
  const isPassed = await run(
    '--exclude-path-regex',
    '/tail$|^/connections/',
    '--exclude-name',
    'DELETE /topics/{topic}',
    '--exclude-name',
    'DELETE /groups/{group}'
  )
  if (!isPassed) process.exitCode = 1
} finally {
  await broker.close()
  await rm(scratch, { recursive: true, force: true })
}
