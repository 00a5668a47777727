/** Fills a pod's volumes and variables from ConfigMaps, Secrets and its own fields, with a kubelet's owners and modes. */
import assert from 'node:assert/strict'
import { chmodSync, chownSync, existsSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { MissingObject, type Objects } from './objects.ts'

type Entries = Array<[name: string, text: string]>

export class Volumes {
  readonly #pod: any
  readonly #objects: Objects
  readonly #nodeFolder: string
  readonly #folders = new Map<string, string>()
  readonly #contents = new Map<string, string>()
  #version = 0

  constructor (pod: any, objects: Objects, nodeFolder: string) {
    this.#pod = pod
    this.#objects = objects
    this.#nodeFolder = nodeFolder
  }

  folderOf (volume: string): string {
    return this.#folders.get(volume)!
  }

  /** Creates or updates the volumes. One whose source is missing stays as it is. @returns whether none is missing */
  sync (): boolean {
    let isComplete = true
    for (const volume of this.#pod.spec.volumes ?? []) {
      try {
        if (!this.#folders.has(volume.name)) this.#create(volume)
        if (!volume.emptyDir && !volume.persistentVolumeClaim) this.#project(volume)
      } catch (error) {
        if (!(error instanceof MissingObject)) throw error
        isComplete = false
      }
    }
    return isComplete
  }

  variablesOf ({ env = [], envFrom = [] }: any): Record<string, string> {
    const variables = Object.fromEntries(envFrom.flatMap(({ secretRef }: any) => this.#read({ secret: secretRef })))
    for (const { name, value = '', valueFrom } of env) {
      variables[name] = valueFrom ? this.#field(valueFrom) : expand(value, variables)
    }
    return variables
  }

  #create ({ name, persistentVolumeClaim: claim }: any): void {
    const { metadata: { uid, namespace }, spec: { securityContext: { fsGroup } } } = this.#pod
    const id = claim ? this.#objects.get('PersistentVolumeClaim', namespace, claim.claimName).metadata.uid : uid + name
    const folder = join(this.#nodeFolder, 'volumes', id)
    mkdirSync(claim ? join(folder, 'lost+found') : folder, { recursive: true })
    chownSync(folder, 0, fsGroup)
    chmodSync(folder, 0o2775)
    this.#folders.set(name, folder)
  }

  /** All files change at once, because they are links through `..data`, which a rename replaces. */
  #project (volume: any): void {
    const files: Entries = (volume.projected?.sources ?? [volume]).flatMap((source: any) => this.#read(source))
    if (this.#contents.get(volume.name) === String(files)) return
    this.#contents.set(volume.name, String(files))
    const { defaultMode: mode = 0o644 } = volume.projected ?? volume.secret ?? volume.configMap ?? volume.downwardAPI
    const [folder, version] = [this.folderOf(volume.name), `..${++this.#version}`]
    mkdirSync(join(folder, version))
    for (const [name, text] of files) writeFileSync(join(folder, version, name), text, { mode })
    symlinkSync(version, join(folder, '..data_tmp'))
    renameSync(join(folder, '..data_tmp'), join(folder, '..data'))
    for (const [name] of files) if (!existsSync(join(folder, name))) symlinkSync(`..data/${name}`, join(folder, name))
  }

  #read ({ configMap, secret, downwardAPI }: any): Entries {
    if (downwardAPI) return downwardAPI.items.map((item: any) => [item.path, this.#field(item)])
    const { secretName, name = secretName, items } = configMap ?? secret
    const { data } = this.#objects.get(secret ? 'Secret' : 'ConfigMap', this.#pod.metadata.namespace, name)
    return (items ?? Object.keys(data).map(key => ({ key, path: key })))
      .map(({ key, path }: any) => [path, secret ? Buffer.from(data[key], 'base64').toString() : data[key]])
  }

  #field ({ fieldRef: { fieldPath } }: any): string {
    const [, field, key] = /^metadata\.(\w+)(?:\['(.*)'\])?$/.exec(fieldPath) ?? assert.fail(`unknown: ${fieldPath}`)
    const value = this.#pod.metadata[field!]
    return key === undefined ? value : value?.[key] ?? ''
  }
}

/** Replaces `$(NAME)` and `$$`, as Kubernetes does in commands and variables. */
export const expand = (text: string, variables: Record<string, string>): string =>
  text.replace(/\$\$|\$\((\w+)\)/g, (all, name?: string) => name === undefined ? '$' : variables[name] ?? all)
