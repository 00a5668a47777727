/** A sortable table. A long one renders only the rows in view, so its cost does not grow with the cluster. */
import { elementScroll, observeElementOffset, observeElementRect, Virtualizer } from '@tanstack/virtual-core'
import type { ComponentChildren, RefObject, VNode } from 'preact'
import { useLayoutEffect, useMemo, useReducer, useRef, useState } from 'preact/hooks'
import { useAddress } from '../state/address.ts'
import type { Polled } from '../state/polling.ts'
import { fairWidths, flexiblePixelsMin } from '../text/column-widths.ts'
import { count, type Known } from '../text/format.ts'
import { Empty, Time } from './basics.tsx'
import { Icon } from './icon.tsx'
import { Loaded } from './page.tsx'

export interface Column<Row> {
  readonly title: string
  /** Is shown in place of the title. */
  readonly heading?: VNode
  /** The value that sorts the column. Without `cell`, it is also what the column shows. */
  readonly value?: (row: Row) => string | Known
  readonly cell?: (row: Row) => ComponentChildren
  /** The width in pixels. Columns without one share the remaining space. */
  readonly width?: number
  readonly isNumber?: boolean
  /** Whether long content continues on a second line, which still fits into the row. */
  readonly wraps?: boolean
  /** Whether the column is hidden on narrow screens, such as phones. */
  readonly isMinor?: boolean
}

export function numberColumn<Row> (
  title: string,
  value: (row: Row) => Known,
  { format = count, ...rest }: Partial<Column<Row>> & { format?: (value: Known) => string } = {}
): Column<Row> {
  return { title, value, cell: row => format(value(row)), width: 112, isNumber: true, ...rest }
}

export function linkColumn<Row> (
  title: string,
  value: (row: Row) => string | number,
  hrefOf: (row: Row) => string,
  rest: Partial<Column<Row>> = {}
): Column<Row> {
  return { title, value, cell: row => <a href={hrefOf(row)}>{value(row)}</a>, ...rest }
}

/** A column that shows a time as its distance from now. */
export function timeColumn<Row> (title: string, value: (row: Row) => Known, rest: Partial<Column<Row>>): Column<Row> {
  return { title, value, cell: row => <Time ms={value(row)} />, ...rest }
}

export function actionsColumn<Row> (width: number, cell: (row: Row) => ComponentChildren): Column<Row> {
  return { title: 'Actions', width, isNumber: true, cell: row => <span class='row-actions'>{cell(row)}</span> }
}

export interface TableProps<Row> {
  readonly label: string
  readonly rows: readonly Row[]
  readonly columns: ReadonlyArray<Column<Row> | false>
  readonly keyOf: (row: Row) => string | number
  /** The title of the column by which the table is initially sorted. A leading `-` means descending order. */
  readonly sort?: string
  /** Returns the text of a row that is matched against the search box (the URL's `filter` parameter). */
  readonly textOf?: (row: Row) => string
  readonly empty?: ComponentChildren
  /** Runs at a click anywhere in a row. For the keyboard, one of its cells must be a button. */
  readonly onOpen?: (row: Row) => void
}

/** The style sheet gives every row this height. */
const rowPixels = 44
/** A table up to this length is rendered whole, so that the browser's search and screen readers see all of it. */
const wholeRowsMax = 100
const collator = new Intl.Collator('en', { numeric: true })

/** Whether the style sheets use their layout for phones. */
export const isNarrow = (): boolean => matchMedia('(width < 820px)').matches

export const noMatch = <Empty icon='search' title='Nothing matches the filter'>Shorten or clear it.</Empty>

export function Table<Row> (props: TableProps<Row>): VNode {
  const { label, keyOf, textOf, onOpen } = props
  const columns = props.columns.filter(column => column !== false)
  const [sort, setSort] = useState(props.sort ?? '')
  const { query } = useAddress()
  const filter = textOf === undefined ? '' : (query.filter ?? '').trim().toLowerCase()
  const rows = useMemo(
    () => sorted(props.rows.filter(row => filter === '' || textOf!(row).toLowerCase().includes(filter)), columns, sort),
    [props.rows, filter, sort]
  )
  const scroller = useRef<HTMLDivElement>(null)
  const [start, end] = useRowsInView(scroller, rows.length)
  useFittedColumns(scroller, columns, [rows, start])
  const pixelsOf = (shown: ReadonlyArray<Column<Row>>): string =>
    `${shown.reduce((sum, column) => sum + (column.width ?? flexiblePixelsMin), 0)}px`
  const spacer = (rowCount: number): VNode | false =>
    rowCount > 0 && <tr aria-hidden='true' style={{ height: `${rowCount * rowPixels}px` }} />

  if (props.rows.length === 0 && filter === '' && props.empty !== undefined) return <>{props.empty}</>
  if (rows.length === 0 && filter !== '') return noMatch
  return <div class='table' ref={scroller} tabIndex={0} role='group' aria-label={label}>
    <table
      aria-label={label}
      aria-rowcount={rows.length + 1}
      style={{ '--wide': pixelsOf(columns), '--narrow': pixelsOf(columns.filter(column => !column.isMinor)) }}>
      <thead>
        <tr>{columns.map(column => <Heading key={column.title} column={column} sort={sort} onSort={setSort} />)}</tr>
      </thead>
      <tbody>
        {spacer(start)}
        {rows.slice(start, end).map((row, index) =>
          <tr key={keyOf(row)} aria-rowindex={start + index + 2} onClick={onOpen && (() => onOpen(row))}>
            {columns.map(column => {
              const content = column.cell === undefined ? column.value?.(row) : column.cell(row)
              const title = typeof content === 'string' && content.length > 20 ? content : undefined
              return <td key={column.title} class={classOf(column)} title={title}>
                {column.wraps ? <div class='wrapped'>{content}</div> : content}
              </td>
            })}
          </tr>
        )}
        {spacer(rows.length - end)}
      </tbody>
    </table>
  </div>
}

/** A table of the items of a polled list, once they have loaded. */
export function LoadedTable<Row> (
  { from, ...table }: Omit<TableProps<Row>, 'rows'> & { from: Polled<{ readonly items: readonly Row[] }> }
): VNode {
  return <Loaded from={from}>{({ items }) => <Table {...table} rows={items} />}</Loaded>
}

/** A search box that sets the URL's `filter` parameter. Tables with a `textOf` prop then show only matching rows. */
export function Filter ({ label }: { label: string }): VNode {
  const { query, change } = useAddress()
  return <label class='filter'>
    <Icon name='search' />
    <input
      type='search'
      aria-label={label}
      placeholder={label}
      value={query.filter ?? ''}
      onInput={event => change({ filter: event.currentTarget.value || undefined })} />
  </label>
}

function Heading<Row> (
  { column, sort, onSort }: { column: Column<Row>, sort: string, onSort: (sort: string) => void }
): VNode {
  const { title } = column
  const order = sort === title ? 'ascending' : sort === `-${title}` ? 'descending' : undefined
  const descendsNext = order === undefined ? column.isNumber : order === 'ascending'
  return <th
    scope='col'
    class={classOf(column)}
    aria-sort={order}
    style={{ '--width': column.width && `${column.width}px` }}>
    {column.value === undefined
      ? column.heading ?? <span class={title === 'Actions' ? 'unseen' : ''}>{title}</span>
      : <button type='button' onClick={() => onSort(descendsNext ? `-${title}` : title)}>
        {title}
        {order && <Icon name={order === 'ascending' ? 'up' : 'down'} />}
      </button>}
  </th>
}

function classOf<Row> ({ title, isNumber, isMinor }: Column<Row>): string {
  return `${isNumber ? 'number' : ''} ${isMinor ? 'minor' : ''} ${title === 'Actions' ? 'pinned' : ''}`
}

function sorted<Row> (rows: Row[], columns: ReadonlyArray<Column<Row>>, sort: string): Row[] {
  const value = columns.find(column => column.title === sort.replace(/^-/, ''))?.value
  if (value === undefined) return rows
  const sign = sort.startsWith('-') ? -1 : 1
  return rows.map(row => ({ row, key: value(row) ?? -1 }))
    .sort(({ key: a }, { key: b }) =>
      sign * (typeof a === 'number' && typeof b === 'number' ? a - b : collator.compare(String(a), String(b)))
    )
    .map(({ row }) => row)
}

/** Changes the columns' own widths only if those cut something, or push a column out of view. */
function useFittedColumns (
  scroller: RefObject<HTMLDivElement | null>,
  columns: ReadonlyArray<{ readonly title: string, readonly width?: number, readonly wraps?: boolean }>,
  content: readonly unknown[]
): void {
  // A column's need never shrinks, so that the table stays calm while figures change or rows scroll by.
  const [needsByTitle] = useState(() => new Map<string, number>())
  useLayoutEffect(() => {
    const fit = (): void => {
      const table = scroller.current?.querySelector('table')
      if (!table) return
      const { clientWidth, scrollLeft } = scroller.current!
      const headings = [...table.querySelectorAll('th')]
      const measure = (): number[] => headings.map(heading => Math.ceil(heading.getBoundingClientRect().width))
      table.classList.remove('fitted')
      const widths = measure()
      table.classList.add('measured')
      const needs = measure().map((width, index) => {
        const { title } = columns[index]!
        needsByTitle.set(title, width && Math.max(width, needsByTitle.get(title) ?? 0))
        return needsByTitle.get(title)!
      })
      table.classList.remove('measured')
      if (needs.some((need, index) => need > widths[index]!) || table.offsetWidth > clientWidth) {
        // On a phone, text gives way to figures and buttons, and most of all in a preview.
        const textPixels = isNarrow() && table.closest('form') ? flexiblePixelsMin / 2 : flexiblePixelsMin
        const floors = columns.map(({ width = textPixels, wraps }) =>
          wraps && isNarrow() ? Math.min(width, textPixels) : width
        )
        const fitted = fairWidths(needs, floors, clientWidth)
        for (const [index, { style }] of headings.entries()) style.setProperty('--fitted', `${fitted[index]}px`)
        table.classList.add('fitted')
      }
      scroller.current!.scrollLeft = scrollLeft
    }
    fit()
    addEventListener('resize', fit)
    return () => removeEventListener('resize', fit)
  }, [...content, columns.length])
}

/** Returns the start and the exclusive end of the rows to render. */
function useRowsInView (scroller: RefObject<HTMLDivElement | null>, rowCount: number): [number, number] {
  const [, render] = useReducer<number, void>(renders => renders + 1, 0)
  const options = {
    count: rowCount,
    enabled: rowCount > wholeRowsMax,
    overscan: 12,
    initialRect: { width: innerWidth, height: innerHeight },
    estimateSize: () => rowPixels,
    getScrollElement: () => scroller.current,
    onChange: () => render(),
    scrollToFn: elementScroll,
    observeElementRect,
    observeElementOffset
  }
  const [virtualizer] = useState(() => new Virtualizer<HTMLDivElement, HTMLElement>(options))
  virtualizer.setOptions(options)
  useLayoutEffect(() => virtualizer._didMount(), [])
  useLayoutEffect(() => virtualizer._willUpdate())
  const items = virtualizer.getVirtualItems()
  return items.length === 0 ? [0, Math.min(rowCount, wholeRowsMax)] : [items[0]!.index, items.at(-1)!.index + 1]
}
