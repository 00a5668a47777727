/** Kubernetes' API server and controllers on the loopback address. Use it only inside namespaces, which end them. */
import { randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { json } from 'node:stream/consumers'
import { runProgram, Server } from '../../support/process-stats.ts'
import { installMsMax, installOnce } from '../../support/programs/install-once.ts'
import { env, run } from '../../system/deploy/tools.ts'
import { nodeAddress, serviceRange } from './node/network.ts'

const packages = ['kubernetes-server=1.34', 'kubernetes-client=1.34', 'etcd']
const server = 'https://127.0.0.1:6443'
const token = randomUUID()
let ca: Buffer | undefined
/** The limit of a command that waits for a whole rollout. */
export const rolloutMsMax = 600_000

/** Call it before entering the namespaces, which have no network. */
export async function installKubernetes (): Promise<void> {
  await installOnce(
    'kubernetes',
    packages,
    async folder =>
      await runProgram('micromamba', ['create', '-y', '-p', folder, '-c', 'conda-forge', ...packages], {
        withinMs: installMsMax
      })
  )
}

/** Runs kubectl with arguments that contain no spaces, and returns its output. A warning counts as a failure. */
export async function kubectl (line: string): Promise<string> {
  return (await runProgram('kubectl', ['--warnings-as-errors', ...line.split(' ')], { env, withinMs: rolloutMsMax }))
    .stdout
}

export const list = async (kinds: string): Promise<any[]> => JSON.parse(await kubectl(`get ${kinds} -o json`)).items

/** Sends a request to the core API, which costs much less than a run of kubectl. */
export async function call (method: string, path: string, body?: object): Promise<{ status: number, body: any }> {
  const response = await send(method, path, body)
  return { status: response.statusCode!, body: await json(response) }
}

/** Passes all objects of a kind to `onChange`, now and after each change, until the process ends. */
export async function watch (kind: string, onChange: (objects: any[]) => void): Promise<never> {
  const path = `${kind.toLowerCase()}s`
  // The server ends each watch after a while.
  while (true) {
    const { items, metadata: { resourceVersion } } = (await call('GET', path)).body
    const objects = new Map<string, any>(items.map((object: any) => [object.metadata.uid, object]))
    onChange(items)
    for await (const line of createInterface(await send('GET', `${path}?watch=1&resourceVersion=${resourceVersion}`))) {
      const { type, object } = JSON.parse(line)
      if (type === 'DELETED') objects.delete(object.metadata.uid)
      if (type === 'ADDED' || type === 'MODIFIED') objects.set(object.metadata.uid, object)
      onChange([...objects.values()])
    }
  }
}

async function send (method: string, path: string, body?: object): Promise<IncomingMessage> {
  const text = JSON.stringify(body) ?? ''
  const headers = {
    authorization: `Bearer ${token}`,
    'content-type': method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json',
    'content-length': Buffer.byteLength(text)
  }
  return await new Promise((resolve, reject) => {
    request(`${server}/api/v1/${path}`, { method, headers, ca }, resolve).on('error', reject).end(text)
  })
}

/** Starts the servers, and points kubectl and Helm at them. They keep their files in the current folder. */
export async function startControlPlane (): Promise<void> {
  writeFileSync('tokens.csv', `${token},admin,admin,system:masters\n`)
  await run('openssl', 'genrsa', '-out', 'accounts.key', '2048')
  process.env.KUBECONFIG = join(process.cwd(), 'kubeconfig')
  process.env.KUBECACHEDIR = join(process.cwd(), 'cache')
  await kubectl(`config set-cluster trial --server=${server} --certificate-authority=certs/apiserver.crt`)
  await kubectl(`config set-credentials admin --token=${token}`)
  await kubectl('config set-context trial --cluster=trial --user=admin')
  await kubectl('config use-context trial')

  await start(
    'etcd',
    ['--data-dir=etcd', '--unsafe-no-fsync'],
    async () => (await fetch('http://127.0.0.1:2379/health')).ok
  )
  await start('kube-apiserver', [
    '--etcd-servers=http://127.0.0.1:2379',
    '--bind-address=127.0.0.1',
    '--cert-dir=certs',
    '--token-auth-file=tokens.csv',
    `--advertise-address=${nodeAddress[4]}`,
    `--service-cluster-ip-range=${serviceRange}`,
    `--service-account-issuer=${server}`,
    '--service-account-key-file=accounts.key',
    '--service-account-signing-key-file=accounts.key'
  ], async () => {
    ca = readFileSync('certs/apiserver.crt')
    return await exists('namespaces/default/services/kubernetes')
  })
  await start('kube-controller-manager', [
    '--kubeconfig=kubeconfig',
    '--secure-port=0',
    '--leader-elect=false',
    '--controllers=statefulset,job,disruption,serviceaccount,garbagecollector,pvc-protection'
  ], async () => await exists('namespaces/default/serviceaccounts/default'))
  await kubectl('label namespace default pod-security.kubernetes.io/enforce=restricted')
}

const exists = async (path: string): Promise<boolean> => (await call('GET', path)).status === 200

async function start (command: string, args: string[], isUp: () => Promise<boolean>): Promise<void> {
  await Server.start({ name: command, command, args, env, logFile: `${command}.log` }, async () => {
    await new Promise(resolve => setTimeout(resolve, 500))
    return await isUp()
  }, 180_000)
}
