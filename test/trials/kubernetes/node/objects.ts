/** The objects of Kubernetes that the node knows. They come from the API server, or straight from Helm. */

export class MissingObject extends Error {}

export class Objects {
  readonly #byKind = new Map<string, readonly any[]>()

  set (kind: string, objects: readonly any[]): void {
    this.#byKind.set(kind, objects)
  }

  all (kind: string): readonly any[] {
    return this.#byKind.get(kind) ?? []
  }

  /** @throws MissingObject */
  get (kind: string, namespace: string, name: string): any {
    const object = this.all(kind).find(({ metadata }) => metadata.namespace === namespace && metadata.name === name)
    if (object === undefined) throw new MissingObject(`there is no ${kind} ${name}`)
    return object
  }
}
