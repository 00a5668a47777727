/**
 * Modal dialogs. An action's dialog is rendered at the root of the page, so it stays open when a data refresh removes
 * the table row whose button opened it.
 */
import type { ComponentChildren, VNode } from 'preact'
import { useId, useLayoutEffect, useRef } from 'preact/hooks'
import { useAddress } from '../state/address.ts'
import { Store, useStore } from '../state/store.ts'
import { Button, type Parent, type Tone } from './basics.tsx'
import { Outage } from './freshness.tsx'
import { Icon } from './icon.tsx'

const current = new Store<VNode | undefined>(undefined)
const toast = new Store<{ text: string, tone: Tone } | undefined>(undefined)
const toastMs = 6000
let toastTimer: ReturnType<typeof setTimeout> | undefined

export function openDialog (dialog: VNode): void {
  current.set(dialog)
}

export function closeDialog (): void {
  current.set(undefined)
}

/** Reports the outcome of an action. */
export function announce (text: string, tone: Tone = 'good'): void {
  toast.set({ text, tone })
  clearTimeout(toastTimer)
  toastTimer = setTimeout(() => toast.set(undefined), toastMs)
}

export function Overlays (): VNode {
  const shown = useStore(toast)
  const toasts = useRef<HTMLDivElement>(null)
  // Hide and show the toast again, because browsers stack the last shown element on top, even of an open dialog.
  useLayoutEffect(() => {
    toasts.current!.togglePopover(false)
    toasts.current!.togglePopover(true)
  }, [shown])
  return <>
    {useStore(current)}
    <div ref={toasts} popover='manual' class='toasts' role='status'>
      {shown && <p class={shown.tone}>
        <Icon name={shown.tone} />
        {shown.text}
      </p>}
    </div>
  </>
}

/** A modal dialog. The kind `drawer` slides in from the side, and is used for the details of a table row. */
export function Dialog (
  { title, kind, onClose = closeDialog, children }: Parent & {
    title: string
    kind?: 'drawer' | 'wide' | undefined
    onClose?: () => void
  }
): VNode {
  const element = useRef<HTMLDialogElement>(null)
  const id = useId()
  useLayoutEffect(() => {
    const dialog = element.current!
    const opener = document.activeElement as HTMLElement | null
    dialog.showModal()
    dialog.querySelector<HTMLElement>('input, select, textarea')?.focus()
    return () => queueMicrotask(() => opener?.focus({ preventScroll: true }))
  }, [])
  // After Escape, the event `close` can come so late that it would close the next dialog. `cancel` comes at once.
  const onDismiss = (event: Event): void => {
    if (event.target !== element.current) return // a file picker was cancelled, or this dialog is gone
    event.preventDefault()
    onClose()
  }
  return <dialog
    ref={element}
    class={kind}
    aria-labelledby={id}
    onCancel={onDismiss}
    onClose={onDismiss}
    onMouseDown={event => kind === 'drawer' && event.target === element.current && onClose()}>
    <header>
      <h2 id={id}>{title}</h2>
      <Button kind='quiet' icon='close' label='Close' onClick={onClose} />
    </header>
    {children}
  </dialog>
}

/** Shows the table row that a `parameter` of the URL's query names. Closing it removes that parameter. */
export function Drawer (
  { title, parameter, footer, children }: Parent & { title: string, parameter: string, footer: ComponentChildren }
): VNode {
  const { change } = useAddress()
  return <Dialog kind='drawer' title={title} onClose={() => change({ [parameter]: undefined })}>
    <div class='body'>
      <Outage />
      {children}
    </div>
    {footer && <footer>{footer}</footer>}
  </Dialog>
}
