import { cli, Project } from '../project.ts'
import type { Target } from '../target.ts'
import { debianTools, installNode } from '../tools.ts'
import { testWorkload } from '../workload.ts'

export const target: Target = {
  about: 'a broker with a folder and its client on arm64, emulated by QEMU',
  isLight: false,
  async run (t) {
    await debianTools('qemu-user', 'libc6-arm64-cross', 'libstdc++6-arm64-cross', 'libatomic1-arm64-cross')
    const project = await Project.install('--cpu', 'arm64', '--legacy-peer-deps')
    const emulator = ['qemu-aarch64', '-cpu', 'cortex-a72', '-L', '/usr/aarch64-linux-gnu']
    // With a flag of its own, the command does not restart itself, which would leave the emulator.
    const node = [...emulator, await installNode('26.10.0', 'linux-arm64'), '--no-concurrent-sparkplug']
    const broker = await project.startBroker(t, { ringmq: [...node, cli], flags: ['--threads', '2'] })
    await testWorkload(t, project, node, { client: { brokers: broker.address, timeout: '5m' }, stepMs: 400_000 })
    t.equal(await broker.end('SIGTERM'), 0)
  }
}
