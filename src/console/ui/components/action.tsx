/**
 * The dialog for an administrative action. It shows a form, a warning if the user lacks the needed permission, a
 * preview of the effect, and the equivalent curl command.
 */
import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { api, type QueryFor } from '../state/api.ts'
import { useMe } from '../state/me.ts'
import { actionsDone, refreshAll, usePolled } from '../state/polling.ts'
import { Problem, send } from '../state/request.ts'
import type { Call } from '../text/command.ts'
import { sentence } from '../text/format.ts'
import { Button, type ButtonProps, Notice } from './basics.tsx'
import { Command } from './code.tsx'
import { announce, closeDialog, Dialog, openDialog } from './dialog.tsx'
import { Input, type Values, valuesOf } from './fields.tsx'
import { Failure, Loaded } from './page.tsx'

export type Right = Pick<QueryFor<'GET /acls/explain'>, 'operation' | 'resourceType' | 'resourceName'>
type Operation = Right['operation']

export const onCluster = (operation: Operation): Right => ({
  operation,
  resourceType: 'Cluster',
  resourceName: 'kafka-cluster'
})
export const onTopic = (operation: Operation, resourceName: string): Right => ({
  operation,
  resourceType: 'Topic',
  resourceName
})
export const onGroup = (operation: Operation, resourceName: string): Right => ({
  operation,
  resourceType: 'Group',
  resourceName
})
export const onTube = (operation: Operation, tube: string): Right => onTopic(operation, `:tube:${tube}`)

interface ActionProps<Result, Preview> {
  readonly title: string
  /** The text of the button that sends the request. */
  readonly submit: string
  readonly isDestructive?: boolean
  readonly needs?: Right
  /** A name that the user must type, before an action that loses data for good. */
  readonly confirm?: string
  readonly call: (values: Values) => Call<Result>
  /** Builds a read-only request that previews the effect. The user can submit only once its response is shown. */
  readonly preview?: (values: Values) => Call<Preview>
  readonly showPreview?: (preview: Preview) => ComponentChildren
  readonly done: (result: Result, values: Values) => string
  readonly warning?: (result: Result) => string | undefined
  /** Returns the URL of the page to open after the action has succeeded. */
  readonly next?: (values: Values, result: Result) => string
  readonly children?: ComponentChildren | ((values: Values) => ComponentChildren)
}

const typingPauseMs = 300

export function Action<Result, Preview> (props: ActionProps<Result, Preview>): VNode {
  const { children, confirm } = props
  const form = useRef<HTMLFormElement>(null)
  const [{ values, isValid }, setForm] = useState({ values: {} as Values, isValid: false })
  const [problem, setProblem] = useState<Problem>()
  const [isSending, setSending] = useState(false)
  const [showsCommand, setShowsCommand] = useState(false)

  const read = (): void => {
    const next = {
      values: valuesOf(form.current!),
      isValid: form.current!.querySelector(':invalid:not([name=confirm])') === null
    }
    setForm(previous => JSON.stringify(previous) === JSON.stringify(next) ? previous : next)
  }
  // Read the form again after every render, because a render can add or remove fields.
  useLayoutEffect(read)

  const wanted = isValid ? props.preview?.(values) : undefined
  const settled = useSettled(wanted)
  const preview = usePolled(settled, { isBackground: true })
  const isPreviewed = props.preview === undefined || !isValid || (settled !== undefined && preview.data !== undefined)

  const submit = async (event: Event): Promise<void> => {
    event.preventDefault()
    if (isSending) return
    const sent = valuesOf(form.current!)
    setSending(true)
    setProblem(undefined)
    try {
      let warning: string | undefined
      const result = await send(props.call(sent), undefined, text => {
        warning = text
      })
      warning ??= props.warning?.(result)
      announce(props.done(result, sent))
      // The user may have closed this dialog and opened another while the request was in flight.
      if (form.current !== null) {
        closeDialog()
        if (props.next !== undefined) navigate(props.next(sent, result))
      }
      if (warning !== undefined) openDialog(<Warning done={props.done(result, sent)} text={warning} />)
      actionsDone.set(actionsDone.value + 1)
    } catch (error) {
      if (form.current === null) announce(`${props.title}: ${Problem.from(error).message}`, 'bad')
      setProblem(Problem.from(error))
    }
    setSending(false)
    // Defer the refresh until any navigation is done, or the old screen would request what the action just deleted.
    setTimeout(refreshAll)
  }

  return <Dialog title={props.title} kind={props.preview && 'wide'}>
    <form ref={form} onInput={read} onChange={read} onSubmit={submit}>
      <div class='body'>
        {props.needs && <MissingRight right={props.needs} />}
        {typeof children === 'function' ? children(values) : children}
        {wanted && <section class='part' aria-label='Preview'>
          <h3>Preview</h3>
          <Loaded from={preview}>{data => props.showPreview!(data)}</Loaded>
        </section>}
        {confirm !== undefined &&
          <Input name='confirm' label='Type the name to confirm' placeholder={confirm} required />}
        <details onToggle={event => setShowsCommand(event.currentTarget.open)}>
          <summary>As a curl command</summary>
          {showsCommand &&
            (isValid ? <Command call={props.call(values)} /> : <p class='muted'>Fill in the form first.</p>)}
        </details>
      </div>
      <footer>
        {problem && <Failure problem={problem} />}
        <Button onClick={closeDialog}>Back</Button>
        <button
          type='submit'
          class={`button ${props.isDestructive ? 'danger' : 'primary'}`}
          disabled={isSending || !isPreviewed || values.confirm !== confirm}>
          {props.submit}
        </button>
      </footer>
    </form>
  </Dialog>
}

/** A warning stays until the user closes it, because a toast would vanish before it is read. */
function Warning ({ done, text }: { done: string, text: string }): VNode {
  return <Dialog title='Warning'>
    <div class='body'>
      <Notice tone='warning' title={done}>{sentence(text)}</Notice>
    </div>
  </Dialog>
}

/** A button that opens a dialog. The dialog keeps the data that it was opened with. */
export function Opener ({ dialog, ...button }: Omit<ButtonProps, 'onClick'> & { dialog: VNode }): VNode {
  return <Button {...button} onClick={() => openDialog(dialog)} />
}

/** `isGranted` is false until the broker has responded. */
export function useRight (right: Right) {
  const me = useMe()
  const call = me.isRestricted ? api('GET /acls/explain', { query: right }) : undefined
  const { data } = usePolled(call, { isBackground: true })
  return { data, isGranted: !me.isRestricted || (data !== undefined && (data.isAllowed || !data.isEnforced)) }
}

export function MissingRight ({ right }: { right: Right }): VNode | null {
  const { data, isGranted } = useRight(right)
  if (data === undefined || isGranted) return null
  const resource = right.resourceType === 'Cluster' ? 'the cluster' : `${right.resourceType} “${right.resourceName}”`
  return <Notice tone='warning' title='You lack a right.'>
    This needs {right.operation} on {resource}. An administrator can grant it to {data.principal} under Access.
  </Notice>
}

/** Debounces `call`: returns it once the user has paused typing, and undefined until then. */
function useSettled<Result> (call: Call<Result> | undefined): Call<Result> | undefined {
  const key = JSON.stringify(call)
  const [settledKey, setSettledKey] = useState<string>()
  useEffect(() => {
    const timer = setTimeout(() => setSettledKey(key), settledKey === undefined ? 0 : typingPauseMs)
    return () => clearTimeout(timer)
  }, [key])
  return key === settledKey ? call : undefined
}

function navigate (href: string): void {
  history.pushState(null, '', href)
  dispatchEvent(new PopStateEvent('popstate'))
}
