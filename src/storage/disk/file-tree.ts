/**
 * The namespace of an in-memory disk: the file at each path, and the folders that were created. A folder also exists
 * implicitly while it contains a file. As on Windows, a backslash in a path is the same as a slash.
 */
export class FileTree<File> {
  readonly #files = new Map<string, File>()
  readonly #folders = new Set<string>()
  /**
   * An index of the names in each folder, with the number of files and created folders at or below each name. Every
   * partition lists its folder when it opens, and without the index that would scan the files of all partitions.
   */
  readonly #names = new Map<string, Map<string, number>>()

  get (path: string): File | undefined {
    return this.#files.get(withSlashes(path))
  }

  set (path: string, file: File): void {
    path = withSlashes(path)
    if (!this.#files.has(path)) this.#count(path, 1)
    this.#files.set(path, file)
  }

  delete (path: string): void {
    path = withSlashes(path)
    if (this.#files.delete(path)) this.#count(path, -1)
  }

  entries (): Array<[path: string, file: File]> {
    return [...this.#files]
  }

  makeFolder (path: string): void {
    path = withSlashes(path)
    if (!this.#folders.has(path)) this.#count(path, 1)
    this.#folders.add(path)
  }

  hasFolder (path: string): boolean {
    path = withSlashes(path)
    return this.#folders.has(path) || this.#below(path).some(name => this.#files.has(name))
  }

  list (path: string): string[] {
    return [...this.#names.get(withSlashes(path))?.keys() ?? []].sort()
  }

  moveFolder (from: string, to: string): void {
    from = withSlashes(from)
    for (const name of [from, ...this.#below(from)]) {
      const file = name === from ? undefined : this.#files.get(name)
      if (file !== undefined) {
        this.delete(name)
        this.set(movedPath(name, from, to), file)
      }
      if (this.#folders.has(name)) {
        this.#forgetFolder(name)
        this.makeFolder(movedPath(name, from, to))
      }
    }
  }

  removeFolder (path: string): void {
    path = withSlashes(path)
    for (const name of [...this.#below(path)]) {
      this.delete(name)
      this.#forgetFolder(name)
    }
    this.#forgetFolder(path)
  }

  /** Yields the paths of all files and folders inside a folder. */
  *#below (folder: string): Generator<string> {
    for (const name of this.#names.get(folder)?.keys() ?? []) {
      yield `${folder}/${name}`
      yield* this.#below(`${folder}/${name}`)
    }
  }

  #forgetFolder (path: string): void {
    if (this.#folders.delete(path)) this.#count(path, -1)
  }

  /** Updates the name index of every ancestor folder when a path is added (1) or removed (-1). */
  #count (path: string, change: 1 | -1): void {
    const [root, ...steps] = path.split('/')
    let folder = root!
    for (const name of steps) {
      const names = this.#names.get(folder) ?? new Map<string, number>()
      const count = (names.get(name) ?? 0) + change
      if (count > 0) names.set(name, count)
      else names.delete(name)
      if (names.size > 0) this.#names.set(folder, names)
      else this.#names.delete(folder)
      folder += `/${name}`
    }
  }
}

const withSlashes = (path: string): string => path.includes('\\') ? path.replaceAll('\\', '/') : path

export function isIn (path: string, folder: string): boolean {
  return path.startsWith(folder) && path[folder.length] === '/'
}

/** Returns what `path` becomes when the folder `from` is moved to `to`. */
export function movedPath (path: string, from: string, to: string): string {
  return path === from || isIn(path, from) ? to + path.slice(from.length) : path
}
