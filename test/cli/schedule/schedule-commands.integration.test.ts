/** Tests the schedule commands against a running broker. */
import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../until.ts'
import { type Output, runHere } from '../in-process.ts'

t.setTimeout(600_000)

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
  t.match(await setSweep('other'), /^moved sweep from tube cleanup/)
  t.match(await setSweep('cleanup'), /^moved sweep from tube other/)

  t.match(await run('delete', 'sweep', '--tube', 'other'), { code: 4, stderr: /tube other has no schedule sweep/ })
  t.match(await run('delete', 'sweep', '--tube', 'cleanup'), { code: 0 })
  t.match(await run('delete', 'report', '--topic', 'reports'), { code: 0 })
  t.match(await run('list'), { code: 0, stdout: 'there are no schedules\n' })
})
