/** The Helm release `mq`, as its operator handles it. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { SecurityFolder } from '../../security/kit.ts'
import { runProgram } from '../../support/process-stats.ts'
import { ringmq, runPasted } from '../../system/deploy/container.ts'
import { chart, run } from '../../system/deploy/tools.ts'
import { sectionsOf } from '../../system/docs/pages.ts'
import { kubectl, list, rolloutMsMax } from './control-plane.ts'
import type { Kubelet } from './kubelet.ts'
import type { Pod } from './node/pod.ts'

/** All pods share one machine, whose load must not cause elections. */
const sharedMachine = 'config: { threads: 1, raft: { heartbeat_rtt: 4, election_rtt: 40 } }'

export class Release {
  readonly kubelet: Kubelet

  constructor (kubelet: Kubelet) {
    this.kubelet = kubelet
  }

  /** Returns the latest pod of a broker. */
  pod (index: number): Pod {
    return this.kubelet.history.findLast(({ name }) => name === `mq-ringmq-${index}`)!
  }

  /** Installs or upgrades the release, and returns what Helm printed. */
  async apply (values = '', flags: readonly string[] = [], from = chart): Promise<string> {
    // The manual's steps append to this file.
    writeFileSync('values.yaml', `${sharedMachine}\n${values.replace(/^ {4}/gm, '')}\n`)
    const { stdout, stderr } = await run('helm', 'upgrade', '--install', 'mq', from, '--values=values.yaml', ...flags)
    assert.doesNotMatch(stdout + stderr, /warning/i)
    return stdout
  }

  /** Resolves when Kubernetes says that all pods are up to date and ready. */
  async rolledOut (): Promise<void> {
    await kubectl('rollout status statefulset/mq-ringmq')
  }

  /** Resolves when a pod's successor is ready. */
  async replaced (old: Pod): Promise<void> {
    const isSuccessor = (pod: Pod): boolean => pod !== old && pod.name === old.name && pod.isReady
    await poll(() => this.kubelet.history.some(isSuccessor), `a new ${old.name} is ready`)
    await this.rolledOut()
  }

  /** Waits for the backup job `name`, and returns the backup's id. */
  async backupOf (name: string): Promise<string> {
    await kubectl(`wait job/${name} --for=condition=complete --timeout=3m`)
    const { log, manifest: { metadata: { labels } } } = this.kubelet.history.findLast(pod => pod.name.startsWith(name))!
    for (const { spec: { selector } } of await list('services --selector=app.kubernetes.io/instance=mq')) {
      assert.notDeepEqual({ ...labels, ...selector }, labels, 'no Service sends clients to the pod of a backup')
    }
    return /\d{8}-\d{6}-\w+/.exec(log)![0]
  }

  /** Follows the manual's steps for a restore, and calls `check` when the brokers are ready after each. */
  async restore (id: string, check: () => Promise<unknown>): Promise<void> {
    const [install, upgrade, cleanUp] = commandsOf('Restore a backup') as [string, string, string]
    const claims = async () =>
      new Set((await list('pvc --selector=app.kubernetes.io/instance=mq')).map(({ metadata }) => metadata.uid))
    const oldClaims = await claims()
    await assert.rejects(runPasted(`ID=\n${install}`), /ID: parameter null or not set/)
    assert.equal((await list('statefulsets')).length, 1, 'without an id, nothing is removed')
    for (const commands of [install, upgrade]) {
      await runPasted(`ID=${id}\n${commands}`)
      await this.rolledOut()
      await check()
    }
    const allClaims = await claims()
    assert(oldClaims.isSubsetOf(allClaims), 'the old volumes are kept')
    await runPasted(cleanUp)
    assert.notEqual(await this.backupOf('restored'), id)
    assert.deepEqual(await claims(), allClaims.difference(oldClaims))
  }

  /** Removes the release and all that it leaves behind. */
  async destroy (): Promise<void> {
    await run('helm', 'uninstall', 'mq')
    await kubectl('delete jobs,pvc,secrets,configmaps --all')
  }
}

export const commandsOf = (section: string): string[] =>
  sectionsOf('docs/operations/kubernetes.md').find(({ heading }) => heading === section)!.blocks.map(({ code }) =>
    code.replaceAll('deploy/helm/ringmq', `'${chart}'`)
  )

/** Runs the commands that Helm has printed for creating the brokers' Secret. */
export async function followNotes (notes: string): Promise<SecurityFolder> {
  await runPasted(notes.match(/^ +(ringmq security init|kubectl .* create secret) .*/gm)!.join('\n'))
  return new SecurityFolder('security')
}

export async function asAdmin (line: string): Promise<string> {
  const [program, ...words] = [...ringmq, ...line.split(' '), '--profile=security/profile.yaml', '--timeout=60s']
  return (await runProgram(program!, words, { withinMs: rolloutMsMax })).stdout
}

/** Like `until`, but it checks only once a second, and waits as long as a rollout may take. */
export async function poll (holds: () => boolean | Promise<boolean>, what = String(holds)): Promise<void> {
  for (const end = performance.now() + rolloutMsMax; !await holds(); await sleep(1000)) {
    assert(performance.now() < end, `not within ${rolloutMsMax / 1000} s: ${what}`)
  }
}
