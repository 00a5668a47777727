/**
 * Runs Schemathesis against a secured broker: no generated request may get a 5xx, or a response that differs from the
 * OpenAPI document.
 */
import { execFile } from 'node:child_process'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { initSecurity } from '../../../../src/cli/security/security-folder.ts'
import { RingMQ, startBroker } from '../../../../src/index.ts'
import { pythonEnvironment } from '../../../system/kafka-clients/python/environments.ts'
import { SecurityFolder } from '../../../security/kit.ts'
import { apiOf, okOf } from '../kit.ts'

/** The time for one example of each operation, on a machine that does much else. */
const exampleMsMax = 300_000
const authOf = (folder: SecurityFolder): string => `admin:${folder.adminPassword}`

/**
 * @param examples  the number of requests for each operation
 * @returns the report of Schemathesis
 * @throws with that report if a check fails
 */
export async function runContract (examples: number, seed: number): Promise<string> {
  const python = await pythonEnvironment('schemathesis')
  await using scratch = await mkdtempDisposable(join(tmpdir(), 'ringmq-api-'))
  await initSecurity(scratch.path, ['127.0.0.1'])
  const folder = new SecurityFolder(scratch.path)
  await using broker = await startBroker({
    ...folder.brokerOptions(),
    dataDir: 'memory',
    logDir: join(scratch.path, 'logs'),
    port: 0,
    httpConsole: 'auto',
    monitorIntervalMs: 1000,
    loggingLevel: 'fatal'
  })
  await fill(broker.address, folder)
  const args = [
    // The script's first line names the path at which the environment was created, which may no longer exist.
    join(dirname(python), 'schemathesis'),
    ...['--config-file', join(import.meta.dirname, 'schemathesis.toml')],
    ...['run', `https://${broker.address}/api/v1/openapi.json`],
    ...['--tls-verify', folder.paths.ca, '--auth', authOf(folder)],
    ...['--checks', 'not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance'],
    ...['--phases', 'fuzzing', '--max-examples', `${examples}`, '--seed', `${seed}`, '--generation-database', 'none'],
    ...['--no-shrink', '--suppress-health-check', 'all', '--warnings', 'off', '--request-timeout', '90'],
    // A tail never ends. Deleting the prepared resources, or closing the console's connections, would spoil the round.
    ...['--exclude-path-regex', '/tail$|^/connections/'],
    ...['--exclude-name', 'DELETE /topics/{topic}', '--exclude-name', 'DELETE /groups/{group}']
  ]
  const options = { cwd: scratch.path, timeout: examples * exampleMsMax }
  return (await promisify(execFile)(python, args, options)).stdout
}

async function fill (address: string, folder: SecurityFolder): Promise<void> {
  const ok = okOf(apiOf(address, { ca: folder.ca, auth: authOf(folder) }))
  const messages = [{ key: 'a', value: { json: { id: 1 } }, headers: { h: null } }, { value: { base64: '/w==' } }]
  await ok('POST /topics/orders/messages/batch', { messages })
  await ok('POST /topics/later/messages?delay=1h', 'x')
  await ok('POST /groups/billing/read', { topic: 'orders', limit: 1, commit: true })
  await ok('POST /tubes/mail/jobs', 'x')
  await ok('POST /topics/later/messages?delayName=held&hold=1h', 'x')
  await ok('POST /flows', { tube: 'mail', keep: '1h', children: [{ tube: 'mail', key: 'anna' }] })
  await ok('PUT /topics/later/schedules/nightly', { cron: '@daily' })
  await ok('PUT /tubes/mail/schedules/nightly', { every: '1d' })
  await using client = new RingMQ({ brokers: address, ...folder.login() })
  await client.deadLetters({ topic: 'orders', group: 'billing', retry: { maxRetries: 0 } })
    .handleFailedMessage({ topic: 'orders', partition: 0, offset: 0, value: 'x' }, new Error('failed'))
}
