/** Wine 8 starts no Node.js after 22, and cannot load the native packages for lz4 and snappy, nor the build's tools. */
import { cpSync, existsSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { root } from '../../package/kit.ts'
import { until } from '../../../support/until.ts'
import { cli, Project } from '../project.ts'
import { testStorage } from '../storage.ts'
import type { Target } from '../target.ts'
import { debianTools, installNode, oldestNode } from '../tools.ts'
import { stepNames, testWorkload } from '../workload.ts'

/** Under Wine, Node.js cannot write to the pipes of Linux. It gets a file, which `tail` passes on. */
const wine = [
  'sh',
  '-c',
  `log=$(mktemp "$WINEPREFIX.XXXXXX")
  tail -n +1 -f -s 0.1 --pid $$ "$log" &
  exec wine "$@" >> "$log" 2>&1 < /dev/null`,
  'sh'
]

export const target: Target = {
  about: 'Node.js 22 for Windows, under Wine',
  isLight: false,
  async run (t) {
    const [project, executable] = await Promise.all([
      Project.install('--os', 'win32', '--cpu', 'x64'),
      installNode(oldestNode, 'win-x64'),
      debianTools('wine', 'wine64')
    ])
    const node = [...wine, executable]
    const ringmq = [...node, cli]
    const env = {
      WINEPREFIX: project.path('wine'),
      WINEPATH: `Z:${dirname(executable).replaceAll('/', '\\')}`,
      WINEDEBUG: '-all',
      // Without these, Wine offers to download .NET and a browser, and adds to the desktop's menus.
      WINEDLLOVERRIDES: 'mscoree,mshtml=;winemenubuilder.exe=d'
    }
    // This ends only the processes of this WINEPREFIX.
    t.teardown(async () => await project.run(['wineserver', '--kill'], env))
    await project.output([...wine, 'winecfg', '-v', 'win10'], env)
    // On the drive Z:, which is the root of Linux, the broker would find /proc.
    symlinkSync(project.folder, project.path('wine/dosdevices/p:'))
    t.match(await project.output([...node, '-p', 'process.platform+process.cwd()'], env), 'win32P:\\')

    await t.test("the start script and README's program", async t => {
      const files = [
        'dist',
        'scripts',
        'src',
        'package.json',
        'package-lock.json',
        'tsconfig.json',
        'tsconfig.build.json'
      ]
      for (const name of files) cpSync(join(root, name), project.path(`checkout/${name}`), { recursive: true })
      const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
      const inCheckout = ['env', '-C', 'checkout']
      const script = `${scripts.start} --bind-port 0 --jobs-port 0 --threads 1`
      // This is how npm runs a script: `shell` passes it to cmd.exe /d /s /c.
      const npm = "child_process.spawnSync(process.env.SCRIPT, { shell: true, stdio: 'inherit' })"
      const broker = project.start(t, [...inCheckout, ...node, '-e', npm], { ...env, SCRIPT: script })
      const ready = /is ready on (\S+:\d+)\s/
      const address = ready.exec(await broker.until(ready))![1]!
      const [program] = /^\/\/ hello\.mjs[^]*?(?=^```)/m.exec(readFileSync(join(root, 'README.md'), 'utf8'))!
      project.write('checkout/hello.mjs', program.replace('127.0.0.1:9092', address))
      t.equal(await project.output([...inCheckout, ...node, 'hello.mjs'], env), 'welcome, anna\ncheck payment\n')
    })

    await t.test('files, the console and a backup', async t => await testStorage(t, project, { ringmq, env }))

    await t.test('the workload, on a broker with a folder and on one in memory', async t => {
      const steps = stepNames.filter(name => name !== 'lz4' && name !== 'snappy')
      await testWorkload(t, project, node, { steps, broker: { dataDir: 'P:\\Zoë Müller\\data', threads: 2 } }, env)
      await testWorkload(t, project, node, { steps, broker: { dataDir: 'memory' } }, env)
    })

    await t.test('security, and the rotation of an open log file', async t => {
      await project.output([...ringmq, 'security', 'init', 'security', '127.0.0.1'], env)
      project.write('logs/ringmq.log', '\n'.repeat(2 ** 20))
      const flags =
        '--data-dir secured --security on --security-dir security/broker --log-dir logs --logging-max-size 1'
      const { address } = await project.startBroker(t, { ringmq, env, flags: flags.split(' ') })
      await project.output([...ringmq, 'security', 'renew', 'security'], env)
      const login = ['--profile', 'security\\profile.yaml', '--broker', address]
      t.match(await project.output([...ringmq, 'topic', 'create', 'orders', ...login], env), 'orders')
      await until(() => readdirSync(project.path('logs')).some(name => name.startsWith('ringmq-')))
      await until(() => existsSync(project.path('logs/ringmq.log')))
      const { output } = await project.run([...ringmq, 'security', 'issue', 'security', 'nul'], env)
      t.match(output, 'cannot give nul a folder of its own name')
    })
  }
}
