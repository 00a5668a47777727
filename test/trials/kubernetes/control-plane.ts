/** Kubernetes' API server and controllers on the loopback address. Use it only inside namespaces, which end them. */
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Server } from '../../support/process-stats.ts'
import { env, run } from '../../system/deploy/tools.ts'

/** Runs kubectl with arguments that contain no spaces, and returns its output. A warning counts as a failure. */
export async function kubectl (line: string): Promise<string> {
  return (await run('kubectl', '--warnings-as-errors', ...line.split(' '))).stdout
}

export const list = async (kinds: string): Promise<any[]> => JSON.parse(await kubectl(`get ${kinds} -o json`)).items

/** Starts the servers, and points kubectl and Helm at them. They keep their files in the current folder. */
export async function startControlPlane (): Promise<void> {
  const token = randomUUID()
  writeFileSync('tokens.csv', `${token},admin,admin,system:masters\n`)
  await run('openssl', 'genrsa', '-out', 'accounts.key', '2048')
  process.env.KUBECONFIG = join(process.cwd(), 'kubeconfig')
  process.env.KUBECACHEDIR = join(process.cwd(), 'cache')
  await kubectl('config set-cluster trial --server=https://127.0.0.1:6443 --certificate-authority=certs/apiserver.crt')
  await kubectl(`config set-credentials admin --token=${token}`)
  await kubectl('config set-context trial --cluster=trial --user=admin')
  await kubectl('config use-context trial')

  await start('etcd', ['--data-dir=etcd', '--unsafe-no-fsync'], async () => await fetch('http://127.0.0.1:2379/health'))
  await start('kube-apiserver', [
    '--etcd-servers=http://127.0.0.1:2379',
    '--bind-address=127.0.0.1',
    '--cert-dir=certs',
    '--token-auth-file=tokens.csv',
    '--service-cluster-ip-range=10.78.0.0/24',
    '--service-account-issuer=https://127.0.0.1:6443',
    '--service-account-key-file=accounts.key',
    '--service-account-signing-key-file=accounts.key'
  ], async () => await kubectl('get --raw /readyz'))
  await start('kube-controller-manager', [
    '--kubeconfig=kubeconfig',
    '--secure-port=0',
    '--leader-elect=false',
    '--controllers=statefulset,job,serviceaccount,garbagecollector,pvc-protection'
  ], async () => await kubectl('get serviceaccount default'))
  await kubectl('label namespace default pod-security.kubernetes.io/enforce=restricted')
}

/** Resolves when `probe` no longer throws. */
async function start (command: string, args: string[], probe: () => Promise<unknown>): Promise<void> {
  await Server.start({ name: command, command, args, env, logFile: `${command}.log` }, async () => {
    await new Promise(resolve => setTimeout(resolve, 500))
    return await probe().then(() => true)
  }, 180_000)
}
