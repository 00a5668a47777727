/** Tests the schedule commands against a running broker. */
import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { eventually, until } from '../../support/until.ts'
import { type Output, runHere } from '../in-process.ts'

t.test('an operator sets, watches and deletes schedules', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const run = async (...args: string[]): Promise<Output> =>
    await runHere(t, ['schedule', ...args, '--broker', broker.address])
  await broker.clock.advance(86_400_000 - broker.clock.now % 86_400_000)
  t.match(await run('list'), { code: 0, stdout: 'there are no schedules\n' })

  t.match(await run('set', 'report', '--topic', 'reports', '--cron', '0 12 * * *', '--time-zone', 'Asia/Tokyo'), {
    code: 0,
    stdout:
      /^report: 0 12 \* \* \* in Asia\/Tokyo, to topic reports\/0\n {2}next runs: (\S+ 12:00:00\+09:00(, )?){3}\n/,
    stderr: /there was no topic reports/
  })
  t.match(await run('set', 'sweep', '--tube', 'cleanup', '--every', '1h', '--every-offset', '10m', '--ttr', '5m'), {
    code: 0,
    stdout: /^sweep: every 1h \+ 10m, to tube cleanup\n {2}next runs: \S+ 00:10:00Z/
  })
  await broker.clock.advance('3h')
  const { stdout } = await run('list')
  t.match(stdout, /│ report +│ topic reports\/0 +│ .* │ \S+ 12:00:00\+09:00 \(offset \d+\) +│ 0 +│/)
  t.match(stdout, /│ sweep +│ tube cleanup +│ .* │ \S+ 03:10:00Z +│ \S+ 02:10:00Z \(job 1, ready\) +│ 2 +│/)
  t.match(JSON.parse((await run('list', '--tube', 'cleanup', '--json')).stdout), [{ name: 'sweep', droppedTicks: 2 }])
  const metrics = async (): Promise<string> => await (await fetch(`http://${broker.address}/metrics`)).text()
  await until(async () => /^ringmq_schedules\S* 2$/m.test(await metrics()), 'the gauge counts both schedules')
  t.match(await metrics(), /^ringmq_schedule_runs_total\S* 2$[^]*^ringmq_schedule_dropped_ticks_total\S* 2$/m)
  await eventually(t, metrics, /^ringmq_schedule_missed_ticks\S* 2$/m)

  for (
    const [args, code, stderr] of [
      [['--cron', '@daily'], 2, /use --topic NAME .* or --tube NAME/],
      [['--tube', 'a'], 2, /either --cron .* or --every/],
      [['--topic', 'reports', '--every', '1m', '--ttr', '1m'], 2, /--ttr needs --tube/],
      [['--tube', 'a', '--every', '5'], 2, /--every: "5" is not allowed/],
      [['--tube', 'a', '--cron', '0 9 * *'], 2, /needs five fields/],
      [['--topic', 'reports', '--cron', '@daily', '--time-zone', 'Europe/Berln'], 2, /mean Europe\/Berlin/]
    ] as const
  ) t.match(await run('set', 'bad', ...args), { code, stderr })

  const setSweep = async (tube: string): Promise<string> =>
    (await run('set', 'sweep', '--tube', tube, '--every', '1h')).stderr
  t.equal(await setSweep('cleanup'), '')
  t.match(await setSweep('other'), /the one of "cleanup" keeps running/)
  t.match(await run('delete', 'sweep', '--tube', 'other'), { code: 0 })
  for (const verb of ['show', 'pause', 'resume', 'trigger', 'delete']) {
    t.match(await run(verb, 'sweep', '--tube', 'other'), { code: 4, stderr: /tube other has no schedule sweep/ })
    t.match(await run(verb, 'sweep', '--topic', 'reports'), { code: 4 })
    t.match(await run(verb, 'sweep', '--topic', 'cleanup'), { code: 4, stderr: /use --tube/ })
  }

  const [sweep, report, body] = [
    ['sweep', '--tube', 'cleanup'],
    ['report', '--topic', 'reports'],
    '{"id":1541815603606036481}'
  ]
  const flow = `${t.testdir({ flow: `{"tube": "cleanup", "children": [{"tube": "parts", "body": ${body}}]}` })}/flow`
  t.match(await run('set', 'sweep', '--flow', flow, '--every', '1h', '--ttr', '1m'), { code: 2, stderr: /exclude/ })
  await run('set', 'sweep', '--flow', flow, '--every', '1h')
  await run('set', ...report, '--every', '1h', '--message', body, '--header', 'to=anna', '--header', 'to=ben')
  for (const schedule of [sweep, report]) await run('pause', ...schedule)
  await broker.clock.advance('3h')
  t.match(await run('trigger', ...sweep), { code: 0, stdout: /^3\n$/ })
  t.match((await run('show', ...sweep)).stdout, /it is paused[^]*job 3[^]*\n {4}job in parts \(.*\): .*036481}/)
  t.match(JSON.parse((await run('show', ...sweep, '--json')).stdout), { isPaused: true, job: { children: [{ body }] } })
  t.match(await run('trigger', ...report), { code: 0, stdout: /^sent to partition 0 at offset/ })
  await run('resume', ...report)
  t.match((await run('show', ...report)).stdout, /runs: \S+ 07:00[^]*to: anna\n.*to: ben\n {2}message: .*036481}/)
  t.match(await run('delete', 'sweep', '--tube', 'cleanup'), { code: 0 })
  t.match(await run('delete', 'report', '--topic', 'reports'), { code: 0 })
  t.match(await run('list'), { code: 0, stdout: 'there are no schedules\n' })
})

t.test('without workers, the alert counts the runs that are dropped despite a window', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const run = async (line: string): Promise<Output> =>
    await runHere(t, ['schedule', ...line.split(' '), '--tube', 'reports', '--broker', broker.address])
  const metrics = async (): Promise<string> => await (await fetch(`http://${broker.address}/metrics`)).text()
  await broker.clock.advance(86_400_000 - broker.clock.now % 86_400_000)
  await run('set plain --every 1h --overlap skip')
  await run('set drops --every 1h --window 1d --overlap skip')
  t.match(await run('set keeps --every 1h --window 1d --overlap wait'), { code: 0, stdout: /a tick waits until/ })
  for (let hour = 0; hour < 4; hour++) await broker.clock.advance('1h')
  t.match(JSON.parse((await run('list --json')).stdout), [3, 0, 3].map(droppedTicks => ({ droppedTicks })))
  await eventually(t, metrics, /^ringmq_schedule_missed_ticks\S* 3$/m)
  await run('pause keeps')
  t.match(await metrics(), /^ringmq_schedule_missed_ticks\S* 3$/m, 'a pause keeps the waiting runs')
})
