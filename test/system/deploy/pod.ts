/** Resolves a pod's references to Secrets, ConfigMaps, claims and Services, as a kubelet and DNS would. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { ContainerSpec } from './container.ts'

/** @param claimsRoot  the folder that holds a subfolder for each claim */
export function containerOf ({ metadata, spec }: any, objects: readonly any[], claimsRoot: string): ContainerSpec {
  const [{ args, env = [], envFrom = [], ports, volumeMounts, readinessProbe }] = spec.containers
  const portOf = (name: string): number => ports.find((port: any) => port.name === name).containerPort
  const find = (kind: string, name: string) =>
    objects.find(object => object.kind === kind && object.metadata.name === name) ?? assert.fail(`no ${kind} ${name}`)

  function secretEntries ({ secretName, name = secretName, items }: any): Array<[string, string]> {
    const { data } = find('Secret', name)
    return (items ?? Object.keys(data).map(key => ({ key, path: key })))
      .map(({ key, path }: any) => [path, Buffer.from(data[key], 'base64').toString()])
  }

  function sourceOf ({ configMap, secret, projected, persistentVolumeClaim: claim }: any = {}) {
    if (claim) return join(claimsRoot, find('PersistentVolumeClaim', claim.claimName).metadata.uid)
    if (configMap) return find('ConfigMap', configMap.name).data
    const secrets = secret ? [secret] : projected?.sources.map((source: any) => source.secret) ?? []
    return Object.fromEntries(secrets.flatMap(secretEntries))
  }

  const fieldOf = (path: string): string =>
    path === 'metadata.name' ? metadata.name : metadata.labels[/^metadata\.labels\['(.*)'\]$/.exec(path)![1]!] ?? ''
  const variables = Object.fromEntries([
    ...envFrom.flatMap(({ secretRef }: any) => secretEntries(secretRef)),
    ...env.map(({ name, value, valueFrom }: any) => [name, value ?? fieldOf(valueFrom.fieldRef.fieldPath)])
  ])
  const services = objects.filter(({ kind, spec }) =>
    kind === 'Service' && spec.selector !== undefined &&
    Object.entries(spec.selector).every(([label, value]) => metadata.labels[label] === value)
  )
  const ownNames = spec.subdomain === undefined ? [] : [`${metadata.name}.${spec.subdomain}`]
  return {
    hostNames: [...ownNames, ...services.map(service => service.metadata.name)]
      .map(name => `${name}.default.svc.cluster.local`),
    args: args.map((word: string) => word.replace(/\$\((\w+)\)/g, (_, name: string) => variables[name])),
    env: variables,
    mounts: Object.fromEntries(volumeMounts.map(({ name, mountPath }: any) => [
      mountPath,
      sourceOf(spec.volumes.find((volume: any) => volume.name === name))
    ])),
    published: Object.fromEntries(
      services.flatMap(({ spec }) => spec.ports).filter(port => port.nodePort)
        .map(({ nodePort, targetPort }) => [nodePort, portOf(targetPort)])
    ),
    probe: readinessProbe && `http://pod:${portOf(readinessProbe.httpGet.port)}${readinessProbe.httpGet.path}`
  }
}
