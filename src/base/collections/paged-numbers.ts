const pageBits = 7
const pageSize = 1 << pageBits

/** A sparse array of numbers that default to 0. It allocates only the pages that contain a non-zero value. */
export class PagedNumbers {
  /** Each page has one extra element at its end, which counts the page's non-zero values. */
  #pages: Array<Float64Array | undefined> = []
  #pageCount = 0

  get isEmpty (): boolean {
    return this.#pageCount === 0
  }

  get (index: number): number {
    return this.#pageCount === 0 ? 0 : this.#pages[index >>> pageBits]?.[index & pageSize - 1] ?? 0
  }

  set (index: number, value: number): void {
    const old = this.get(index)
    if (value === old) return
    const page = this.#pages[index >>> pageBits] ?? this.#addPage(index >>> pageBits)
    page[index & pageSize - 1] = value
    if (old === 0) page[pageSize]!++
    else if (value === 0 && --page[pageSize]! === 0) this.#removePage(index >>> pageBits)
  }

  #addPage (number: number): Float64Array {
    const page = this.#pages[number] = sparePages.pop() ?? new Float64Array(pageSize + 1)
    this.#pageCount++
    return page
  }

  #removePage (number: number): void {
    if (sparePages.length < sparePagesMax) sparePages.push(this.#pages[number]!)
    this.#pages[number] = undefined
    if (--this.#pageCount === 0) this.#pages = []
  }
}

/** Empty pages are reused, because a value that is set and cleared in turn would otherwise allocate each time. */
const sparePages: Float64Array[] = []
const sparePagesMax = 64
