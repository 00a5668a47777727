/**
 * The dialog for an administrative action. It shows a form, a warning if the user lacks the needed permission, a
 * preview of the effect, and the equivalent curl command.
 *
 * What it shows stays steady, and the request carries it. If the broker refuses that as CHANGED, the dialog loads its
 * data anew and asks again.
 */
import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { api, type QueryFor } from '../state/api.ts'
import { useMe } from '../state/me.ts'
import { actionsDone, refreshAll, usePolled } from '../state/polling.ts'
import { Problem, send } from '../state/request.ts'
import { type Reload, usePreview } from '../state/shown.ts'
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
  /** `edited` has the names of the fields that the user has touched. An edit sends only those. */
  readonly call: (values: Values, preview: NoInfer<Preview>, edited: ReadonlySet<string>) => Call<Result>
  /** From `useShown`, if the dialog shows data that it was opened with. */
  readonly reload?: Reload
  /** Builds a read-only request that previews the effect. The user can submit only once its response is shown. */
  readonly preview?: (values: Values) => Call<Preview>
  readonly showPreview?: (preview: Preview, values: Values) => ComponentChildren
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
  const [isGone, setGone] = useState(false)
  const [failures, setFailures] = useState(0)
  const edited = useRef(new Set<string>()).current

  const read = (): void => {
    // A field that has the focus reports its change while the closed dialog is being removed.
    if (form.current === null) return
    const next = {
      values: valuesOf(form.current),
      isValid: form.current.querySelector(':invalid:not([name=confirm])') === null
    }
    setForm(previous => JSON.stringify(previous) === JSON.stringify(next) ? previous : next)
  }
  // Read the form again after every render, because a render can add or remove fields.
  useLayoutEffect(read)
  const edit = ({ target }: Event): void => {
    edited.add((target as HTMLInputElement).name)
    read()
  }

  const wanted = isValid ? props.preview?.(values) : undefined
  const settled = useSettled(wanted)
  const preview = usePreview(settled, failures)
  const isPreviewed = props.preview === undefined || !isValid || preview.data !== undefined

  const submit = async (event: Event): Promise<void> => {
    event.preventDefault()
    if (isSending) return
    const sent = valuesOf(form.current!)
    setSending(true)
    setProblem(undefined)
    try {
      const result = await send(props.call(sent, preview.data!, edited))
      const warning = props.warning?.(result)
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
      // If the reload fails too, the old data stays, and the next request is checked against it again.
      setGone(await props.reload?.().catch(() => true) === false)
      setFailures(failures + 1)
      setProblem(Problem.from(error))
    }
    setSending(false)
    // Defer the refresh until any navigation is done, or the old screen would request what the action just deleted.
    setTimeout(refreshAll)
  }

  return <Dialog title={props.title} kind={props.preview && 'wide'}>
    <form ref={form} onInput={edit} onChange={edit} onSubmit={submit}>
      <div class='body'>
        {props.needs && <MissingRight right={props.needs} />}
        {typeof children === 'function' ? children(values) : children}
        {wanted && <section class='part' aria-label='Preview'>
          <h3>Preview</h3>
          <Loaded from={preview}>{data => props.showPreview!(data, values)}</Loaded>
        </section>}
        {confirm !== undefined &&
          <Input name='confirm' label='Type the name to confirm' placeholder={confirm} required />}
        <details onToggle={event => setShowsCommand(event.currentTarget.open)}>
          <summary>As a curl command</summary>
          {showsCommand &&
            (isValid && isPreviewed
              ? <Command call={props.call(values, preview.data!, edited)} />
              : <p class='muted'>Fill in the form first.</p>)}
        </details>
      </div>
      <footer>
        {problem && <Refused problem={problem} isGone={isGone} />}
        <Button onClick={closeDialog}>Back</Button>
        <button
          type='submit'
          class={`button ${props.isDestructive ? 'danger' : 'primary'}`}
          // The second click of a double click must not confirm what the first one has brought up.
          onClick={event => event.detail > 1 && event.preventDefault()}
          disabled={isSending || isGone || !isPreviewed || values.confirm !== confirm}>
          {props.submit}
        </button>
      </footer>
    </form>
  </Dialog>
}

function Refused ({ problem, isGone }: { problem: Problem, isGone: boolean }): VNode {
  if (problem.code !== 'CHANGED') return <Failure problem={problem} />
  return <Notice tone='bad' title='This has changed meanwhile, so nothing was done.'>
    {isGone
      ? 'It no longer exists as it was shown.'
      : `${sentence(problem.message)} Check the dialog, and confirm again.`}
  </Notice>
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
  const remedy = data.acls[0]?.permission === 'deny' ? 'An ACL denies' : 'An administrator can grant'
  return <Notice tone='warning' title='You lack a right.'>
    This needs {right.operation} on {resource}. {remedy} it to {data.principal} under Access.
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
