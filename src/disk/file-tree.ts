/**
 * The namespace of an in-memory disk: the file at each path, and the folders that were created. A folder also exists
 * implicitly while it contains a file.
 */
export class FileTree<File> {
  readonly #files = new Map<string, File>()
  readonly #folders = new Set<string>()

  get (path: string): File | undefined {
    return this.#files.get(path)
  }

  set (path: string, file: File): void {
    this.#files.set(path, file)
  }

  delete (path: string): void {
    this.#files.delete(path)
  }

  /** Returns all files with their paths. */
  entries (): Array<[path: string, file: File]> {
    return [...this.#files]
  }

  makeFolder (path: string): void {
    this.#folders.add(path)
  }

  hasFolder (path: string): boolean {
    if (this.#folders.has(path)) return true
    for (const name of this.#files.keys()) if (isIn(name, path)) return true
    return false
  }

  /** Returns the sorted names in the folder. */
  list (path: string): string[] {
    const names = new Set<string>()
    for (const name of [...this.#files.keys(), ...this.#folders]) {
      if (isIn(name, path)) names.add(name.slice(path.length + 1).split('/')[0]!)
    }
    return [...names].sort()
  }

  /** Moves a folder with its contents. */
  moveFolder (from: string, to: string): void {
    for (const [name, file] of [...this.#files]) {
      if (!isIn(name, from)) continue
      this.#files.delete(name)
      this.#files.set(movedPath(name, from, to), file)
    }
    for (const name of [...this.#folders]) {
      const moved = movedPath(name, from, to)
      if (moved === name) continue
      this.#folders.delete(name)
      this.#folders.add(moved)
    }
  }

  /** Removes a folder with its contents. */
  removeFolder (path: string): void {
    for (const name of [...this.#files.keys()]) if (isIn(name, path)) this.#files.delete(name)
    for (const name of [...this.#folders]) if (name === path || isIn(name, path)) this.#folders.delete(name)
  }
}

export function isIn (path: string, folder: string): boolean {
  return path.startsWith(folder) && path[folder.length] === '/'
}

/** Returns what `path` becomes when the folder `from` is moved to `to`. */
export function movedPath (path: string, from: string, to: string): string {
  return path === from || isIn(path, from) ? to + path.slice(from.length) : path
}
