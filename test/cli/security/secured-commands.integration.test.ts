/** Runs the commands against a broker with security on. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { freePort } from '../../support/ports.ts'
import { openSecuredBroker, openSecuredCluster, securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { useVariables } from '../environment.ts'
import { type Output, runHere } from '../in-process.ts'

const port = await freePort()
const folder = await securityFolder(t, [`127.0.0.1:${port}`])
const { dir, paths } = folder
const broker = await openSecuredBroker(t, folder, {
  port,
  threads: 1,
  logDir: join(dir, 'logs'),
  listeners: [
    { name: 'default', auth: ['certificate', 'scram-sha-256', 'plain'] },
    { name: 'jobs', protocol: 'jobs', bind: '127.0.0.1:0', auth: ['certificate'] }
  ]
})
useVariables(t, { XDG_CONFIG_HOME: dir, RINGMQ_PROFILE: paths.profile, RINGMQ_PASSWORD: 'pass word' })

const run = async (line: string): Promise<Output> => await runHere(t, line.split(' '))

async function succeed (line: string): Promise<string> {
  const { code, stdout, stderr } = await run(line)
  if (code !== 0) throw new Error(`${line}: ${stderr}`)
  return stdout
}

const json = async (line: string): Promise<any> => JSON.parse(await succeed(`${line} --json`))

/** Adds a user, and a profile of the same name. */
async function addUser (name: string): Promise<void> {
  await succeed(`user add ${name} --password-env RINGMQ_PASSWORD`)
  await succeed(`profile add ${name} --from ${paths.profile} --username ${name}`)
}

await succeed('create-topic --topic orders')

t.test("the administrator logs in with the profile and with Kafka's properties", async t => {
  for (const flag of ['--profile', '--command-config', '--config']) {
    const me = await json(`whoami ${flag} ${paths.clientProperties}`)
    t.match(me, { principal: 'User:admin', isSuperUser: true, mode: 'on', mechanism: 'SCRAM-SHA-256' }, flag)
  }
})

t.test('a failure says what is missing', async t => {
  t.match(await run(`list-topics --profile= --broker ${broker.address}`), { stderr: /needs --profile/ })
  await succeed(`profile add default --from ${paths.profile} --broker localhost:${port}`)
  await t.test('the default profile is skipped', async t => {
    useVariables(t, { RINGMQ_PROFILE: '' })
    t.match(await run(`list-topics --broker ${broker.address}`), {
      code: 9,
      stderr: /requires TLS; a secured broker .* default was not used, because it is for localhost:/
    })
  })
  await succeed('profile remove default')
  await succeed(`profile add stranger --from ${paths.profile} --username stranger`)
  t.match(await run('whoami --profile stranger'), { code: 9, stderr: /those of profile stranger/ })
  await succeed(`profile add untrusting --broker ${broker.address} --tls`)
  t.match(await run('whoami --profile untrusting'), { code: 9, stderr: /certificate is not accepted/ })
  const open = await openBroker(t, { threads: 1 })
  t.match(await run(`whoami --profile= --broker ${open.address}`), { code: 0, stdout: /ANONYMOUS.*security: off/s })
  t.match(await run(`acl list --profile= --broker ${open.address}`), { code: 7, stderr: /SECURITY_DISABLED/ })
})

t.test('adding a user reports the rights that its name already has, as after an import', async t => {
  await succeed('acl grant --user moved --role monitor')
  t.match(await succeed('user add moved --password-env HOME'), /already has 9 ACLs/)
  await succeed('user delete moved')
  t.match(await succeed('user add moved --password-env HOME'), /give it rights/, 'a deleted user leaves no grant')
  await succeed('user delete moved')
})

t.test('a user is added once, changes its password and is deleted', async t => {
  await addUser('temp')
  t.match(await run('user add temp --password-env HOME'), { code: 7, stderr: /exists already/ })
  t.match(await succeed('user add temp --password-env HOME --if-not-exists'), /exists already/)
  t.match(await json('whoami --profile temp'), { principal: 'User:temp', isSuperUser: false })
  const file = join(dir, 'temp.password')
  writeFileSync(file, '\ufeffanother\r\n')
  for (const flags of ['', ' --disconnect --keep-connections']) {
    t.match(await run(`user passwd temp --password-file ${file}${flags}`), { code: 2, stderr: /either --disconnect/ })
  }
  await succeed(`user passwd temp --password-file ${file} --iterations 5000 --keep-connections`)
  t.match(await json('user list'), [{ name: 'temp', credentials: [{ iterations: 5000 }, { iterations: 5000 }] }])
  t.equal((await run('whoami --profile temp')).code, 9)
  await using client = new RingMQ({ brokers: broker.address, ...folder.login('temp', 'another') })
  t.strictSame(await client.admin().listTopics(), [])
  await succeed('acl grant --user temp --role monitor')
  await t.rejects(client.admin().deleteUser('temp'), { code: 'INVALID_ARGUMENT', message: /cannot delete itself/ })
  const denial = 'acl grant --user temp --deny --operation Read --topic salaries'
  await succeed(denial)
  t.match(await run('user delete temp'), { code: 0, stdout: /its 9 grants/, stderr: /would get its 1 denial;.*--all/ })
  t.match(await json('acl list --user temp'), [{ permission: 'deny' }])
  t.match(await run(denial), { code: 4, stderr: /no user "temp".*force/ })
  await succeed(`${denial} --force`)
  await succeed('acl revoke --user temp --all')
  t.strictSame(await json('acl list --user temp'), [])
  t.match(await run('user passwd temp --password-env HOME --disconnect'), { code: 4 })
  t.match(await run('user passwd admin --disconnect'), { code: 7, stderr: /reset-admin/ })
  const { code, stderr } = await run('user add other --password-env hunter2')
  t.strictSame([code, stderr.includes('hunter2')], [2, false])
})

t.test('a role allows its work until it is revoked, and why says so', async t => {
  await addUser('shop')
  const produce = 'produce --topic orders --message hello --profile shop'
  const role = '--user shop --role producer --topic orders'
  t.match(await run(produce), { code: 9, stderr: /needs Write on .*whoami --profile shop/ })
  t.match(await succeed('jobs stats --profile shop'), /no jobs in the tubes on which/)
  t.match(await run('acl why --operation Write --topic orders --profile shop'), {
    stdout: /an administrator runs: .* --topic orders\n/
  })
  t.match(await run(`acl why ${role}`), { code: 9, stdout: /no ACL allows it.*--operation Write --topic orders/ })
  await succeed(`acl grant ${role} --dry-run`)
  t.equal((await run(produce)).code, 9)
  await succeed(`acl grant ${role} --topic mails`)
  await succeed(produce)
  t.match(await succeed('acl why --operation Describe --topic orders --profile shop'), /allowed.*by the ACL.*Write/s)
  t.match(await run('acl why --user temp --operation Read --topic orders --profile shop'), { code: 9, stdout: /^$/ })

  const denial = '--user * --operation Write --topic ord* --deny'
  await succeed(`acl grant ${denial}`)
  t.match(await run(`acl why ${role}`), { code: 9, stdout: /acl revoke --user '\*' .* --topic 'ord\*' --deny/ })
  t.match(await succeed('acl list --user shop --topic orders'), /User:\* .*deny.*topic ord\*.*User:shop/s)
  await succeed(`acl revoke ${denial}`)

  t.match(await run(`acl revoke ${role}`), { code: 0, stderr: /transactional-id shop\/\* stays/ })
  t.equal((await run(produce)).code, 9)
  await succeed('acl why --user shop --role producer --topic mails')
  t.equal((await run(`acl revoke ${role}`)).code, 4)
  await succeed('acl revoke --user shop --role producer --topic mails')
  t.strictSame(await json('acl list --user shop'), [])
})

t.test('all topics include no tube, and a revocation names the tubes that stay', async t => {
  const reads = '--user analyst --operation Read'
  await succeed(`acl grant ${reads} --topic *`)
  t.equal((await run(`acl why ${reads} --tube payouts`)).code, 9)
  t.strictSame(await json('acl list --user analyst --tube payouts'), [])
  await succeed(`acl grant ${reads} --tube *`)
  t.match(await run(`acl revoke ${reads} --topic *`), { code: 0, stderr: /all tubes .* stays.* --tube '\*'/ })
  await succeed('acl revoke --user analyst --all')
})

t.test('why notes a missing topic that the user may not create', async t => {
  await succeed('acl grant --user team --operation Write --topic ord* --tube mail')
  const why = 'acl why --user team --operation Write'
  const stderr = /topic ordinals does not exist, and User:team may not create it.*topic create ordinals/
  t.match(await run(`${why} --topic ordinals`), { code: 0, stdout: /^allowed/, stderr })
  t.match(await run(`${why} --topic odrers`), { code: 9, stdout: /^denied/, stderr: /topic odrers does not exist/ })
  t.match(await json(`${why} --topic ordinals`), [{ isAllowed: true }])
  t.has(await run(`${why} --topic orders --topic ord* --tube mail`), { code: 0, stderr: '' })
  for (const resource of ['--topic ord*', '--cluster']) {
    await succeed(`acl grant --user team --operation Create ${resource}`)
    t.has(await run(`${why} --topic ordinals`), { code: 0, stderr: '' }, resource)
    await succeed(`acl revoke --user team --operation Create ${resource}`)
  }
  await succeed('acl revoke --user team --all')
})

t.test('the roles suffice for the commands that they are for', async t => {
  for (const name of ['billing', 'support', 'watch']) await addUser(name)
  await succeed('acl grant --user billing --role retrying-consumer --topic orders --group billing')
  await succeed('acl grant --user support --role redrive --topic orders --group billing')
  await succeed('acl grant --user watch --role monitor')
  await succeed('produce --topic orders --message hello')
  t.match(await succeed('consume --topic orders --profile billing'), /hello/)
  await using client = new RingMQ({ brokers: broker.address, ...folder.login('billing', 'pass word') })
  await client.deadLetters({ group: 'billing', topic: 'orders', retry: { maxRetries: 0 } })
    .handleFailedMessage({ topic: 'orders', partition: 0, offset: 0, value: 'hello' }, new Error('timeout'))
  await succeed('acl grant --user support --operation Describe --topic mails')
  await succeed('create-topic --topic mails')
  t.match(await json('dlq redrive --topic orders --all --profile support'), { redriven: 1 })
  await succeed('group reset-offsets --group billing --topic orders --to-earliest --execute')
  for (
    const line of [
      'cluster status',
      'security status',
      'describe-topic --topic orders',
      'group describe --group billing',
      'group settings billing',
      'transactions list',
      'delay stats',
      'jobs stats'
    ]
  ) t.match(await run(`${line} --profile watch`), { code: 0 }, line)
  t.equal((await run('consume --topic orders --profile watch')).code, 9)
})

t.test('a share consumer names its role, which suffices for settings, dead letters and redriven messages', async t => {
  await addUser('packer')
  await succeed('create-topic --topic parcels')
  await succeed('produce --topic parcels --message hello')
  const resources = '--user packer --topic parcels --group packing'
  await succeed(`acl grant --role retrying-consumer ${resources}`)
  await using client = new RingMQ({ brokers: broker.address, ...folder.login('packer', 'pass word') })
  const options = { group: 'packing', topics: ['parcels'], orderBy: 'key', retries: 0, onError: () => {} } as const
  const consumer = client.shareConsumer(options)
  await t.rejects(consumer.forEach(() => {}), { message: /DescribeConfigs on group "packing".*role share-consumer/ })
  await succeed(`acl grant --role share-consumer ${resources} --topic letters`)
  await succeed('acl revoke --role share-consumer --user packer --topic letters --group packing')
  let calls = 0
  const denied = t.rejects(
    consumer.forEach(() => {
      if (++calls === 1) throw new Error('no box')
    }),
    { message: /access denied/ }
  )
  await until(async () => calls > 0 && (await succeed('dlq list --topic parcels')).includes('no box'))
  await succeed('dlq redrive --topic parcels --all')
  await until(() => calls === 2)
  await succeed(`acl revoke --role share-consumer ${resources}`)
  await denied
  t.strictSame(await json('acl list --user packer'), [])
})

t.test('a worker finishes the jobs that it holds, and is told which right others need', async t => {
  await addUser('worker')
  await succeed('acl grant --user worker --role worker --tube emails')
  const id = (await succeed('jobs put emails hello --profile worker')).trim()
  t.match(await run(`jobs delete ${id} --profile worker`), { code: 9, stderr: /needs Delete on tube "emails"/ })
  const { token } = await json('jobs reserve emails --then keep --profile worker')
  await succeed(`jobs delete ${id} --token ${token} --profile worker`)
})

t.test('an empty list says that rights may hide entries', async t => {
  for (const noun of ['topic', 'group']) t.match(await succeed(`${noun} list --profile worker`), /this client may see/)
  t.match(await succeed('dlq list --topic orders --profile worker'), /of orders that this client may see/)
  t.match(await run('dlq drop --topic orders --all --profile worker'), { code: 4, stderr: /that this client may see/ })
})

t.test('deleting a user says that its schedules stop', async t => {
  await addUser('planner')
  await succeed('acl grant --user planner --role producer --topic plans')
  await succeed('create-topic --topic plans')
  await succeed('schedule set daily --topic plans --every 1d --profile planner')
  t.match(await run('user delete planner'), { code: 0, stderr: /suspends its 1 schedule,/ })
})

t.test('quotas are set, listed and removed', async t => {
  t.match(await run('quota set --user shopp --produce-rate 1MB'), { code: 4, stderr: /no user "shopp".*mean shop/ })
  await succeed('quota set --user shopp --produce-rate 1MB --force')
  await succeed('quota remove --user shopp')
  await succeed('quota set --user shop --produce-rate 10MB --consume-rate 1MiB/s')
  await succeed('quota set --user * --client-id batch --request-percentage 12.5')
  await succeed('quota set --user User:shop --consume-rate unlimited')
  t.strictSame(await json('quota list'), [
    { entity: { user: null, clientId: 'batch' }, values: { request_percentage: 12.5 } },
    { entity: { user: 'shop' }, values: { producer_byte_rate: 10_000_000 } }
  ])
  t.match(await succeed('quota list'), /each user with client id batch.*user shop.*produce-rate 10MB\/s/s)
  for (const flags of ['--user a', '--connections 1', '--user a --produce-rate 0', '--ip a --connection-rate 1']) {
    t.equal((await run(`quota set ${flags}`)).code, 2, flags)
  }
  await succeed('quota remove --user * --client-id batch')
  t.equal((await run('quota remove --user *')).code, 4)
  t.equal((await json('quota list')).length, 1)
})

t.test('bench logs in from its threads, and at the jobs port with a certificate', async t => {
  const load = '--duration 1s --rate 20'
  t.ok((await json(`bench produce ${load} --partitions 1`)).results[0].messagesPerSecond > 0)
  await succeed(`security issue ${dir} mailer`)
  const files = ['cert', 'key'].map(name => `--${name}-file ${join(paths.clients, 'mailer', `${name}.pem`)}`)
  await succeed(`profile add mailer --from ${paths.profile} ${files.join(' ')}`)
  t.match(await json('whoami --profile mailer'), { principal: 'User:CN=mailer', mechanism: 'certificate' })
  await succeed('acl grant --user CN=mailer --role worker --tube *')
  const { results } = await json(`bench jobs ${load} --jobs-port ${broker.jobsPort} --profile mailer`)
  t.ok(results[0].messagesPerSecond > 0)
})

t.test('the broker takes a renewed certificate, a revocation and a new secret while it runs', async t => {
  const [before] = await json('security status')
  await succeed(`security renew ${dir} --valid 10d`)
  await succeed(`security revoke ${dir} ${join(paths.clients, 'mailer', 'cert.pem')}`)
  const [, fingerprints] = /shows "(\w+, \w+)"/.exec(await succeed(`security rotate-secret ${dir} add`))!
  t.match(fingerprints, `${before.secrets[0]}, `)
  // A reload that is under way may have passed the certificate or the revocation list before it changed.
  await until(async () => {
    const [{ certificates, revocations, secrets }] = await json('security status')
    return certificates[0].serial !== before.certificates[0].serial && revocations.length > 0 && secrets.length === 2
  })
  const status = await succeed('security status')
  t.match(status, fingerprints)
  t.match(status, /cert.pem .* expires on/)
  t.match(await json('security status'), [{ revocations: [{ issuer: /^RingMQ CA/, digests: [String] }] }])
  t.notMatch(status, before.certificates[0].serial)
  t.not((await run('whoami --profile mailer --timeout 1s')).code, 0)
  for (const secret of readFileSync(paths.clusterSecret, 'utf8').trim().split('\n')) t.notMatch(status, secret)
})

t.test('the status fails while a renewal is half copied', async t => {
  const key = readFileSync(paths.brokerKey)
  writeFileSync(paths.brokerKey, (await folder.serverCertificate()).key)
  await until(async () => (await run('security status')).code === 1)
  t.match(await run('security status'), { stdout: /previous files.*key.pem is not the key/ })
  writeFileSync(paths.brokerKey, key)
})

t.test('the status of a migrating cluster lists what on would reject, and the brokers that are down', async t => {
  const brokers = await openSecuredCluster(t, folder, {
    runsHere: true,
    securityMode: 'migrate',
    logDir: join(dir, 'logs')
  })
  const flag = `--broker ${brokers.running.get(0)!.address}`
  t.match(await run(`security status ${flag}`), { code: 0, stdout: /b0 .* migrate.*b2 .* migrate.*seen nothing/s })
  await succeed(`create-topic --topic legacy --profile= ${flag}`)
  const why = await run(`acl why --operation Read --topic legacy --profile= ${flag}`)
  t.match(why, { code: 9, stdout: /User:ANONYMOUS/, stderr: /only logs/ })
  await brokers.stop(2)
  const { code, stdout } = await run(`security status ${flag}`)
  t.equal(code, 5)
  t.notMatch(stdout, brokers.running.get(0)!.address, 'a healthy broker is not blamed')
  for (const text of ['anonymous client', 'User:ANONYMOUS lacks Create', 'broker b2 gave no status']) {
    t.match(stdout, text)
  }
})

t.test('the error about a default names only a topic that the user may describe', async t => {
  await succeed('topic create merger-plans --config ringmq.dedup=id')
  await addUser('tuner')
  await succeed('acl grant --user tuner --operation AlterConfigs --cluster')
  const alter = 'cluster defaults --set cleanup.policy=compact --profile tuner'
  t.match((await run(alter)).stderr, /the defaults do not suit \d+ of the topics; a user/)
  await succeed('acl grant --user tuner --operation Describe --topic *')
  t.match((await run(alter)).stderr, /the defaults do not suit topic /)
})
