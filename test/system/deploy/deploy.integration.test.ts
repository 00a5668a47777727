/** The files in deploy/ pass their own linters, and the brokers that they describe work. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parse, parseAllDocuments } from 'yaml'
import { runProgram } from '../../support/process-stats.ts'
import { loadConfig } from '../../../src/config/config.ts'
import { version } from '../../../src/base/package-version.ts'
import { chart, needs, run } from './tools.ts'

for (const [name, program] of Object.entries({ compose: 'docker-compose', systemd: 'systemd-analyze' })) {
  t.test(`${name}: the rendered commands and settings work`, needs(program), async t => {
    const { stdout } = await runProgram(process.execPath, [join(import.meta.dirname, 'run.ts'), name], {
      withinMs: 600_000
    })
    const refusal = /^refused: (.*)/.exec(stdout)
    if (refusal !== null) return t.pass('left out', { skip: `namespaces are not permitted here: ${refusal[1]}` })
    t.match(stdout, `${name} works`)
  })
}

t.test('the chart', needs('helm'), async t => {
  const render = async (values: string) =>
    parseAllDocuments((await run('helm', 'template', 'mq', chart, '--set', values)).stdout).map(each => each.toJS())
  const find = (objects: any[], kind: string) => objects.find(object => object.kind === kind)

  await t.resolves(run('helm', 'lint', '--strict', chart))
  t.equal(parse(readFileSync(join(chart, 'Chart.yaml'), 'utf8')).appVersion, version)

  const single = await render('replicas=1,security.mode=off,config.http.console=on,config.log.retention_ms=604800000')
  const file = { name: 'broker.yaml', text: find(single, 'ConfigMap').data['mq-ringmq-0.yaml'] }
  t.match(loadConfig({ file }).config, { securityMode: 'off', defaultReplicationFactor: 1, httpConsole: 'on' })

  const podOf = async (values: string) => find(await render(values), 'StatefulSet').spec.template
  const pod = await podOf('replicas=3')
  t.strictSame(await podOf('replicas=4'), pod, 'an added broker restarts no other')
  t.notSame(await podOf('config.threads=4'), pod, 'a changed setting restarts them')
  t.notSame(await podOf('replicas=1'), pod, 'so does a changed replication factor')
  t.notSame(await podOf('rack.names={a,b,c}'), pod, 'and so do racks')
  const scheduled = async (schedule: string) => await podOf(`backup.schedule=${schedule},backup.claim=b`)
  t.strictSame(await scheduled('@daily'), await scheduled('@hourly'), 'another schedule of backups does not')
  await t.resolves(
    render('archive=null,backup=null,restore=null,rack=null,jobs=null,userId=null'),
    'reused values may lack sections'
  )
  t.strictSame(await podOf('volumeName=null'), pod, 'and then keep their volumes')
  const { volumeClaimTemplates, template } = find(await render('volumeName=restored'), 'StatefulSet').spec
  t.equal(volumeClaimTemplates[0].metadata.name, 'restored')
  t.equal(template.spec.containers[0].volumeMounts.find(({ name }: any) => name === 'restored').mountPath, '/data')
  t.notOk('runAsUser' in (await podOf('userId=auto')).spec.securityContext)

  const tiered = async (values: string) => {
    const objects = await render(`backup.schedule=@daily,backup.claim=b,${values}`)
    const [brokers, job] = [find(objects, 'StatefulSet'), find(objects, 'CronJob').spec.jobTemplate]
      .map(({ spec }) => spec.template.spec.containers[0])
    const environment = Object.fromEntries(brokers.env.map(({ name, value }: any) => [name, value]))
    return { store: loadConfig({ environment }).config.archiveStore, brokers, job }
  }
  const keyed = { envFrom: [{ secretRef: { name: 'keys' } }] }
  t.match(await tiered('archive.store=s3://a/b,archive.storeSecret=keys'), {
    store: 's3://a/b',
    brokers: keyed,
    job: keyed
  })
  const { store, brokers, job } = await tiered('archive.claim=history')
  t.equal(store, '/archive/ringmq')
  for (const { volumeMounts } of [brokers, job]) t.match(volumeMounts.at(-1), { mountPath: '/archive' })

  const objects = await render('config.bind_addr=::,jobs.enabled=true,rack.names={a,b,c},security.mode=migrate')
  const { env } = find(objects, 'StatefulSet').spec.template.spec.containers[0]
  const { config } = loadConfig({
    file: { name: 'broker.yaml', text: find(objects, 'ConfigMap').data['mq-ringmq-1.yaml'] },
    environment: {
      RINGMQ_DEFAULT_BIND_ADDR: '0.0.0.0',
      ...Object.fromEntries(env.map(({ name, value }: any) => [name, value]))
    }
  })
  t.has(config, { bindAddr: '::', raftAddr: '[::]:7001', rack: 'b', jobsPort: 0, listeners: [{ bind: '[::]:11300' }] })

  await t.rejects(render('backup.schedule=@daily'), /need backup.store or backup.claim/)
  await t.rejects(render('rack.names={a}'), /one name for each of the 3 brokers/)
  await t.rejects(render('outside.addresses={a:1}'), /one HOST:PORT for each of the 3 brokers/)
  await t.rejects(render('outside.addresses={a:1,b:1,c:1},security.mode=off'), /needs security.mode on/)
  await t.rejects(render('security.mode=yes'), /must be on, migrate or off/)
})
